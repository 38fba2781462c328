#include "check_rows.h"

#include <algorithm>
#include <vector>

#include "counter_state.h"
#include "supervisorring/external_format.h"
#include "worker/rows/row_format.h"
#include "worker/rows/staged_rows.h"

namespace supervisorring::sim {

std::optional<std::string> check_rows(const Term& journal, const Term& stored) {
  const std::vector<JournalRow> expected = rows_of_journal(journal.elements());
  if (stored.is_nil()) return expected.empty() ? std::nullopt : std::optional("has no record");
  const Term record = decode_whole(stored[0].bytes()).value();

  std::vector<JournalRow> found;
  std::size_t bytes = 0;
  for (const Term& side_row : stored[1].elements()) {
    const auto key = row_format::key_in(side_row[0].bytes());
    if (!key) continue;
    found.push_back({key->key.to_int64(), row_format::decode(side_row[2].bytes()).value().value});
    bytes += size_of_row(side_row[0].bytes(), side_row[2]);
  }
  std::ranges::sort(found, {}, &JournalRow::position);

  if (found != expected) {
    const auto same = std::ranges::mismatch(found, expected).in1 - found.begin();
    return "has " + std::to_string(found.size()) + " rows for a balance of " +
           std::to_string(expected.size()) + ", and they differ after " + std::to_string(same);
  }
  const std::size_t counted = ServerRecord::from(record).value().own_row_bytes();
  if (counted == bytes) return std::nullopt;
  return "counts " + std::to_string(counted) + " bytes of rows, and has " + std::to_string(bytes);
}

}  // namespace supervisorring::sim
