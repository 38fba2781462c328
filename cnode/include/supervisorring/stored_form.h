// StoredForm: lets an Actor (actor.h) save what it has loaded and not changed as the same term.
//
// It compares a stored state with the encoding of the C++ value that was decoded from it, so it
// also covers the user's own codecs. A difference is either a loss, which refuses the state, or
// another spelling of the same value, which is put back at each save until that value changes.
//
// | stored                              | encoded           | inside a list |
// |-------------------------------------|-------------------|---------------|
// | no such key                         | nil               | kept          |
// | a MapSet of another Elixir release  | a MapSet          | kept          |
// | a struct                            | an SR_STATE       | refused       |
// | 2                                   | 2.0               | refused       |
// | undefined                           | nil               | refused       |
// | some keywords, in any order         | all, as declared  | refused       |
// | a DateTime of another precision     | a DateTime        | refused       |
//
// Lists are stricter because an element that both moves and changes cannot be recognized.
//
// It also keeps the fields of a later release, by the rules of guides/cpp/state.md. An unknown
// field is refused if its map lacks a declared one, since it may have been renamed.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::detail {

class StoredForm {
 public:
  // The error has the path of the first field that would be lost or changed.
  static Result<StoredForm> of(const Term& stored, const Term& encoded);
  // The same, but it keeps the fields that the type lacks.
  static Result<StoredForm> with_later_fields(const Term& stored, const Term& encoded);
  // The running server keeps them unless it takes over from a module, and of_state() follows that.
  static bool keeps_later_fields();
  static Result<StoredForm> of_state(const Term& stored, const Term& encoded);
  // Returns the error of of(), if that is about a field that the type lacks.
  static std::optional<std::string> dropped_field(const Term& stored, const Term& encoded);

  // Returns the term to save, given the encoding of the state as it is now. Throws GenServer::Exit
  // with {not_saved, Text} if a server would lose a later field.
  Term restore(Term current) const;
  // Tells whether restore() returns its argument.
  bool keeps_nothing() const { return !loaded_; }
  bool has_later_fields() const { return loaded_ && loaded_->full; }

 private:
  // It is as of the last load or save.
  struct Loaded {
    Term stored, encoded;
    std::optional<Term> full;  // `encoded` with the later fields, if there were any
  };
  std::unique_ptr<Loaded> loaded_;  // It is null if the first two are identical.
};

// As ==, except that 0.0 and -0.0 differ.
bool is_identical(const Term& a, const Term& b);

}  // namespace supervisorring::detail
