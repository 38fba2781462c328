// The side rows in which a server keeps its timers and messages. docs/internals/formats.md has
// their format.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "cluster/member/server_write.h"
#include "supervisorring/term.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

// The value is the first byte of a row's name.
enum class RowKind : char { timer = 't', message = 'm', receipt = 'i', dead = 'd' };
// Returns nullopt for the rows of other users of the store.
std::optional<RowKind> kind_of_row(std::string_view name);
// The name of such a row, or of a saved reply, is a letter and a number.
std::string numbered_row(char kind, std::uint64_t number);
std::uint64_t number_of_row(std::string_view name);

// A receipt covers the messages that one instance of a sender has made.
struct ReceiptKey {
  Term sender;  // {Supervisor, Id}
  Term origin;
};

// The rows of one queue take their turns in order.
class RowQueue {
 public:
  RowQueue() = default;
  // Takes {Kind, Key}, and throws BadTerm for anything else.
  explicit RowQueue(Term);
  explicit RowQueue(const ReceiptKey&);
  static RowQueue of_timer(const Term& name) { return RowQueue(tuple(atom("timer"), name)); }
  static RowQueue to_target(const Term& target) { return RowQueue(tuple(atom("message"), target)); }
  static RowQueue of_dead_letters() { return RowQueue(tuple(atom("dead"), Term())); }
  bool operator==(const RowQueue&) const = default;

  RowKind kind() const { return kind_; }
  const Term& term() const { return term_; }
  const Term& kind_name() const { return term_[0]; }
  // Each of these requires a queue of its kind.
  const Term& timer_name() const { return key(); }
  const Term& target() const { return key(); }  // {Supervisor, Id}
  ReceiptKey receipt() const { return {key()[0], key()[1]}; }

 private:
  const Term& key() const { return term_[1]; }

  Term term_;
  RowKind kind_ = RowKind::dead;
};

// It is never used again.
struct RowId {
  Term origin;  // the instance that has made the row
  std::int64_t counter = 0;

  // Takes {Origin, Counter} with or without the row's notes. Throws BadTerm.
  static RowId from(const Term& id) { return {id[0], id[1].to_int64()}; }
  Term term() const { return tuple(origin, integer(counter)); }
  bool operator==(const RowId&) const = default;
};

// The due time of dead letters. It is never reached, and lets the index list them.
inline constexpr WallMs kParked{std::int64_t{1} << 58};
// The due time of a periodic timer that has killed its node. Its row keeps an activation from
// setting it again.
inline constexpr WallMs kSuspended{std::int64_t{1} << 50};
// No time or period is longer, so no sum of them reaches kParked.
inline constexpr std::int64_t kMaxTimerMs = std::int64_t{1} << 48;

// Returns when a row that is due then gets its turn. Receipts wait for the next multiple of 15 s,
// so that those of one server expire in one write.
inline WallMs turn_of(RowKind kind, WallMs due) {
  constexpr std::int64_t kBatchMs = 15'000;
  if (kind != RowKind::receipt || due >= kSuspended) return due;
  return WallMs{(static_cast<std::int64_t>(due) + kBatchMs - 1) / kBatchMs * kBatchMs};
}

struct MessageRow {
  RowQueue queue;
  std::int64_t number = 0;  // It orders the queue, and a later instance may use it again.
  RowId id;
  WallMs due{};
  Term body;

  // Throws BadTerm if the row is of another format.
  static MessageRow decode(const store::SideRow&);
  // Takes an element of a table's listing. Throws BadTerm.
  static MessageRow from_listing(RowQueue, const Term& listed);
  Term listed() const { return tuple(integer(number), id.term(), to_term(due), body); }
  store::SideRow encode() const;
  std::string name() const;
};

// How often, and after which pauses, a message or timer is tried whose handler crashes. The default
// takes a minute and a half, for which later messages of the queue wait.
struct RetryPolicy {
  std::int64_t attempts = 10, first_ms = 250, longest_ms = 30'000;
  bool operator==(const RetryPolicy&) const = default;
};

// The optional parts of a body, which has them as a map in an extra element.
struct RowNotes {
  RetryPolicy retry = {};
  std::optional<WallMs> since = {};  // The row is due a length of time after this.
  // Only a suspect has it (supervision/timers/suspects.h): the attempts that have not returned.
  std::optional<std::int64_t> marks = {};
  Term marked_for = {};  // the instance that has got the last of them
  WallMs marked_at = {};
  Term marked_in = {};  // the incarnation of that instance's member, or [] if it is unknown
  Term meta = {};       // See request_meta.h.

  // Returns those that stay with a message through all its attempts, for a wait that begins then.
  RowNotes lasting(std::optional<WallMs> begin = {}) const {
    return {.retry = retry, .since = begin, .meta = meta};
  }
  static RowNotes in(const Term& body);
  Term added_to(const Term& body) const;
};

// The bodies. `bytes` is the user's message in the external format, and `callback` is `cast` or
// `info`. Each from() throws BadTerm.
struct TimerBody {
  Term callback, bytes;
  WallMs at{};
  std::int64_t every_ms = 0, crashes = 0;
  RowNotes notes = {};

  static TimerBody from(const Term&);
  Term term() const {
    return notes.added_to(tuple(callback, bytes, to_term(at), integer(every_ms), integer(crashes)));
  }
};
struct MessageBody {
  Term bytes;
  std::int64_t crashes = 0, postponements = 0;
  RowNotes notes = {};

  static MessageBody from(const Term&);
  Term term() const {
    return notes.added_to(tuple(bytes, integer(crashes), integer(postponements)));
  }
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
  RowNotes notes = {};

  static DeadBody from(const Term&);
  Term term() const { return notes.added_to(tuple(callback, bytes, source, reason, to_term(at))); }
};

// Returns the body with these notes in place of its own.
Term with_notes(const Term& body, const RowNotes&);

// Throws BadTerm unless the key, the id and the body are as the row's kind has them.
void check_row(const MessageRow&);

}  // namespace supervisorring
