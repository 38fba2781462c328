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
// | a field of a later release          | no such key       | kept          |
//
// Lists are stricter because an element that both moves and changes is recognized only by a field
// that has kept a value which no other element had, such as an id.
//
// An unknown field is also refused if its map lacks a declared one, since it may have been renamed.
#pragma once

#include <memory>
#include <string_view>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::detail {

class StoredForm {
 public:
  // The error has the path of the first field that would be lost or changed.
  static Result<StoredForm> of(const Term& stored, const Term& encoded);
  // The same, but it keeps the fields that the type lacks, except in a takeover from a module.
  static Result<StoredForm> of_state(const Term& stored, const Term& encoded);
  // The same for a row. The running handler keeps its form, in case that it puts the row again.
  static Result<bool> keep_for_row(std::string_view collection, const Term& key, const Term& stored,
                                   const Term& encoded);
  // Returns the term to save, given the encoding of the state as it is now.
  Term restore(Term current) const;
  // Tells whether restore() returns its argument.
  bool keeps_nothing() const { return !loaded_; }

 private:
  struct Loaded {
    mutable Term stored, encoded;  // as of the last load or save
  };
  std::unique_ptr<const Loaded> loaded_;  // It is null if the two are identical.
};

// As ==, except that 0.0 and -0.0 differ.
bool is_identical(const Term& a, const Term& b);

}  // namespace supervisorring::detail
