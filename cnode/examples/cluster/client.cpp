// Counts the words of its input: client a@127.0.0.1 b@127.0.0.1 c@127.0.0.1
#include <supervisorring/client.h>

#include <iostream>

#include "counter.h"

int main(int argc, char** argv) {
  const supervisorring::Client client({.members = {argv + 1, argv + argc}});
  const supervisorring::RequestOptions patient{.timeout = std::chrono::minutes(1)};
  for (std::string word; std::cin >> word;) {
    const auto counter = client.server<Counter>("counters", word).with(patient);
    std::cout << word << ' ' << counter.call<&Counter::add>(1).get() << std::endl;
  }
}
