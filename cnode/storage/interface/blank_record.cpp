#include "storage/interface/blank_record.h"

#include <algorithm>
#include <cstddef>

#include "cluster/member/deletion_mark.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

bool is_blank_record(BytesView state) {
  constexpr std::size_t kFields = 6;
  if (!may_have_deleted_mark(state)) return false;
  const Result<Term> record = decode_whole(state);
  if (!record || !record->is_tagged("$server", kFields)) return false;

  const Term& entries = record->elements().back();
  return entries.is_map() && entries.find(kDeletedMark) != nullptr;
}

bool has_only_replies(BytesView state, std::span<const store::SideRow> rows) {
  const auto is_reply = [](const store::SideRow& row) { return row.name.starts_with(kReplyRows); };
  return std::ranges::all_of(rows, is_reply) && is_blank_record(state);
}

bool may_replace_blank(const BackupRecord& record) {
  return record.kind == BackupRecord::Kind::state && record.part.is_nil() &&
         !is_blank_record(*record.value.bytes);
}

}  // namespace supervisorring
