#include "api/admin/id_readings.h"

#include <algorithm>
#include <utility>

#include "otp/term/typed_id.h"
#include "otp/term/utf8.h"

namespace supervisorring {
namespace {

constexpr std::size_t kLongestAtomId = 255;

// The parsers also skip zeros, signs, underscores, blanks and what follows a percent sign.
bool is_spelt_exactly(const Term& literal, const std::string& text) {
  if (!literal.is_integer() && !literal.is_real() && !literal.is_atom()) return true;
  const std::string printed = to_text(literal);
  if (text == printed || text == printed + ".") return true;
  return literal.is_atom() && (text.starts_with(':') || text.starts_with('\'') ||
                               literal.atom_name() == "Elixir." + text);
}

// Only Elixir has the colon and the sigil, and only Erlang ends a term with a full stop.
std::string spelling_among(const Term& id, const std::vector<Term>& ids) {
  const std::string printed = to_text(id);
  for (const std::string& text : {":" + printed, "~c" + printed, printed, printed + "."}) {
    std::vector<Term> fitting = id_readings(text);
    std::erase_if(fitting, [&](const Term& each) { return std::ranges::count(ids, each) == 0; });
    if (fitting.size() == 1 && fitting[0] == id) return text;
  }
  return printed;
}

}  // namespace

std::vector<Term> id_readings(const std::string& text) {
  std::vector<Term> ids;
  const auto add = [&](const Term& id) {
    if (std::ranges::count(ids, id) == 0) ids.push_back(id);
  };
  const IdReadings literals = read_id_both_ways(text);
  for (const auto& literal : {literals.erlang, literals.elixir})
    if (literal && is_spelt_exactly(*literal, text)) add(*literal);
  add(binary(text));
  if (detail::count_code_points(text) < 0) return ids;
  std::vector<Term> characters;
  for (std::size_t at = 0; at < text.size();)
    characters.push_back(integer(detail::next_code_point(text, at)));
  const bool fits_atom = characters.size() <= kLongestAtomId;
  add(Term::list(std::move(characters)));
  if (fits_atom) add(atom(text));
  return ids;
}

bool is_explicit_id(const std::string& text) {
  const IdReadings literals = read_id_both_ways(text);
  return (literals.erlang || literals.elixir) && !literals.is_ambiguous() &&
         (text.find_first_of("{[<#%:~") == 0 || text.ends_with('.'));
}

std::string distinct_spellings(const std::vector<Term>& ids) {
  std::string text;
  for (const Term& id : ids) text += (text.empty() ? "" : " or ") + spelling_among(id, ids);
  return text;
}

}  // namespace supervisorring
