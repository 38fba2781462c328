// Payloads: what Crdtex makes of the same changes, the laws of merging, and what Crdtex fails at.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <random>

#include "cluster/crdt/payload_types.h"
#include "supervisorring/crdt.h"
#include "term_test_kit.h"
#include "test_paths.h"

namespace supervisorring::crdt {
namespace {

using test::T;

// Crdtex sorts clocks when it merges, these functions always.
Term with_sorted_clocks(const Term& term) {
  std::vector<Term> parts;
  if (term.is_map()) {
    std::vector<Term::Pair> pairs;
    for (const auto& [key, value] : term.pairs())
      pairs.emplace_back(with_sorted_clocks(key), with_sorted_clocks(value));
    return Term::map(std::move(pairs));
  }
  if (!term.is_tuple() && !term.is_proper_list()) return term;
  for (const Term& part : term.elements()) parts.push_back(with_sorted_clocks(part));
  if (term.is_tuple()) return Term::tuple(std::move(parts));
  if (std::ranges::all_of(parts, [](const Term& part) { return part.is_tuple(2); }))
    std::ranges::sort(parts, [](const Term& a, const Term& b) { return compare_exact(a, b) < 0; });
  return Term::list(std::move(parts));
}

Term result_of(const Result<Term>& result) {
  return result ? tuple(atom("ok"), *result) : atom("error");
}

TEST(Payload, DoesWhatCrdtexDoes) {
  std::ifstream file(test_paths::golden("crdtex-elixir1.14.txt"));
  int compared = 0, crashed = 0;
  for (std::string line; std::getline(file, line);) {
    const Term row = T(line);
    const Term& expected = row[row.size() - 1];
    Term result;
    if (row.is_tagged("merge", 4)) result = merge(row[1], row[2]);
    else if (row.is_tagged("value", 3)) result = value(row[1]);
    else {
      Writer writer{row[3]};
      if (!row[2].is_atom("none")) writer.context = row[2];
      result = result_of(update(row[1], row[4], writer));
    }
    if (expected.is_atom("crash")) {
      ++crashed;
      continue;
    }
    const bool refused = expected.is_tagged("error", 2);
    ASSERT_EQ(with_sorted_clocks(result), refused ? atom("error") : with_sorted_clocks(expected))
        << line;
    ++compared;
  }
  EXPECT_GT(compared, 300);
  EXPECT_GT(crashed, 0);
}

// ---- the laws ----------------------------------------------------------------------------------

class Replicas {
 public:
  Replicas(Term fresh, std::uint32_t seed) : random_(seed), copies_(4, fresh) {}

  std::uint32_t below(std::uint32_t limit) { return random_() % limit; }
  Term& any() { return copies_[below(4)]; }
  const std::vector<Term>& copies() const { return copies_; }

  void live(const std::vector<Term>& operations, int steps) {
    for (int i = 0; i < steps; ++i) {
      const std::uint32_t me = below(4);
      if (below(3) == 0) {
        copies_[me] = merge(copies_[me], any());
        continue;
      }
      Writer writer{integer(me)};
      const Term* clock = copies_[below(4)].find("vclock");
      if (clock != nullptr && below(4) == 0) writer.context = *clock;
      const auto changed = update(
          copies_[me], operations[below(static_cast<std::uint32_t>(operations.size()))], writer);
      if (changed) copies_[me] = *changed;
      const auto is_good = check(copies_[me]);
      ASSERT_TRUE(is_good.ok()) << is_good.error() << " " << to_text(copies_[me]);
    }
  }
  // Of all copies, in some order, some of them twice.
  Term merged() {
    std::vector<Term> order = copies_;
    for (int i = 0; i < 3; ++i) order.push_back(any());
    std::ranges::shuffle(order, random_);
    Term all = order[0];
    for (const Term& copy : order) all = merge(all, copy);
    return all;
  }

