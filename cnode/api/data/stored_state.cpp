#include "api/data/stored_state.h"

#include "storage/interface/store.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

std::int64_t row_bytes_in(const Term& record) {
  if (!server::is_record(record) || !record[5].is_map()) return 0;
  const Term* const mark = record[5].find(server::kRowsMark);
  if (mark == nullptr || !mark->is_tuple(2)) return 0;

  const Term& result = (*mark)[1];
  return result.is_tagged("ok", 2) ? result[1].as_int64().value_or(0) : 0;
}

Result<std::optional<StoredState>> stored_state_in(const Term& content) {
  if (!content.is_binary())
    return Error{content.is_tagged("error", 2) ? content[1].as_text().value_or("?") : "no state"};
  const Result<Term> saved = decode_state(content.bytes());
  if (!saved) return Error{saved.error()};
  if (!server::is_record(*saved)) {
    // The checkpoint of an Actor has its version in it.
    const Term* const version = saved->is_map() ? saved->find("__version__") : nullptr;
    return std::optional(
        StoredState{version && version->is_int64() ? *version : integer(1), *saved});
  }
  const Term& entries = (*saved)[5];
  if (entries.is_map() && entries.find(server::kDeletedMark)) return std::optional<StoredState>();
  return std::optional(StoredState{(*saved)[2], (*saved)[3], row_bytes_in(*saved)});
}

// The search spares nearly all states their decoding.
bool is_record_without_state(const Term& content) {
  if (!content.is_binary() || content.bytes().find(server::kDeletedMark) == BytesView::npos)
    return false;
  const auto saved = stored_state_in(content);
  return saved && !*saved;
}

}  // namespace supervisorring
