// program NAME@HOST: a ring of one, which loads a worker, runs it and calls it.
#include <supervisorring/cnode.h>

#include <iostream>
#include <thread>

using namespace supervisorring;

int main(int, char** argv) {
  CNode node({.name = argv[1], .log_level = "warning"});
  node.load_workers("build/libcounter.so").value();
  node.define_supervisor(atom("counters"),
                         {.children = {WorkerSpec{atom("c1"), "Elixir.Counter"}}});

  std::thread user;
  node.on_started([&] {
    user = std::thread([&] {
      // The child is started a moment after the node.
      Answer answer;
      for (int tries = 0; !answer.ok && tries < 500; ++tries) {
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
        answer = node.call(tuple(atom("c1"), atom(argv[1])), atom("increment")).get();
      }
      if (answer.value == integer(1)) std::cout << "supervisorring works" << std::endl;
      node.leave();
    });
  });
  const int status = node.run();
  user.join();
  return status;
}
