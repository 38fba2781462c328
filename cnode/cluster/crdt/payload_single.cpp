// Payloads with one value:
//
//   %Crdtex.Counter{vclock, entries: #{Actor => {Event, Added, Subtracted}}}
//   %Crdtex.Flag{vclock, dots: the enables that no disable has seen, deferred: %MapSet{Clock}}
//   %Crdtex.Reg{val, ts}
#include "cluster/crdt/payload_types.h"
#include "otp/term/arithmetic.h"

namespace supervisorring::crdt {
namespace {

// ---- counter -----------------------------------------------------------------------------------

constexpr std::string_view kCounterModule = "Elixir.Crdtex.Counter";

Term counter_of(const Vclock& clock, const Term& entries) {
  return Term::map({{atom("__struct__"), atom(kCounterModule)},
                    {atom("entries"), entries},
                    {atom("vclock"), clock.to_term()}});
}

Term apply_to_counter(const Term& payload, const Term& operation, const Change& change) {
  const bool has_number = operation.is_tuple(2);
  const Term& what = has_number ? operation[0] : operation;
  const Term by = has_number ? operation[1] : integer(1);
  if ((!what.is_atom("increment") && !what.is_atom("decrement")) || !by.is_integer())
    refuse_operation(operation, "increment, decrement, {increment, N} or {decrement, N}");
  Vclock clock(payload.at("vclock"));
  EditedMap entries(payload.at("entries"));
  const Term* before = entries.find(change.actor);
  Term added = before == nullptr ? integer(0) : (*before)[1],
       subtracted = before == nullptr ? integer(0) : (*before)[2];
  Term& total = what.is_atom("increment") != by.is_negative() ? added : subtracted;
  total = add_integers(total, by.is_negative() ? negate_integer(by) : by);
  const Term dot = change.enter(clock);
  entries.put(change.actor, tuple(dot[1], added, subtracted));
  return counter_of(clock, entries.term());
}

Term merge_counters(const Term& a, const Term& b) {
  const Vclock clock_a(a.at("vclock")), clock_b(b.at("vclock"));
  std::vector<Term::Pair> entries;
  walk_maps(a.at("entries"), b.at("entries"),
            [&](const Term& actor, const Term* of_a, const Term* of_b) {
              if (of_a != nullptr && of_b != nullptr) {
                const bool newer = compare(*of_b, *of_a) > 0;
                return void(entries.emplace_back(actor, newer ? *of_b : *of_a));
              }
              const Term& entry = of_a != nullptr ? *of_a : *of_b;
              if ((of_a != nullptr ? clock_b : clock_a).event_of(actor) < entry[0].to_int64())
                entries.emplace_back(actor, entry);
            });
  Vclock clock = clock_a;
  clock.join(clock_b);
  return counter_of(clock, Term::map_as_received(std::move(entries)));
}

Term value_of_counter(const Term& payload) {
  Term sum = integer(0);
  for (const auto& [actor, entry] : payload.at("entries").pairs())
    sum = add_integers(add_integers(sum, entry[1]), negate_integer(entry[2]));
  return sum;
}

void check_counter(const Term& payload, int) {
  const Vclock clock(payload.at("vclock"));
  for (const auto& [actor, entry] : payload.at("entries").pairs()) {
    const auto is_count = [&](int at) {
      return entry[at].is_integer() && !entry[at].is_negative();
    };
    if (!entry.is_tuple(3) || !is_count(1) || !is_count(2))
      throw BadTerm("expected {Event, Added, Subtracted}, got " + to_text(entry, 100));
    check_dots(list({tuple(actor, entry[0])}), clock);
  }
}

// ---- flag --------------------------------------------------------------------------------------

constexpr std::string_view kFlagModule = "Elixir.Crdtex.Flag";

struct Flag {
  Vclock clock;
  Term dots;
  EditedMap deferred{Term::map({})};

