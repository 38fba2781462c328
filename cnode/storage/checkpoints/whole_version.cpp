#include "storage/checkpoints/whole_version.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

namespace supervisorring {

store::Version whole_version(store::Version version) {
  const auto stored = version.side_rows.all;
  if (version.damaged || !version.value) return version;
  const bool has_rows = stored && std::ranges::any_of(*stored, spliced::is_own_row);
  if (!has_rows && !spliced::is_head(*version.value)) return version;
  auto rows = stored ? *stored : std::vector<store::SideRow>();
  version.damaged = !spliced::make_whole(*version.value, rows);
  if (version.damaged) return version;
  version.side_rows = {};
  for (const store::SideRow& row : rows) version.side_rows.add(row);
  if (!rows.empty())
    version.side_rows.all = std::make_shared<const std::vector<store::SideRow>>(std::move(rows));
  return version;
}

Result<store::Version> whole_version(store::Replica& replica, store::Version version) {
  const auto apart = version.side_rows.apart;
  if (!apart || version.damaged || !version.value) return whole_version(std::move(version));

  std::vector<store::SideRow> splices;
  for (std::optional<std::string> from = spliced::kRows; from;) {
    Result<store::RowsPage> page = replica.read(*apart->held, {*from, spliced::kRowsEnd});
    if (!page) return Error{page.error()};
    std::ranges::copy_if(page->rows, std::back_inserter(splices), spliced::is_own_row);
    from = page->next;
  }

  for (const store::SideRow& row : splices) version.side_rows.remove(row);
  if (!version.side_rows.exist()) version.side_rows = {};
  version.damaged = !spliced::make_whole(*version.value, splices);
  return version;
}

// The splices are read too, since only all rows together show that none is missing.
Result<store::RowsPage> rows_of_whole_version(store::Replica& replica, store::HeldRows& held,
                                              std::string from) {
  Result<store::RowsPage> page = replica.read(held, {std::move(from)});
  if (page) std::erase_if(page->rows, spliced::is_own_row);
  return page;
}

}  // namespace supervisorring
