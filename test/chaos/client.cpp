// A C++ client of the members in its arguments. For each id that it reads, it calls that pulse and
// prints `ok` or the error.
#include <supervisorring/client.h>

#include <iostream>

int main(int argc, char** argv) {
  const supervisorring::Client client({.members = {argv + 1, argv + argc}});
  for (int id = 0; std::cin >> id; std::cout << '\n' << std::flush) {
    try {
      std::cout << supervisorring::to_text(client.server("Elixir.Pulses", id).call("save").get());
    } catch (const std::exception& error) { std::cout << error.what(); }
  }
}
