// Writes the records of C++ children in the format of lib/journal.ex.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <cctype>
#include <chrono>
#include <cstdlib>

#include "supervisorring/external_format.h"
#include "supervisorring/worker.h"

namespace supervisorring::journal {

inline Term now() {
  const auto elapsed = std::chrono::steady_clock::now().time_since_epoch();
  return integer(std::chrono::duration_cast<std::chrono::microseconds>(elapsed).count());
}

// As Chaos.Member.of/1.
inline std::string member_of(const Term& node) {
  return {static_cast<char>(std::tolower(node.atom_name().front()))};
}

inline void record(std::string_view type, const Term& id, const Term& instance,
                   std::vector<Term::Pair> fields) {
  static const int file =
      open(("journal/" + std::to_string(getpid())).c_str(), O_WRONLY | O_CREAT | O_APPEND, 0644);
  fields.emplace_back(atom("type"), atom(type));
  fields.emplace_back(atom("at"), now());
  fields.emplace_back(atom("id"), id);
  fields.emplace_back(atom("instance"), instance);
  Bytes bytes;
  encode(Term::map(std::move(fields)), AtomEncoding::minor_version_2, bytes);
  std::string frame;
  for (int shift : {24, 16, 8, 0}) frame.push_back(static_cast<char>(bytes.size() >> shift));
  frame.append(bytes.begin(), bytes.end());
  if (write(file, frame.data(), frame.size()) != std::ssize(frame)) std::abort();
}

}  // namespace supervisorring::journal
