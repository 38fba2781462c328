// %Crdtex.Set{vclock, entries: #{Element => Dots}, deferred}.
#include "cluster/crdt/payload_types.h"

namespace supervisorring::crdt {
namespace {

constexpr std::string_view kSetModule = "Elixir.Crdtex.Set";

void remove_seen(Collection& set, const Term& element, const Vclock& seen) {
  set.defer(seen, element);
  const Term* dots = set.entries.find(element);
  if (dots == nullptr) return;
  const Term left = unseen(*dots, seen);
  if (left.is_nil()) set.entries.erase(element);
  else set.entries.put(element, left);
}

void remove_element(Collection& set, const Term& element, const Change& change) {
  if (change.seen != nullptr) return remove_seen(set, element, *change.seen);
  if (set.entries.find(element) == nullptr) throw BadTerm("not present: " + to_text(element, 100));
  set.entries.erase(element);
}

void change_set(Collection& set, const Term& operation, const Change& change) {
  const auto is = [&](std::string_view tag) { return operation.is_tagged(tag, 2); };
  if (is("add")) return set.entries.put(operation[1], list({change.enter(set.clock)}));
  if (is("remove")) return remove_element(set, operation[1], change);
  if ((!is("add_all") && !is("remove_all") && !is("update")) || !operation[1].is_proper_list())
    refuse_operation(operation, "add, remove, add_all, remove_all or update of a set");
  for (const Term& each : operation[1].elements()) {
    if (is("update")) change_set(set, each, change);
    else if (is("add_all")) set.entries.put(each, list({change.enter(set.clock)}));
    else remove_element(set, each, change);
  }
}

Term apply_to_set(const Term& payload, const Term& operation, const Change& change) {
  Collection set(payload);
  change_set(set, operation, change);
  return set.to_term(kSetModule);
}

Term merge_sets(const Term& a, const Term& b) {
  const Vclock clock_a(a.at("vclock")), clock_b(b.at("vclock"));
  const Term &entries_a = a.at("entries"), &entries_b = b.at("entries");
  // A side that has heard of nobody who wrote the other one has removed nothing there.
  const bool are_strangers = clock_a.common(clock_b).entries().empty();
  MapInOrder entries(std::max(entries_a.size(), entries_b.size()) * 9 / 8);
  walk_maps(entries_a, entries_b, [&](const Term& element, const Term* of_a, const Term* of_b) {
    if (are_strangers && (of_a == nullptr || of_b == nullptr))
      return entries.put(element, of_a != nullptr ? *of_a : *of_b);
    Term dots = of_a == nullptr   ? unseen(*of_b, clock_a)
                : of_b == nullptr ? unseen(*of_a, clock_b)
                                  : merge_dots(*of_a, clock_a, *of_b, clock_b);
    if (!dots.is_nil()) entries.put(element, std::move(dots));
  });
  Vclock clock = clock_a;
  clock.join(clock_b);
  Collection merged(std::move(clock), std::move(entries).term());
  merged.replay_deferred(a, b, remove_seen);
  return merged.to_term(kSetModule);
}

Term value_of_set(const Term& payload) {
  std::vector<Term> elements;
  const Term& entries = payload.at("entries");
  elements.reserve(entries.size());
  walk_maps(entries, Term::map({}),
            [&](const Term& element, const Term*, const Term*) { elements.push_back(element); });
  return Term::list(std::move(elements));
}

void check_set(const Term& payload, int) {
  const Vclock clock(payload.at("vclock"));
  for (const auto& [element, dots] : payload.at("entries").pairs()) check_dots(dots, clock);
  check_deferred(payload);
}

}  // namespace

const PayloadType kSetType = {
    kSetModule,   [] { return Collection({}, Term::map({})).to_term(kSetModule); },
    apply_to_set, merge_sets,
    value_of_set, check_set};

}  // namespace supervisorring::crdt
