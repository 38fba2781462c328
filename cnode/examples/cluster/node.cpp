// One of three members: node a@127.0.0.1 b@127.0.0.1 c@127.0.0.1, with its own name first.
// Each is in its own `join` list, so that they agree on which one founds the ring.
#include <supervisorring/cnode.h>

#include <cstdio>

#include "counter.h"

int main(int argc, char** argv) {
  if (argc < 2) {
    std::fputs("usage: node NAME@HOST MEMBER@HOST...\n", stderr);
    return 1;
  }
  supervisorring::CNode node({.name = argv[1], .join = {argv + 1, argv + argc}});
  node.workers().add<Counter>("Elixir.Counter");
  node.define_supervisor(supervisorring::atom("counters"), {.on_demand = "Elixir.Counter"});
  return node.run();
}
