// Terms as people type them, in the spelling of Erlang or of Elixir.
#pragma once

#include <optional>
#include <string_view>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// Reads Elixir's literals: numbers, atoms, aliases, strings, charlists, binaries, tuples, lists,
// keyword lists, maps and structs.
Result<Term> parse_elixir_term(std::string_view text);

struct IdReadings {
  std::optional<Term> erlang, elixir;

  // Such as "lobby", which is a charlist in Erlang and a binary in Elixir.
  bool is_ambiguous() const { return erlang && elixir && *erlang != *elixir; }
};
IdReadings read_id_both_ways(std::string_view text);

// Returns the Erlang reading if there is one, and otherwise the Elixir reading.
Result<Term> read_id(std::string_view text);

}  // namespace supervisorring
