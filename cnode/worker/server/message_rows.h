// The side rows in which a server keeps its timers and messages. docs/internals/messages.md has
// their format.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "supervisorring/term.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

// The value is the first byte of a row's name.
enum class RowKind : char { timer = 't', message = 'm', receipt = 'i', dead = 'd' };
// Returns nullopt for the rows of other users of the store.
std::optional<RowKind> kind_of_row(std::string_view name);
// A queue is {Kind, Key}. Throws BadTerm for anything else.
RowKind kind_of_queue(const Term& queue);

// The due time of dead letters. It is never reached, and lets the index list them.
inline constexpr WallMs kParked{std::int64_t{1} << 58};
// No time or period is longer, so no sum of them reaches kParked.
inline constexpr std::int64_t kMaxTimerMs = std::int64_t{1} << 48;

struct MessageRow {
  Term queue;
  std::int64_t number = 0;  // It orders the queue, and a later instance may use it again.
  Term id;                  // {Origin, Counter}, which is never used again
  WallMs due{};
  Term body;

  // Takes a side row of storage/interface/store.h. Throws BadTerm if it is of another format.
  static MessageRow decode(const Term& side_row);
  Term encode() const;
  Term name() const;

  // The guard and the operations that refer to this row.
  Term is_present() const { return tuple(atom("has"), integer(number), id); }
  Term erase() const { return tuple(atom("erase"), integer(number), id); }
  Term update(WallMs next, const Term& next_body) const {
    return tuple(atom("update"), integer(number), id, to_term(next), next_body);
  }
};

// The bodies. `bytes` is the user's message in the external format, and `callback` is `cast` or
// `info`. Each from() throws BadTerm.
struct TimerBody {
  Term callback, bytes;
  WallMs at{};
  std::int64_t every_ms = 0, crashes = 0;

  static TimerBody from(const Term&);
  Term term() const {
    return tuple(callback, bytes, to_term(at), integer(every_ms), integer(crashes));
  }
};
struct MessageBody {
  Term bytes;
  std::int64_t crashes = 0, postponements = 0;

  static MessageBody from(const Term&);
  Term term() const { return tuple(bytes, integer(crashes), integer(postponements)); }
};
struct ReceiptBody {
  std::int64_t counter = 0;
  bool is_released = false;  // The sender has been seen without these messages.

  static ReceiptBody from(const Term& body) {
    return {body[0].to_int64(), body[1].is_atom("true")};
  }
  Term term() const { return tuple(integer(counter), Term::boolean(is_released)); }
};
struct DeadBody {
  Term callback, bytes;
  Term source;  // {from, {Supervisor, Id}} or {name, TimerName}
  Term reason;  // a text
  WallMs at{};

  static DeadBody from(const Term&);
  Term term() const { return tuple(callback, bytes, source, reason, to_term(at)); }
};

// Throws BadTerm unless the queue, the id and the body are as the row's kind has them.
void check_row(const MessageRow&);

// {'$messages', Busy} or {'$messages', Guard, Operations, Job}, inside a request with an id.
inline bool is_from_dispatcher(const Term& call) {
  return server::has_id(call) &&
         (call[5].is_tagged("$messages", 2) || call[5].is_tagged("$messages", 4));
}

}  // namespace supervisorring
