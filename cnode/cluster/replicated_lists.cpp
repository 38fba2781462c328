#include "cluster/replicated_lists.h"

#include "cluster/shared_state.h"
#include "term/answer.h"

namespace supervisorring {

std::optional<Term> ReplicatedLists::spec_of(const Term& key) const {
  const replica::Versions versions = map().find(key);
  return versions.empty() ? std::nullopt : std::optional(versions.front().value);
}

void ReplicatedLists::visit_specs(const Visit& visit) const {
  for (const auto& [key, versions] : map().entries())
    if (!versions.empty()) visit(key, versions.front().value);
}

Term ReplicatedLists::record_at(std::size_t i) const {
  const auto [key, versions] = map().map().entries().at(i);
  if (!key.is_tuple(2) || !find(key[0], key[1])) return {};
  return tuple(atom("child"), key[0], key[1], versions.front().value);
}

// ---- writing --------------------------------------------------------------------------------

void ReplicatedLists::write(ProcessContext& context, const Term& supervisor, const Term& id,
                            const std::optional<Term>& spec, ChildList::Answer then) {
  if (change(context, tuple(supervisor, id), spec, then)) return;
  const bool alone = all_.ring.up().size() <= 1 && ready();
  if (alone || is_static(supervisor, id)) return then(context, atom("ok"));
  unheard_.push_back({supervisor, id, context.time().now + kSharedChangeTimeout, std::move(then)});
}

void ReplicatedLists::retract(ProcessContext& context, const Term& supervisor, const Term& id,
                              ChildList::Answer then) {
  const Term key = tuple(supervisor, id);
  std::vector<replica::Dot> own;
  for (const replica::Version& version : map().find(key))
    if (version.dot.life == map().life()) own.push_back(version.dot);
  if (own.empty()) return then(context, atom("ok"));
  change(context, key, std::nullopt, std::move(then), &own);
}

void ReplicatedLists::confirm(ProcessContext& context, const Term& supervisor, const Term& id,
                              ChildList::Answer then) {
  const auto confirmed = [this, supervisor, id, then = std::move(then)](ProcessContext& in,
                                                                        const Term& result) {
    then(in, keeps(supervisor, id) ? result : error_answer(atom("not_replicated")));
  };
  SharedMap::confirm(context, tuple(supervisor, id), tuple(supervisor, atom("$confirmed")),
                     confirmed);
}

// Their owner had them, so other members know them, and this one soon will.
void ReplicatedLists::settled(ProcessContext& context) {
  if (unheard_.empty()) return;
  std::vector<Unheard> known;
  std::erase_if(unheard_, [&](Unheard& child) {
    if (!keeps(child.supervisor, child.id)) return false;
    known.push_back(std::move(child));
    return true;
  });
  for (Unheard& child : known)
    write(context, child.supervisor, child.id, std::nullopt, std::move(child.then));
}

void ReplicatedLists::sweep(ProcessContext& context) {
  SharedMap::sweep(context);
  while (!unheard_.empty() && unheard_.front().until <= context.time().now) {
    const auto then = std::move(unheard_.front().then);
    unheard_.erase(unheard_.begin());
    then(context, error_answer(atom("not_replicated")));
  }
}

}  // namespace supervisorring
