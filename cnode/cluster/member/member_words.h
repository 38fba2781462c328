// MemberWords: a word that each member says of itself, as far as this member knows. One is whether
// it is drained, another one its weight.
//
// Each member decides for itself and says so in its hello, with a number that grows at each change.
// So news that comes late never wins:
//   - what a member says of itself, over a connection that is open, counts, whatever others say of
//   it;
//   - what a third one says of it counts while it has not been heard, when its number is higher
//   than what is known;
//   - a member of which others believe what it has not said (an earlier life of it has) takes a
//   higher number and says how it is.
// Nothing is kept on disk: a member that starts has said nothing.
//
// Pure. Who is asked, told and logged: the node's draining.h and weights.h.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "otp/util/shared_function.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline constexpr std::uint64_t kMaxWordNumber = std::uint64_t{1} << 53;  // changes of one member

// Of one message: as many as there can be members
inline constexpr std::size_t kMaxWords = 10'000;

struct MemberWord {
  Term node;
  std::uint64_t number = 0;  // 1 and above
  Term value;
  bool operator==(const MemberWord&) const = default;
};

// [{Node, Number, Value}]
Term to_term(const std::vector<MemberWord>&);
// `expected`: what they are, for the error.
Result<std::vector<MemberWord>> read_words(const Term&, bool (*is_value)(const Term&),
                                           const char* expected);

class MemberWords {
 public:
  // `unsaid`: the value of a member that has said nothing.
  MemberWords(Term self, Term unsaid) : self_(std::move(self)), unsaid_(std::move(unsaid)) {}

  const Term& of(const Term& node) const;
  // Somebody's value is another one than `unsaid`.
  bool any() const { return own_.value != unsaid_ || others_that_differ_ > 0; }
  const MemberWord& own() const { return own_; }
  // Of this member. False: it was so already.
  bool set_own(Term value);
  // What this program's predecessor beside a BEAM has said, or has heard of others.
  void resume(std::uint64_t number, Term value) {
    own_.number = number, own_.value = std::move(value);
  }
  void resume(const std::vector<MemberWord>& others);

  // What `from` says of itself and others. True: others are to hear how it is with this member.
  bool heard(const Term& from, const std::vector<MemberWord>& words);
  // The connection to it has closed.
  void gone(const Term& node);
  void forget_if(const SharedFunction<bool(const Term& node)>& stranger);
  // What this member says, in the order of names.
  std::vector<MemberWord> words() const;

 private:
  struct Known {
    std::uint64_t number = 0;
    Term value;
    bool said_itself = false;  // over the connection that is open
  };
  Known& known(const Term& node) {
    return others_.try_emplace(node, Known{0, unsaid_}).first->second;
  }
  void know(Known&, std::uint64_t number, const Term& value);

  const Term self_, unsaid_;
  MemberWord own_{self_, 0, unsaid_};
  std::unordered_map<Term, Known> others_;
  std::size_t others_that_differ_ = 0;  // their value is not `unsaid_`
  std::size_t numbered_others_ = 0;     // of whom there is a word
};

}  // namespace supervisorring
