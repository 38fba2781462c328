// %Crdtex.Map{vclock, entries: #{Name => {#{Dot => Payload}, Tombstone}}, deferred}.
//
// A field holds a payload for each side that wrote it at the same time; they are merged when it is
// read or written next. Its tombstone is an empty payload whose clock covers what was removed of it
// elsewhere: merged with the others, it takes that away.
//
// Sides may have written the field with different types. Removal concerns the name, whatever its
// type, so what a clock says was removed has to be carried over from one type to another.
#include "cluster/crdt/payload_types.h"

namespace supervisorring::crdt {
namespace {

constexpr std::string_view kMapModule = "Elixir.Crdtex.Map";
constexpr const char* kTooManyMaps = "more maps in each other than a payload may have";

// Inner payloads share the map's clock. A register has none.
Term with_clock(const Term& payload, const Vclock& clock) {
  if (payload.find("vclock") == nullptr) return payload;
  EditedMap edited(payload);
  edited.put(atom("vclock"), clock.to_term());
  return edited.term();
}

// Of a payload of another type only the clock is kept.
Term as_type(const PayloadType& type, const Term& payload) {
  const PayloadType& own = type_of(payload);
  if (&own == &type) return payload;
  return &own == &kRegType ? type.fresh() : with_clock(type.fresh(), Vclock(payload.at("vclock")));
}

// The type that sorts last among #{Dot => Payload}, without registers, which have no clock. Only a
// field of nothing but registers has a register as its tombstone.
const PayloadType& tombstone_type(const Term& payloads) {
  const PayloadType* last = &kRegType;
  for (const auto& [dot, payload] : payloads.pairs()) {
    const PayloadType& type = type_of(payload);
    if (&type != &kRegType && (last == &kRegType || type.module > last->module)) last = &type;
  }
  return *last;
}

// One side's tombstone as a payload of this type. A side that has only registers in the field has
// removed all other payloads that its map's clock covers.
Term tombstone_as(const PayloadType& type, const Term& field, const Vclock& clock) {
  return &tombstone_type(field[0]) == &kRegType ? with_clock(type.fresh(), clock)
                                                : as_type(type, field[1]);
}

// Of several types the one that sorts last stays, which is the same everywhere. A payload of
// another type has replaced all that its writer had seen, and so acts as a tombstone.
Term payload_of(const Term& field) {
  const auto payloads = field[0].pairs();
  const PayloadType* last = &type_of(payloads[0].second);
  for (const auto& [dot, payload] : payloads.subspan(1))
    if (const PayloadType& type = type_of(payload); type.module > last->module) last = &type;
  Term merged = as_type(*last, payloads[0].second);
  for (const auto& [dot, payload] : payloads.subspan(1))
    merged = merge(merged, as_type(*last, payload));
  return merge(as_type(*last, field[1]), merged);
}

// Without the payloads whose dots are covered; the tombstone takes away what `gone` covers.
// nullopt: nothing is left.
std::optional<Term> without_seen(const Term& field, const Vclock& seen, const Vclock& gone) {
  std::vector<Term::Pair> left;
  for (const auto& [dot, payload] : field[0].pairs())
    if (!seen.covers(dot)) left.emplace_back(dot, payload);
  if (left.empty()) return std::nullopt;
  const Term payloads = Term::map(std::move(left));
  const PayloadType& type = tombstone_type(payloads);
  return tuple(payloads, merge(as_type(type, field[1]), with_clock(type.fresh(), gone)));
}

void remove_seen_field(Collection& map, const Term& name, const Vclock& seen) {
  map.defer(seen, name);
  const Term* field = map.entries.find(name);
  if (field == nullptr) return;
  if (const auto left = without_seen(*field, seen, seen.common(map.clock)))
    map.entries.put(name, *left);
  else map.entries.erase(name);
}

void change_field(Collection& map, const Term& operation, const Change& change) {
  const bool updates = operation.is_tagged("update", 3) || operation.is_tagged("update", 4);
  if (!updates && !operation.is_tagged("remove", 2))
    refuse_operation(operation,
                     "{update, Name, Operation}, with a new payload or not, or {remove, "
                     "Name}");
  const Term& name = operation[1];
  if (!updates && change.seen != nullptr) return remove_seen_field(map, name, *change.seen);
  const Term* field = map.entries.find(name);
  if (field == nullptr && (!updates || operation.size() == 3))
    throw BadTerm("not present: " + to_text(name, 100));
  if (!updates) return map.entries.erase(name);
  if (field == nullptr) type_of(operation[3]).check(operation[3], change.nesting);
  const Term before = with_clock(field != nullptr ? payload_of(*field) : operation[3], map.clock);
  const PayloadType& type = type_of(before);
  Term after = type.apply(before, operation[2], change);
  const Term dot = tuple(change.actor, integer(change.event));
  map.entries.put(name, tuple(Term::map({{dot, std::move(after)}}), type.fresh()));
}

// All operations are one event.
Term apply_to_map(const Term& payload, const Term& operation, const Change& change) {
  if (!operation.is_tagged("update", 2) || !operation[1].is_proper_list())
    refuse_operation(operation, "{update, [Operation]} of a map");
  if (change.nesting == kMaxNesting) throw BadTerm(kTooManyMaps);
  Collection map(payload);
  Change of_fields = change;
  ++of_fields.nesting;
  of_fields.event = change.enter(map.clock)[1].to_int64();
  for (const Term& each : operation[1].elements()) change_field(map, each, of_fields);
  return map.to_term(kMapModule);
}

std::optional<Term> merge_fields(const Term& a, const Vclock& clock_a, const Term& b,
                                 const Vclock& clock_b) {
  std::vector<Term::Pair> left;
  walk_maps(a[0], b[0], [&](const Term& dot, const Term* of_a, const Term* of_b) {
    const bool stays =
        of_a == nullptr ? !clock_a.covers(dot) : of_b != nullptr || !clock_b.covers(dot);
    if (stays) left.emplace_back(dot, of_a != nullptr ? *of_a : *of_b);
  });
  if (left.empty()) return std::nullopt;
  const Term payloads = Term::map_as_received(std::move(left));
  const PayloadType& type = tombstone_type(payloads);
  return tuple(payloads, merge(tombstone_as(type, a, clock_a), tombstone_as(type, b, clock_b)));
}

Term merge_maps(const Term& a, const Term& b) {
  const Vclock clock_a(a.at("vclock")), clock_b(b.at("vclock"));
  std::vector<Term::Pair> entries;
  walk_maps(a.at("entries"), b.at("entries"),
            [&](const Term& name, const Term* of_a, const Term* of_b) {
              auto field = of_a == nullptr   ? without_seen(*of_b, clock_a, clock_a)
                           : of_b == nullptr ? without_seen(*of_a, clock_b, clock_b)
                                             : merge_fields(*of_a, clock_a, *of_b, clock_b);
              if (field) entries.emplace_back(name, std::move(*field));
            });
  Vclock clock = clock_a;
  clock.join(clock_b);
  Collection merged(std::move(clock), Term::map_as_received(std::move(entries)));
  merged.replay_deferred(a, b, remove_seen_field);
  return merged.to_term(kMapModule);
}

Term value_of_map(const Term& payload) {
  std::vector<Term> fields;
  walk_maps(payload.at("entries"), Term::map({}),
            [&](const Term& name, const Term* field, const Term*) {
              fields.push_back(tuple(name, value(payload_of(*field))));
            });
  return Term::list(std::move(fields));
}

void check_map(const Term& payload, int nesting) {
  if (nesting == kMaxNesting) throw BadTerm(kTooManyMaps);
  const Vclock clock(payload.at("vclock"));
  for (const auto& [name, field] : payload.at("entries").pairs()) {
    if (!field.is_tuple(2) || !field[0].is_map() || field[0].size() == 0)
      throw BadTerm("expected {#{Dot => Payload}, Tombstone}, got " + to_text(field, 100));
    type_of(field[1]).check(field[1], nesting + 1);
    for (const auto& [dot, inner] : field[0].pairs()) {
      check_dots(list({dot}), clock);
      type_of(inner).check(inner, nesting + 1);
    }
  }
  check_deferred(payload);
}

}  // namespace

const PayloadType kMapType = {
    kMapModule,   [] { return Collection({}, Term::map({})).to_term(kMapModule); },
    apply_to_map, merge_maps,
    value_of_map, check_map};

}  // namespace supervisorring::crdt
