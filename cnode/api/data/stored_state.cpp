#include "api/data/stored_state.h"

#include "cluster/member/deletion_mark.h"
#include "storage/interface/store.h"
#include "worker/server/server_record.h"

namespace supervisorring {

Result<std::optional<StoredState>> stored_state_in(const Term& content) {
  if (!content.is_binary())
    return Error{content.is_tagged("error", 2) ? content[1].as_text().value_or("?") : "no state"};
  const Result<Term> saved = decode_state(content.bytes());
  if (!saved) return Error{saved.error()};
  const auto record = ServerRecord::from(*saved);
  if (!record) {
    // The checkpoint of an Actor has its version in it.
    const Term* const version = saved->is_map() ? saved->find("__version__") : nullptr;
    return std::optional(
        StoredState{version && version->is_int64() ? *version : integer(1), *saved});
  }
  if (record->is_deleted()) return std::optional<StoredState>();
  const auto row_bytes = static_cast<std::int64_t>(record->own_row_bytes());
  return std::optional(StoredState{record->version(), record->state(), row_bytes});
}

bool is_record_without_state(const Term& content) {
  if (!content.is_binary() || !may_have_deleted_mark(content.bytes())) return false;
  const auto saved = stored_state_in(content);
  return saved && !*saved;
}

}  // namespace supervisorring
