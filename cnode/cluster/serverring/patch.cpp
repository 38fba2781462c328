#include "cluster/serverring/patch.h"

#include "cluster/serverring/limits.h"
#include "otp/term/map_walk.h"
#include "supervisorring/external_format.h"

namespace supervisorring::serverring {
namespace {

const Term kSet = atom("set"), kMap = atom("map");
const Term kEmpty = Term::map({});
const Term kNothing = tuple(kMap, kEmpty, Term());

class Difference {
 public:
  explicit Difference(std::size_t bytes) : left_(bytes) {}

  // nullopt: they are the same, or no room is left. A map that is not there is an empty one.
  std::optional<Term> between(const Term* from, const Term& to, int depth) {
    const bool goes_in = to.is_map() && depth < kMaxPatchDepth;
    if (goes_in && from != nullptr && from->is_map()) return maps(*from, to, depth);
    if (goes_in && from == nullptr && to.size() > 0) return maps(kEmpty, to, depth);
    if (from != nullptr && *from == to) return std::nullopt;
    more_ = more_ || left_ == 0;
    if (left_ == 0) return std::nullopt;
    left_ -= std::min(left_, external_form(to).size());
    return tuple(kSet, to);
  }
  bool more() const { return more_; }

 private:
  std::optional<Term> maps(const Term& from, const Term& to, int depth) {
    if (TermAccess::node(from) == TermAccess::node(to)) return std::nullopt;
    std::vector<Term::Pair> changed;
    std::vector<Term> removed;
    walk_maps(from, to, [&](const Term& key, const Term* before, const Term* after) {
      if (after == nullptr) return removed.push_back(key);
      auto patch = between(before, *after, depth + 1);
      if (!patch) return;
      left_ -= std::min(left_, external_form(key).size());
      changed.emplace_back(key, std::move(*patch));
    });
    if (changed.empty() && removed.empty()) return std::nullopt;
    return tuple(kMap, Term::map_as_received(std::move(changed)), Term::list(std::move(removed)));
  }

  std::size_t left_;
  bool more_ = false;
};

Term apply(const Term* from, const Term& patch, int depth) {
  if (patch.is_tagged("set", 2)) return patch[1];
  if (from == nullptr) from = &kEmpty;
  if (!patch.is_tagged("map", 3) || !from->is_map() || !patch[2].is_proper_list() ||
      depth > kMaxPatchDepth)
    throw BadTerm("expected a patch of " + to_text(*from, 50) + ", got " + to_text(patch, 100));
  EditedMap edited(*from);
  for (const auto& [key, inner] : patch[1].pairs())
    edited.put(key, apply(from->find(key), inner, depth + 1));
  for (const Term& key : patch[2].elements()) edited.erase(key);
  return edited.term();
}

}  // namespace

Part patch_between(const Term& from, const Term& to, std::size_t bytes) {
  Difference difference(bytes);
  const auto patch = difference.between(&from, to, 0);
  return {patch ? *patch : kNothing, difference.more()};
}

Result<Term> patched(const Term& from, const Term& patch) {
  try {
    return apply(&from, patch, 0);
  } catch (const BadTerm& error) { return Error{error.what()}; }
}

}  // namespace supervisorring::serverring
