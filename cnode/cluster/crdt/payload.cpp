#include "cluster/crdt/payload_types.h"
#include "supervisorring/crdt.h"

namespace supervisorring::crdt {

const PayloadType& type_of(const Term& payload) {
  const Term* module = payload.is_map() ? payload.find("__struct__") : nullptr;
  if (module != nullptr)
    for (const PayloadType* type : {&kSetType, &kCounterType, &kFlagType, &kRegType, &kMapType})
      if (module->is_atom(type->module)) return *type;
  throw BadTerm("expected a payload of Crdtex, got " + to_text(payload, 100));
}

Term Change::enter(Vclock& clock) const {
  const std::int64_t entered = event > 0 ? event : clock.event_of(actor) + 1;
  if (entered > kMaxEvent) throw BadTerm("no events are left for " + to_text(actor, 100));
  clock.add(actor, entered);
  return tuple(actor, integer(entered));
}

void refuse_operation(const Term& operation, const char* expected) {
  throw BadTerm(std::string("expected ") + expected + ", got " + to_text(operation, 100));
}

void check_dots(const Term& dots, const Vclock& clock) {
  if (!dots.is_proper_list()) throw BadTerm("expected dots, got " + to_text(dots, 100));
  for (const Term& dot : dots.elements())
    if (!dot.is_tuple(2) || !dot[1].is_int64() || dot[1].to_int64() < 1 || !clock.covers(dot))
      throw BadTerm("expected a dot that the clock covers, got " + to_text(dot, 100));
}

void check_deferred(const Term& payload) {
  for (const auto& [seen, keys] : payload.at("deferred").pairs()) {
    static_cast<void>(Vclock(seen));
    static_cast<void>(elements_of(keys).pairs());
  }
}

Term map_set(const Term& keys_as_map) {
  return Term::map({{atom("__struct__"), atom("Elixir.MapSet")},
                    {atom("map"), keys_as_map},
                    {atom("version"), integer(2)}});
}

Term Collection::to_term(std::string_view module) const {
  return Term::map({{atom("__struct__"), atom(module)},
                    {atom("deferred"), deferred.term()},
                    {atom("entries"), entries.term()},
                    {atom("vclock"), clock.to_term()}});
}

void Collection::defer(const Vclock& seen, const Term& key) {
  if (clock.covers(seen)) return;
  const Term as_key = seen.to_term();
  const Term* waiting = deferred.find(as_key);
  EditedMap keys(waiting == nullptr ? Term::map({}) : elements_of(*waiting));
  keys.put(key, Term());
  deferred.put(as_key, map_set(keys.term()));
}

// ---- crdt.h ------------------------------------------------------------------------------------

Term set() { return kSetType.fresh(); }
Term counter() { return kCounterType.fresh(); }
Term flag() { return kFlagType.fresh(); }
Term reg() { return kRegType.fresh(); }
Term map() { return kMapType.fresh(); }

Result<Term> update(const Term& payload, const Term& operation, const Writer& writer) {
  try {
    const Vclock seen(writer.context.value_or(Term()));
    return type_of(payload).apply(payload, operation,
                                  {writer.actor, 0, writer.wall, writer.context ? &seen : nullptr});
  } catch (const BadTerm& error) { return Error{error.what()}; }
}

// As in Crdtex, equal payloads stay as they are, and their deferred removals are not repeated.
Term merge(const Term& a, const Term& b) {
  const PayloadType& type = type_of(a);
  return a == b ? a : type.merge(a, b);
}
Term value(const Term& payload) { return type_of(payload).value(payload); }

Result<bool> check(const Term& payload) {
  try {
    type_of(payload).check(payload, 0);
    return true;
  } catch (const BadTerm& error) { return Error{error.what()}; }
}

}  // namespace supervisorring::crdt
