// A C++ client of the members in its arguments, for a port with {packet, 4}. It reads terms
// {call | cast, Supervisor, Id, Request}, and answers each with the result or {exit, Reason}.
#include <supervisorring/client.h>
#include <supervisorring/external_format.h>

#include <iostream>

using namespace supervisorring;

namespace {

std::optional<Term> read_term() {
  std::size_t size = 0;
  for (int i = 0; i < 4; ++i) size = size << 8 | static_cast<unsigned char>(std::cin.get());
  if (!std::cin) return std::nullopt;

  Bytes bytes(size, 0);
  std::cin.read(bytes.data(), std::ssize(bytes));
  return decode_whole(bytes).value();
}

void write_term(const Term& term) {
  const Bytes bytes = external_form(term);
  for (const int shift : {24, 16, 8, 0}) std::cout.put(static_cast<char>(bytes.size() >> shift));
  std::cout << bytes << std::flush;
}

Term perform(const Client& client, const Term& command) {
  const Term &verb = command[0], &supervisor = command[1], &id = command[2], &request = command[3];
  const auto child = client.server(supervisor.atom_name(), id);
  try {
    if (verb.is_atom("call")) return child.call(request).get();
    child.cast(request).get();
    return atom("ok");
  } catch (const RequestFailed& failure) { return tuple(atom("exit"), failure.reason()); }
}

}  // namespace

int main(int argc, char** argv) {
  const Client client({.members = {argv + 1, argv + argc}});
  while (const auto command = read_term()) write_term(perform(client, *command));
}