  Term to_term() const {
    return Term::map({{atom("__struct__"), atom(kFlagModule)},
                      {atom("deferred"), map_set(deferred.term())},
                      {atom("dots"), dots},
                      {atom("vclock"), clock.to_term()}});
  }
  void disable(const Vclock& seen) {
    if (!clock.covers(seen)) deferred.put(seen.to_term(), Term());
    dots = unseen(dots, seen);
  }
};

Term apply_to_flag(const Term& payload, const Term& operation, const Change& change) {
  Flag flag{Vclock(payload.at("vclock")), payload.at("dots"),
            EditedMap(elements_of(payload.at("deferred")))};
  if (operation.is_atom("enable")) {
    Vclock dots(flag.dots);
    dots.add(change.actor, change.enter(flag.clock)[1].to_int64());
    flag.dots = dots.to_term();
  } else if (!operation.is_atom("disable")) refuse_operation(operation, "enable or disable");
  else if (change.seen != nullptr) flag.disable(*change.seen);
  else flag.dots = Term();
  return flag.to_term();
}

Term merge_flags(const Term& a, const Term& b) {
  const Vclock clock_a(a.at("vclock")), clock_b(b.at("vclock"));
  Flag flag{clock_a, merge_dots(a.at("dots"), clock_a, b.at("dots"), clock_b)};
  flag.clock.join(clock_b);
  for (const Term* payload : {&a, &b})
    for (const auto& [seen, nothing] : elements_of(payload->at("deferred")).pairs())
      flag.disable(Vclock(seen));
  return flag.to_term();
}

void check_flag(const Term& payload, int) {
  check_dots(payload.at("dots"), Vclock(payload.at("vclock")));
  for (const auto& [seen, nothing] : elements_of(payload.at("deferred")).pairs())
    static_cast<void>(Vclock(seen));
}

// ---- register ----------------------------------------------------------------------------------

constexpr std::string_view kRegModule = "Elixir.Crdtex.Reg";

Term reg_of(const Term& value, std::int64_t at) {
  return Term::map(
      {{atom("__struct__"), atom(kRegModule)}, {atom("ts"), integer(at)}, {atom("val"), value}});
}

// Without a timestamp the new value is always the newer one, whatever the clock says.
Term apply_to_reg(const Term& payload, const Term& operation, const Change& change) {
  const std::int64_t before = payload.at("ts").to_int64();
  if (operation.is_tagged("assign", 2))
    return reg_of(operation[1],
                  std::min(kMaxTimestamp, std::max<std::int64_t>(before + 1, change.wall.count())));
  const auto at = operation.is_tagged("assign", 3) ? operation[2].as_int64() : std::nullopt;
  if (!at || *at > kMaxTimestamp)
    refuse_operation(operation, "{assign, Value} or {assign, Value, Timestamp}");
  return *at > 0 && *at >= before ? reg_of(operation[1], *at) : payload;
}

Term merge_regs(const Term& a, const Term& b) {
  const std::int64_t at_a = a.at("ts").to_int64(), at_b = b.at("ts").to_int64();
  if (at_a != at_b) return at_a > at_b ? a : b;
  const Term &in_a = a.at("val"), &in_b = b.at("val");
  const int order = compare(in_a, in_b);
  // Of 1 and 1.0 the integer wins, as in Supervisorring.Crdt.
  return (order != 0 ? order : compare_exact(in_b, in_a)) >= 0 ? a : b;
}

void check_reg(const Term& payload, int) {
  const auto at = payload.at("ts").as_int64();
  if (!at || *at < 0 || *at > kMaxTimestamp)
    throw BadTerm("expected a timestamp, got " + to_text(payload.at("ts"), 100));
  static_cast<void>(payload.at("val"));
}

}  // namespace

const PayloadType kCounterType = {kCounterModule,   [] { return counter_of({}, Term::map({})); },
                                  apply_to_counter, merge_counters,
                                  value_of_counter, check_counter};
const PayloadType kFlagType = {
    kFlagModule,
    [] { return Flag().to_term(); },
    apply_to_flag,
    merge_flags,
    [](const Term& payload) { return Term::boolean(!payload.at("dots").is_nil()); },
    check_flag};
const PayloadType kRegType = {kRegModule,
                              [] { return reg_of(atom("nil"), 0); },
                              apply_to_reg,
                              merge_regs,
                              [](const Term& payload) { return payload.at("val"); },
                              check_reg};

}  // namespace supervisorring::crdt
