#include "storage/interface/backup_record.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "cluster/member/server_write.h"
#include "otp/supervisor/child_spec.h"
#include "storage/interface/spliced_state.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

Term checksum_term(const BackupRecord& record) {
  auto sum = static_cast<std::uint64_t>(record.value.checksum);
  for (const store::SideRow& row : record.side_rows)
    sum += static_cast<std::uint64_t>(store::checksum_of(row));
  const store::Key key = record.key();
  return integer(
      static_cast<std::int64_t>(store::checksum_of(key.name + key.part, store::Checksum{sum})));
}

std::optional<BackupRecord> unverified_record(const Term& term) {
  using Kind = BackupRecord::Kind;
  const bool is_spec = term.is_tagged("child", 4) || term.is_tagged("child", 5);
  const bool is_encoded = term.is_tuple(5) || term.is_tagged("state", 4);
  if (!is_spec && !term.is_tagged("state", is_encoded ? term.size() : 3)) return std::nullopt;
  const Term key = is_spec ? tuple(term[1], term[2]) : term[1];
  const Term& value = term[is_spec ? 3 : 2];
  auto rows = side_rows_in(is_encoded && !is_spec ? term[3] : Term());
  if (!rows || !stored_key(key) || !key[0].is_atom() || (is_encoded && !value.is_binary()))
    return std::nullopt;
  return BackupRecord{is_spec ? Kind::spec : Kind::state,
                      {key[0], key[1]},
                      key.is_tuple(3) ? key[2] : Term(),
                      store::Value::of(is_encoded ? Bytes(value.bytes()) : external_form(value)),
                      *std::move(rows)};
}

bool is_encoded_spec(const std::string& bytes) {
  const Result<Term> spec = decode_whole(bytes);
  return spec && std::holds_alternative<ChildSpec>(check_child_spec(*spec, std::nullopt));
}

}  // namespace

bool is_large(const BackupRecord& record) {
  // Either store imports so much in about a tenth of a second.
  constexpr std::size_t kFewRows = 5'000, kFewBytes = 4 << 20;
  std::size_t bytes = 0;
  for (const store::SideRow& row : record.side_rows) bytes += row.size();
  return record.side_rows.size() > kFewRows || bytes > kFewBytes;
}

Term to_term(const BackupRecord& record) {
  const auto& [supervisor, id] = record.child;
  const Term bytes = Term::binary_view(*record.value.bytes, record.value.bytes);
  if (record.kind == BackupRecord::Kind::spec)
    return tuple(atom("child"), supervisor, id, bytes, checksum_term(record));
  const Term key = key_term(record.child, record.part);
  return tuple(atom("state"), key, bytes, side_rows_term(record.side_rows), checksum_term(record));
}

Result<BackupRecord> read_backup_record(const Term& term) {
  std::optional<BackupRecord> record = unverified_record(term);
  // Release 0.4 exports a spliced state as it is stored.
  if (record && term.is_tuple(5) &&
      (term[4] != checksum_term(*record) || !spliced::make_whole(record->value, record->side_rows)))
    return Error{"the backup's record of child " + to_text(record->child.id, 200) + " of " +
                 to_text(record->child.supervisor, 100) + " has a wrong checksum"};
  if (!record ||
      (record->kind == BackupRecord::Kind::spec && !is_encoded_spec(*record->value.bytes)))
    return Error{"no record: " + to_text(term, 200)};
  return *std::move(record);
}

std::optional<StoreResult> why_no_backup(const RingView& ring, const CurrentView& views) {
  if (views.has_older_members())
    return StoreResult::permanent("members of an older release are up: upgrade them first");
  if (ring.minority() || !views.view())
    return StoreResult::permanent("the node is in no view: ringnode status says why");
  return std::nullopt;
}

}  // namespace supervisorring