 private:
  std::mt19937 random_;
  std::vector<Term> copies_;
};

struct Kind {
  const char* name;
  Term (*fresh)();
  std::vector<const char*> operations;
};
const Kind kKinds[] = {
    {"set",
     set,
     {"{add,1}", "{add,2}", "{add,3}", "{remove,1}", "{remove,2}", "{remove_all,[1,3]}"}},
    {"counter", counter, {"increment", "decrement", "{increment,5}", "{decrement,-2}"}},
    {"flag", flag, {"enable", "disable"}},
    {"reg", reg, {"{assign,a,3}", "{assign,1,3}", "{assign,1.0,3}", "{assign,b}", "{assign,c,9}"}},
};

TEST(Payload, IsMergedInAnyOrderToTheSame) {
  for (const Kind& kind : kKinds) {
    std::vector<Term> operations;
    for (const char* text : kind.operations) operations.push_back(T(text));
    for (std::uint32_t seed = 0; seed < 500; ++seed) {
      Replicas replicas(kind.fresh(), seed);
      replicas.live(operations, 25);
      const Term &a = replicas.any(), &b = replicas.any(), &c = replicas.any();
      ASSERT_EQ(merge(a, a), a) << kind.name << " " << seed;
      ASSERT_EQ(merge(a, b), merge(b, a)) << kind.name << " " << seed;
      ASSERT_EQ(merge(a, merge(b, c)), merge(merge(a, b), c)) << kind.name << " " << seed;
      ASSERT_EQ(replicas.merged(), replicas.merged()) << kind.name << " " << seed;
    }
  }
}

std::vector<Term> map_operations() {
  std::vector<Term> operations;
  for (const Kind& kind : kKinds)
    for (const char* text : kind.operations)
      operations.push_back(tuple(
          atom("update"), list({tuple(atom("update"), atom(kind.name), T(text), kind.fresh())})));
  for (const Kind& kind : kKinds)
    for (int i = 0; i < 2; ++i)
      operations.push_back(tuple(atom("update"), list({tuple(atom("remove"), atom(kind.name))})));
  return operations;
}

// Tombstones may differ; what they mean may not.
TEST(Payload, AMapHasTheSameValueInAnyOrder) {
  std::vector<Term> operations = map_operations();
  for (std::uint32_t seed = 0; seed < 500; ++seed) {
    Replicas replicas(map(), seed);
    replicas.live(operations, 25);
    const Term &a = replicas.any(), &b = replicas.any(), &c = replicas.any();
    ASSERT_EQ(value(merge(a, a)), value(a)) << seed;
    ASSERT_EQ(value(merge(a, b)), value(merge(b, a))) << seed;
    ASSERT_EQ(value(merge(a, merge(b, c))), value(merge(merge(a, b), c))) << seed;
    ASSERT_EQ(value(replicas.merged()), value(replicas.merged())) << seed;
  }
}

Term write_x(const Term& fresh, const Term& operation) {
  return tuple(atom("update"), atom("x"), operation, fresh);
}

// All changes concern one name, so that its types meet often.
TEST(Payload, ANameOfManyTypesHasTheSameValueInAnyOrder) {
  const Term remove = T("{remove,x}");
  const auto changes = [](std::vector<Term> all) {
    return tuple(atom("update"), Term::list(std::move(all)));
  };
  std::vector<Term> operations(8, changes({remove}));
  for (const Kind& kind : kKinds)
    for (const char* text : kind.operations) {
      const Term write = write_x(kind.fresh(), T(text));
      operations.insert(operations.end(), {changes({write}), changes({remove, write}),
                                           changes({write_x(map(), changes({write}))})});
    }
  for (std::uint32_t seed = 0; seed < 2000; ++seed) {
    Replicas replicas(map(), seed);
    std::vector<Term> states;
    for (int step = 0; step < 20; ++step) {
      replicas.live(operations, 1);
      states.push_back(replicas.any());
    }
    const Term latest = replicas.merged();
    states.insert(states.end(), replicas.copies().begin(), replicas.copies().end());
    std::ranges::shuffle(states, std::mt19937(seed));
    Term all = map();
    for (const Term& state : states) all = merge(all, state);
    ASSERT_EQ(value(all), value(latest)) << seed;
  }
}

// ---- what Crdtex raises at ---------------------------------------------------------------------

Term changed(const Term& payload, const char* actor, const char* operation) {
  return update(payload, T(operation), {atom(actor)}).value();
}

TEST(Payload, ARemovalThatIsAheadOfACopyWaitsThere) {
  // Crdtex stores it, and raises at each merge from then on.
  const Term seen = changed(set(), "a", "{add,x}");
  const Term behind = update(set(), T("{remove,x}"), {atom("b"), {}, seen.at("vclock")}).value();
  EXPECT_EQ(behind.at("deferred").size(), 1u);
  const Term merged = merge(behind, seen);
  EXPECT_EQ(merged.at("deferred").size(), 0u);
  EXPECT_EQ(value(merged), Term());
  EXPECT_EQ(value(merge(behind, changed(seen, "a", "{add,x}"))), T("[x]"));  // a later add stays
}

TEST(Payload, AFieldIsRemovedAsFarAsItWasSeen) {
  // Crdtex raises where the field is present.
  Term seen = changed(map(), "a", "{update,[]}");
  const Term add = tuple(atom("update"), atom("s"), T("{add,1}"), set());
  seen = update(seen, tuple(atom("update"), list({add})), {atom("a")}).value();
  const Term more = changed(seen, "b", "{update,[{update,s,{add,2}}]}");
  const Writer writer{atom("c"), {}, seen.at("vclock")};
  EXPECT_EQ(value(update(seen, T("{update,[{remove,s}]}"), writer).value()), Term());
  EXPECT_EQ(value(update(more, T("{update,[{remove,s}]}"), writer).value()), T("[{s,[2]}]"));
}

TEST(Payload, AFieldOfTwoTypesHasOneOfThemEverywhere) {
  const auto field = [](const char* actor, const char* operation, const Term& fresh) {
    const Term update_it = tuple(atom("update"), atom("x"), T(operation), fresh);
    return update(map(), tuple(atom("update"), list({update_it})), {atom(actor)}).value();
  };
  const Term a = field("a", "increment", counter()), b = field("b", "{add,1}", set());
  EXPECT_EQ(value(merge(a, b)), T("[{x,[1]}]"));
  EXPECT_EQ(value(merge(b, a)), T("[{x,[1]}]"));
}

// While b changes a field, a removes it, makes it anew with another type, and removes that too.
TEST(Payload, WhatWasRemovedStaysRemovedBesideAnotherType) {
  const auto with = [](const Term& payload, const char* actor, const Term& change) {
    return update(payload, tuple(atom("update"), list({change})), {atom(actor)}).value();
  };
  const Term remove = T("{remove,x}"), count = write_x(counter(), T("increment")),
             add = write_x(set(), T("{add,1}")), enable = write_x(flag(), T("enable")),
             assign = write_x(reg(), T("{assign,1}"));
  for (const Term& other : {add, enable, assign}) {
    const Term shared = with(map(), "a", count), at_b = with(shared, "b", count);
    const Term anew = with(with(shared, "a", remove), "a", other), gone = with(anew, "a", remove);
    EXPECT_EQ(value(merge(at_b, gone)), T("[{x,1}]")) << to_text(other);
    EXPECT_EQ(value(merge(merge(at_b, anew), gone)), T("[{x,1}]")) << to_text(other);
  }
  // A set also stays while the other type is there.
  for (const Term& other : {count, enable, assign}) {
    const Term shared = with(map(), "a", add);
    const Term at_b = with(shared, "b", write_x(set(), T("{add,2}")));
    const Term removed = with(shared, "a", remove), anew = with(removed, "a", other);
    EXPECT_EQ(value(merge(at_b, anew)), T("[{x,[2]}]")) << to_text(other);
    EXPECT_EQ(value(merge(merge(at_b, removed), anew)), T("[{x,[2]}]")) << to_text(other);
  }
}

TEST(Payload, ARegisterTakesTheNewValueWhenTheClockWentBack) {
  // Crdtex keeps the old one, and answers ok.
  const Term late = changed(reg(), "a", "{assign,old,1000}");
  EXPECT_EQ(value(changed(late, "a", "{assign,new}")), atom("new"));
}

TEST(Payload, RefusesWhatIsNone) {
  const auto why = [](const char* text) {
    const auto checked = check(T(text));
    return checked.ok() ? std::string("none") : checked.error();
  };
  EXPECT_EQ(why("nil"), "expected a payload of Crdtex, got nil");
  const std::string set_with = "#{'__struct__'=>'Elixir.Crdtex.Set',deferred=>#{},";
  EXPECT_EQ(why((set_with + "entries=>#{x=>[{a,1}]},vclock=>[{a,1}]}").c_str()), "none");
  for (const char* rest :
       {"entries=>#{}}", "entries=>[],vclock=>[]}", "entries=>#{},vclock=>[a]}",
        "entries=>#{},vclock=>[{a,0}]}", "entries=>#{},vclock=>[{a,99999999999999999999}]}",
        "entries=>#{x=>[{a,2}]},vclock=>[{a,1}]}", "entries=>#{x=>1},vclock=>[{a,1}]}"})
    EXPECT_NE(why((set_with + rest).c_str()), "none") << rest;
  const auto at = [](std::int64_t time) {
    return check(Term::map({{atom("__struct__"), atom("Elixir.Crdtex.Reg")},
                            {atom("ts"), integer(time)},
                            {atom("val"), atom("x")}}));
  };
  EXPECT_TRUE(at(kMaxTimestamp).ok());
  EXPECT_FALSE(at(kMaxTimestamp + 1).ok());
  Term deep = map();
  for (int i = 0; i < 40; ++i)
    deep = Term::map(
        {{atom("__struct__"), atom("Elixir.Crdtex.Map")},
         {atom("deferred"), Term::map({})},
         {atom("entries"), Term::map({{atom("m"), tuple(Term::map({{T("{a,1}"), deep}}), map())}})},
         {atom("vclock"), T("[{a,1}]")}});
  EXPECT_FALSE(check(deep).ok());
  for (const char* operation :
       {"add", "{add,1,2}", "{remove,1}", "{add_all,[1|2]}", "{update,[1]}"})
    EXPECT_FALSE(update(set(), T(operation), {atom("a")}).ok()) << operation;
}

}  // namespace
}  // namespace supervisorring::crdt
