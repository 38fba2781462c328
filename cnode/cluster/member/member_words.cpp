#include "cluster/member/member_words.h"

#include <algorithm>

namespace supervisorring {

Term to_term(const std::vector<MemberWord>& words) {
  std::vector<Term> out;
  for (const MemberWord& word : words)
    out.push_back(tuple(word.node, Term::unsigned_integer(word.number), word.value));
  return Term::list(std::move(out));
}

Result<std::vector<MemberWord>> read_words(const Term& words, bool (*is_value)(const Term&),
                                           const char* expected) {
  const auto error = [&] {
    return Error{"expected " + std::string(expected) + ", got " + to_text(words, 200)};
  };
  if (!words.is_proper_list() || words.size() > kMaxWords) return error();
  std::vector<MemberWord> out;
  for (const Term& word : words.elements()) {
    if (!word.is_tuple(3) || !word[0].is_atom()) return error();
    const auto number = word[1].as_int64();
    if (!number || *number < 1 || static_cast<std::uint64_t>(*number) > kMaxWordNumber)
      return error();
    if (!is_value(word[2])) return error();
    out.push_back({word[0], static_cast<std::uint64_t>(*number), word[2]});
  }
  return out;
}

const Term& MemberWords::of(const Term& node) const {
  if (node == self_) return own_.value;
  const auto known = others_.find(node);
  return known == others_.end() ? unsaid_ : known->second.value;
}

bool MemberWords::set_own(Term value) {
  if (own_.value == value) return false;
  own_.value = std::move(value);
  if (own_.number < kMaxWordNumber) ++own_.number;
  return true;
}

void MemberWords::resume(const std::vector<MemberWord>& others) {
  for (const MemberWord& word : others)
    if (word.node != self_) know(known(word.node), word.number, word.value);
}

void MemberWords::know(Known& known, std::uint64_t number, const Term& value) {
  others_that_differ_ += value != unsaid_;
  others_that_differ_ -= known.value != unsaid_;
  numbered_others_ += number > 0;
  numbered_others_ -= known.number > 0;
  known.number = number, known.value = value;
}

bool MemberWords::heard(const Term& from, const std::vector<MemberWord>& words) {
  Known& sender = known(from);
  know(sender, 0, unsaid_);  // unless it says otherwise
  sender.said_itself = true;
  bool contested = false;
  for (const MemberWord& word : words) {
    if (word.node == from) {
      know(sender, word.number, word.value);
    } else if (word.node == self_) {
      const bool ours =
          word.number < own_.number || (word.number == own_.number && word.value == own_.value);
      if (ours || own_.number >= kMaxWordNumber) continue;
      own_.number = std::min(word.number + 1, kMaxWordNumber);
      contested = true;
    } else {
      Known& third = known(word.node);
      if (!third.said_itself && word.number > third.number) know(third, word.number, word.value);
    }
  }
  return contested;
}

void MemberWords::gone(const Term& node) {
  if (const auto it = others_.find(node); it != others_.end()) it->second.said_itself = false;
}

void MemberWords::forget_if(const SharedFunction<bool(const Term& node)>& stranger) {
  std::erase_if(others_, [&](const auto& each) {
    if (!stranger(each.first)) return false;
    others_that_differ_ -= each.second.value != unsaid_;
    numbered_others_ -= each.second.number > 0;
    return true;
  });
}

std::vector<MemberWord> MemberWords::words() const {
  std::vector<MemberWord> out;
  if (own_.number > 0) out.push_back(own_);
  if (numbered_others_ == 0) return out;
  for (const auto& [node, known] : others_)
    if (known.number > 0) out.push_back({node, known.number, known.value});
  std::ranges::sort(
      out, [](const MemberWord& a, const MemberWord& b) { return compare(a.node, b.node) < 0; });
  return out;
}

}  // namespace supervisorring
