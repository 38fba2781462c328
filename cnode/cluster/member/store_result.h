// StoreResult: the answer of a store, or a StoreError.
//
// C++ callers decide by the StoreError. It becomes a term where the result is passed to a child or
// to another node. It is declared here because both storage/ and worker/ use it.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "otp/util/shared_function.h"
#include "supervisorring/term.h"

namespace supervisorring {

class ProcessContext;

// Nothing was written, except perhaps after `not_replicated`.
enum class StoreError : std::uint8_t {
  superseded,         // This instance is not the holder.
  no_quorum,          // This member is in no active view.
  store_unavailable,  // The database could not be reached in time.
  not_replicated,     // It is unknown whether the write has committed.
  deleted,            // The child to be started is no longer on the list.
  running,            // Another member holds the child to be removed.
  member_restarted,   // The cursor is no longer valid.
  no_supervisor,      // The calling process is not a supervised child.
  needs_whole,        // A splice is refused, and the server sends its whole record instead.
  held_by,            // Another member holds the child to be started. detail() names it.
  not_founded,        // The ring saves nothing yet. detail() has the remedy.
  permanent,          // Another attempt would fail too. detail() says why.
};

class StoreResult {
 public:
  // A success with that answer.
  explicit StoreResult(Term answer) : term_(std::move(answer)) {}
  // REQUIRES: the error has no detail.
  StoreResult(StoreError error) : error_(error) {}

  // The answer is ok, or {ok, Value, ...}.
  static StoreResult ok() { return StoreResult(atom("ok")); }
  template <class... Terms>
  static StoreResult ok(Term value, Terms... more) {
    return StoreResult(tuple(atom("ok"), std::move(value), std::move(more)...));
  }
  static StoreResult permanent(std::string_view why) {
    return {StoreError::permanent, binary(why)};
  }
  static StoreResult not_founded(std::string_view why) {
    return {StoreError::not_founded, binary(why)};
  }
  static StoreResult held_by(std::string_view node) { return {StoreError::held_by, binary(node)}; }
  // The inverse of to_term(). An unknown reason is permanent.
  static StoreResult from_term(const Term&);

  explicit operator bool() const { return !error_; }
  bool is(StoreError error) const { return error_ == error; }
  // The error comes from the state of the cluster, and not from the child or its data.
  bool is_temporary() const {
    return error_ && !is(StoreError::permanent) && !is(StoreError::needs_whole);
  }

  // REQUIRES: the answer is {ok, Value, ...}.
  const Term& value() const { return term_[1]; }
  // Returns a binary. REQUIRES: the error is `held_by`, `not_founded` or `permanent`.
  const Term& detail() const { return term_; }
  // Returns the error's name, {held_by, Node}, or its text. A success gives [].
  Term reason() const;
  // Returns the answer, or {error, Reason}.
  Term to_term() const;

 private:
  StoreResult(StoreError error, Term detail) : error_(error), term_(std::move(detail)) {}

  std::optional<StoreError> error_;
  Term term_;
};

using StoreAnswer = SharedFunction<void(ProcessContext&, const StoreResult&)>;
using TermAnswer = SharedFunction<void(ProcessContext&, const Term&)>;

// Returns a function that passes the result to `then` as a term.
StoreAnswer answer_as_term(TermAnswer then);
// Returns a function that runs `then` in the calling process, wherever the store answers.
StoreAnswer answer_in_caller(ProcessContext&, StoreAnswer then);

// Tells whether a start has failed with that reason only because the store had no claim for this
// member.
bool is_refused_claim(const Term& reason);

}  // namespace supervisorring
