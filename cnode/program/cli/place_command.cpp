#include "program/cli/place_command.h"

#include <iostream>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/hash_ring/consistent_hash.h"
#include "cluster/member/supervisor_definition.h"
#include "otp/term/typed_id.h"
#include "otp/util/typed_text.h"
#include "program/cli/admin_client.h"
#include "program/net/node_name.h"

namespace supervisorring {
namespace {

// Longer than any id of a child, and short enough to bound memory.
constexpr std::size_t kMaxLine = 1u << 20;

Result<std::vector<Term>> parse_members(std::string_view text) {
  std::vector<Term> members;
  while (true) {
    const auto comma = text.find(',');
    std::string_view member = text.substr(0, comma);
    while (member.starts_with(' ')) member.remove_prefix(1);
    while (member.ends_with(' ')) member.remove_suffix(1);
    const auto name = parse_node_name(member);
    if (!name) return Error{name.error()};
    members.push_back(Term::atom(name->whole()));
    if (comma == std::string_view::npos) return members;
    text.remove_prefix(comma + 1);
  }
}

enum class Line { text, too_long, end };

// Reads one line without its end. The part over kMaxLine is dropped.
Line read_line(std::istream& in, std::string& line) {
  line.clear();
  bool too_long = false;
  for (int c = in.get();; c = in.get()) {
    if (c == std::istream::traits_type::eof()) {
      if (line.empty() && !too_long) return Line::end;
      break;
    }
    if (c == '\n') break;
    if (line.size() < kMaxLine) line.push_back(static_cast<char>(c));
    else too_long = true;
  }
  if (!line.empty() && line.back() == '\r') line.pop_back();
  return too_long ? Line::too_long : Line::text;
}

}  // namespace

ExitStatus place(const PlaceOptions& options) {
  const auto members = parse_members(options.members);
  if (!members) throw admin::Refusal{ExitStatus::usage, "--members: " + members.error()};
  std::optional<Term> supervisor;
  if (!options.supervisor.empty()) {
    const auto name = parse_name(options.supervisor);
    if (!name) throw admin::Refusal{ExitStatus::usage, "--supervisor: " + name.error()};
    supervisor = *name;
  }
  const auto ring = Ring::make(*members);
  const HashFormat format = hash_format_of_otp(options.otp);
  ExitStatus status = ExitStatus::ok;
  std::string line;
  bool told_of_ambiguity = false;
  for (std::size_t number = 1;; ++number) {
    const Line kind = read_line(std::cin, line);
    if (kind == Line::end) break;
    if (number == 1 && line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
    const IdReadings id = read_id_both_ways(line);
    if (id.elixir && !id.erlang) line = to_text(*id.elixir);
    if (id.is_ambiguous() && !std::exchange(told_of_ambiguity, true))
      std::cerr << "ringnode place: line " << number << ": " << line.substr(0, 200)
                << " is read as Erlang. If you mean Elixir's, write " << to_text(*id.elixir, 200)
                << '\n';
    if (line.find_first_not_of(" \t") == std::string::npos && kind == Line::text) continue;
    const auto placed = kind == Line::too_long ? Result<std::string>(Error{"longer than 1 MiB"})
                                               : place_line(*ring, format, supervisor, line);
    if (placed) {
      std::cout << *placed << '\n';
    } else {
      std::cerr << "ringnode place: line " << number << ": " << placed.error() << '\n';
      status = ExitStatus::bad_input;
    }
  }
  std::cout.flush();
  return status;
}

}  // namespace supervisorring
