// Merging payloads. Crdtex in the same cases: make bench ROWS=shared.
#include <benchmark/benchmark.h>

#include "supervisorring/crdt.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

Term with(const Term& set, const char* actor, std::int64_t first, std::int64_t count) {
  std::vector<Term> elements;
  for (std::int64_t i = 0; i < count; ++i) elements.push_back(integer(first + i));
  return crdt::update(set, tuple(atom("add_all"), Term::list(std::move(elements))), {atom(actor)})
      .value();
}

void merge(benchmark::State& state, const Term& mine, const Term& of_another) {
  const Term theirs = decode_whole(external_form(of_another)).value();
  for (auto _ : state) benchmark::DoNotOptimize(crdt::merge(mine, theirs));
}

// Each side has added 5 % more since they were the same.
void BM_PayloadMerge(benchmark::State& state) {
  const Term both = with(with(crdt::set(), "a@h", 0, state.range(0) / 2), "b@h", state.range(0) / 2,
                         state.range(0) / 2);
  merge(state, with(both, "a@h", 1'000'000, state.range(0) / 20),
        with(both, "b@h", 2'000'000, state.range(0) / 20));
}
void BM_PayloadMergeDisjoint(benchmark::State& state) {
  merge(state, with(crdt::set(), "a@h", 0, state.range(0)),
        with(crdt::set(), "b@h", 1'000'000, state.range(0)));
}
BENCHMARK(BM_PayloadMerge)->Arg(10'000);
BENCHMARK(BM_PayloadMergeDisjoint)->Arg(10'000);

}  // namespace
}  // namespace supervisorring
