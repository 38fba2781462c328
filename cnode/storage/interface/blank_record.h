// A blank record is what a server on demand saves while it has no state: after it has deleted
// itself, or when it has only replies to remember. docs/internals/formats.md has the format.
//
// An import takes the place of such a record, unless that would lose a message or a receipt. A
// first save at the same time wins against the import. The embedded store ranks that save higher,
// and PostgreSQL deletes the blank record only if it has not changed.
//
// A restore without --overwrite thus skips a server without a state if that has unsent messages, or
// has received one in the last few minutes.
#pragma once

#include <span>

#include "storage/interface/backup_record.h"

namespace supervisorring {

// The side rows with replies have the names from kReplyRows up to kReplyRowsEnd.
inline constexpr const char *kReplyRows = "r", *kReplyRowsEnd = "s";

bool is_blank_record(BytesView state);
// Tells whether the record is blank, and all its side rows are replies.
bool has_only_replies(BytesView state, std::span<const store::SideRow>);
// Tells whether this record of a backup is a whole state, and not blank itself.
bool may_replace_blank(const BackupRecord&);

}  // namespace supervisorring
