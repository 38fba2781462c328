#include "supervisorring/stored_form.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "supervisorring/elixir_types.h"
#include "worker/child/child_strand.h"
#include "worker/child/later_fields.h"

namespace supervisorring::detail {
namespace {

constexpr std::size_t kShownOfValue = 100;

using later_fields::sorted_map;

// Returns a keyword list without repeated keys as a map.
std::optional<Term> keywords_as_map(const Term& term) {
  if (!term.is_proper_list()) return std::nullopt;
  std::vector<Term::Pair> pairs;
  for (const Term& entry : term.elements()) {
    if (!entry.is_tuple(2) || !entry[0].is_atom()) return std::nullopt;
    pairs.emplace_back(entry[0], entry[1]);
  }
  const Term map = Term::map(std::move(pairs));
  return map.size() == term.size() ? std::optional(map) : std::nullopt;
}

bool have_same_keywords(const Term& a, const Term& b) {
  return std::ranges::equal(a.elements(), b.elements(),
                            [](const Term& x, const Term& y) { return x[0] == y[0]; });
}

bool has_time_precision(const Term& term) {
  return is_struct(term, "Elixir.DateTime") || is_struct(term, "Elixir.NaiveDateTime");
}

bool is_mapset_version(const Term& map, const Term& key) {
  return key.is_atom("version") && is_struct(map, "Elixir.MapSet");
}

bool is_untagged_state(const Term& map) {
  return map.find("__version__") != nullptr && map.find("__struct__") == nullptr;
}

Term declared_version(const Term& term) {
  const Term* const version = term.is_map() ? term.find("__version__") : nullptr;
  return version != nullptr ? *version : integer(1);
}

// Whether a value needs such a tag depends on the other alternatives, which a deploy may change.
bool has_tag(const Term& term) {
  return term.is_tagged(kVariantTag, 3) || term.is_tagged(kSomeTag, 2);
}

// ---- loading ---------------------------------------------------------------------------------

struct FieldLoss {
  std::string path, cause;
  bool is_dropped = false;

  std::string text() const {
    const std::string shown = path.substr(path.starts_with('.') ? 1 : 0);
    return shown.empty() ? cause : shown + ": " + cause;
  }
};
enum class InList : bool { no, yes };

std::optional<FieldLoss> find_loss(const Term& stored, const Term& encoded, InList);

// Returns the value of a key that is a struct, and has gained a field. Such keys usually keep their
// order, so the search begins after the last match.
const Term* find_grown_key(const Term& known, const Term& key, std::size_t& next) {
  for (std::size_t tried = 0; tried < known.size(); ++tried) {
    const Term::Pair& pair = known.pairs()[next++ % known.size()];
    if (!find_loss(key, pair.first, InList::yes)) return &pair.second;
  }
  return nullptr;
}

std::optional<FieldLoss> find_loss_in_map(const Term& stored, const Term& encoded, InList in_list) {
  const Term given = sorted_map(stored), known = sorted_map(encoded);
  std::size_t next_key = 0;
  for (const auto& [key, value] : given.pairs()) {
    if (is_mapset_version(stored, key)) continue;
    const Term* again = known.find(key);
    if (again == nullptr && given.size() == known.size())
      again = find_grown_key(known, key, next_key);
    if (key.is_atom("__struct__") && is_untagged_state(known) && in_list == InList::no) continue;
    std::optional<FieldLoss> loss;
    if (again == nullptr)
      loss = {"",
              key.is_atom("__struct__") ? "it would be dropped: declare the type with SR_STRUCT"
                                        : "it would be dropped, since the C++ type lacks it",
              true};
    else if (key.is_atom("microsecond") && has_time_precision(stored) && in_list == InList::no &&
             value.is_tuple(2) && again->is_tuple(2))
      loss = find_loss(value[0], (*again)[0], in_list);
    else if (!key.is_atom("__version__")) loss = find_loss(value, *again, in_list);
    if (!loss) continue;
    loss->path.insert(0, key.is_atom() ? "." + std::string(key.atom_name())
                                       : "[" + to_text(key, kShownOfValue) + "]");
    return loss;
  }
  return std::nullopt;
}

std::optional<FieldLoss> find_loss(const Term& stored, const Term& encoded, InList in_list) {
  if (is_identical(stored, encoded)) return std::nullopt;
  if (has_tag(stored)) return find_loss(stored.elements().back(), encoded, in_list);
  if (has_tag(encoded)) return find_loss(stored, encoded.elements().back(), in_list);
  if (stored.is_map() && encoded.is_map()) return find_loss_in_map(stored, encoded, in_list);
  if (in_list == InList::no) {
    if (stored.is_integer() && compare(stored, encoded) == 0) return std::nullopt;
    if (stored.is_atom("undefined") && encoded.is_atom("nil")) return std::nullopt;
    const auto given = keywords_as_map(stored), known = keywords_as_map(encoded);
    if (given && known) return find_loss_in_map(*given, *known, in_list);
  }
  const bool are_lists = stored.is_proper_list() && encoded.is_proper_list();
  if (!(are_lists || (stored.is_tuple() && encoded.is_tuple())) || stored.size() != encoded.size())
    return FieldLoss{"", to_text(stored, kShownOfValue) + " would be saved as " +
                             to_text(encoded, kShownOfValue)};
  for (std::size_t i = 0; i < stored.size(); ++i)
    if (auto loss = find_loss(stored[i], encoded[i], are_lists ? InList::yes : in_list))
      return FieldLoss{"[" + std::to_string(i) + "]" + loss->path, loss->cause, loss->is_dropped};
  return std::nullopt;
}

// ---- saving ----------------------------------------------------------------------------------

// One part of a state: as it was stored, as it was encoded after the load, and as it is now.
// Invariant: the first two have the same shape.
struct StatePart {
  const Term &stored, &encoded, &current;
  bool is_upgraded = false;  // The version has risen, so the new fields are written.

  Term restored() const;
  Term restored(const Term& was, const Term& loaded, const Term& now) const {
    return StatePart{was, loaded, now, is_upgraded}.restored();
  }
  Term restored_map() const;
  Term restored_keywords(const Term& given, const Term& known) const;
  Term restored_list() const;
};

Term StatePart::restored_map() const {
  const Term given = sorted_map(stored), known = sorted_map(encoded);
  const bool upgrades = is_upgraded || declared_version(given) != declared_version(known);
  const bool is_set = is_struct(given, "Elixir.MapSet") && is_struct(current, "Elixir.MapSet");
  std::vector<Term::Pair> pairs;
  for (const auto& [key, value] : current.pairs()) {
    if (is_set && key.is_atom("version")) continue;
    const Term *const was = given.find(key), *const loaded = known.find(key);
    const bool is_version = key.is_atom("__version__");
    const bool stays_absent = was == nullptr && loaded != nullptr && !upgrades && key.is_atom() &&
                              value == *loaded && (is_version || value.is_atom("nil"));
    if (was != nullptr && loaded != nullptr && !is_version)
      pairs.emplace_back(key, StatePart{*was, *loaded, value, upgrades}.restored());
    else if (!stays_absent) pairs.emplace_back(key, value);
  }
  if (const Term* const version = is_set ? given.find("version") : nullptr)
    pairs.emplace_back(atom("version"), *version);
  if (const Term* const module = given.find("__struct__");
      module != nullptr && is_untagged_state(known) && is_untagged_state(current))
    pairs.emplace_back(atom("__struct__"), *module);
  return Term::map(std::move(pairs));
}

Term StatePart::restored_keywords(const Term& given, const Term& known) const {
  const auto entry = [&](const Term& key, const Term& value) {
    const Term* const was = given.find(key);
    return tuple(key, was != nullptr ? restored(*was, *known.find(key), value) : value);
  };
  std::vector<Term> entries;
  const auto now = keywords_as_map(current);
  if (now && have_same_keywords(encoded, current)) {
    for (const Term& old : stored.elements()) entries.push_back(entry(old[0], *now->find(old[0])));
    for (const Term& added : current.elements())
      if (given.find(added[0]) == nullptr && !is_identical(added[1], *known.find(added[0])))
        entries.push_back(added);
  } else {
    for (const Term& each : current.elements())
      entries.push_back(each.is_tuple(2) ? entry(each[0], each[1]) : each);
  }
  return Term::list(std::move(entries));
}

// An element is recognized by its value, and else by its position. Only a spelling is at stake.
Term StatePart::restored_list() const {
  std::vector<std::optional<std::size_t>> origins(current.size());
  std::vector<bool> is_taken(encoded.size());
  const auto match_by = [&](const auto& origin_of) {
    for (std::size_t i = 0; i < current.size(); ++i) {
      if (origins[i]) continue;
      origins[i] = origin_of(i);
      if (origins[i]) is_taken[*origins[i]] = true;
    }
  };

  // Equal elements keep their places when one of them is edited.
  if (encoded.size() == current.size())
    match_by(
        [&](std::size_t i) { return encoded[i] == current[i] ? std::optional(i) : std::nullopt; });

  std::unordered_map<Term, std::vector<std::size_t>> positions;
  for (std::size_t i = encoded.size(); i-- > 0;)
    if (!is_taken[i]) positions[encoded[i]].push_back(i);
  match_by([&](std::size_t i) -> std::optional<std::size_t> {
    const auto found = positions.find(current[i]);
    if (found == positions.end() || found->second.empty()) return std::nullopt;
    const std::size_t first = found->second.back();
    found->second.pop_back();
    return first;
  });

  match_by([&](std::size_t i) {
    return encoded.size() == current.size() && !is_taken[i] ? std::optional(i) : std::nullopt;
  });

  std::vector<Term> elements;
  elements.reserve(current.size());
  for (std::size_t i = 0; i < current.size(); ++i) {
    const std::optional<std::size_t> from = origins[i];
    elements.push_back(from ? restored(stored[*from], encoded[*from], current[i]) : current[i]);
  }
  return Term::list(std::move(elements));
}

Term StatePart::restored() const {
  if (is_identical(stored, encoded) || has_tag(stored) || has_tag(encoded) || has_tag(current))
    return current;
  if (stored.is_map() && current.is_map() && !has_time_precision(stored)) return restored_map();
  if (stored.is_proper_list() && current.is_proper_list()) {
    const auto given = keywords_as_map(stored), known = keywords_as_map(encoded);
    return given && known ? restored_keywords(*given, *known) : restored_list();
  }
  if (!stored.is_tuple() || !current.is_tuple(stored.size()))
    return is_identical(encoded, current) ? stored : current;
  std::vector<Term> elements;
  for (std::size_t i = 0; i < stored.size(); ++i)
    elements.push_back(restored(stored[i], encoded[i], current[i]));
  return Term::tuple(std::move(elements));
}

ServerLayer* running_server() {
  return ChildStrand::runs_any() ? ChildStrand::running().server() : nullptr;
}

// A plain child would end, and lose all of a state that it has not saved.
void refuse_loss(const std::string& text) {
  if (running_server() != nullptr) running_server()->note_outdated();
  if (!ChildStrand::runs_any() || ChildStrand::running().is_server())
    throw GenServer::Exit{tuple(atom("not_saved"), binary(text))};
  ChildStrand::running().log(LogLevel::warning, "it is saved although " + text);
}

}  // namespace

Result<StoredForm> StoredForm::of(const Term& stored, const Term& encoded) {
  StoredForm form;
  if (is_identical(stored, encoded)) return form;
  if (const auto loss = find_loss(stored, encoded, InList::no)) return Error{loss->text()};
  // Often the class has only added a field, and the two terms need not be kept.
  if (!is_identical(StatePart{stored, encoded, encoded}.restored(), encoded))
    form.loaded_ = std::make_unique<Loaded>(stored, encoded, std::nullopt);
  return form;
}

Result<StoredForm> StoredForm::with_later_fields(const Term& stored, const Term& encoded) {
  const Term full = later_fields::found_in(stored, encoded);
  Result<StoredForm> form = of(stored, full);
  if (form && !is_identical(full, encoded))
    form->loaded_ = std::make_unique<Loaded>(stored, encoded, full);
  return form;
}

bool StoredForm::keeps_later_fields() {
  return running_server() == nullptr || !running_server()->takes_over();
}

Result<StoredForm> StoredForm::of_state(const Term& stored, const Term& encoded) {
  return keeps_later_fields() ? with_later_fields(stored, encoded) : of(stored, encoded);
}

std::optional<std::string> StoredForm::dropped_field(const Term& stored, const Term& encoded) {
  const auto loss = find_loss(stored, encoded, InList::no);
  return loss && loss->is_dropped ? std::optional(loss->text()) : std::nullopt;
}

Term StoredForm::restore(Term current) const {
  if (!loaded_) return current;

  auto& [stored, encoded, full] = *loaded_;
  Term carried = current;
  if (full) {
    const Term defaults = running_server() != nullptr ? running_server()->defaults() : Term();
    auto [value, loss] = later_fields::carry(*full, encoded, current, defaults);
    if (!loss.empty()) refuse_loss(loss);
    carried = std::move(value);
  }

  // Otherwise an entry that is erased and later added again would get its later fields back.
  stored = StatePart{stored, full ? *full : encoded, carried}.restored();
  encoded = std::move(current);
  if (full) full = std::move(carried);
  return stored;
}

// It does not recurse, since a field of the type Term can be of any depth.
bool is_identical(const Term& a, const Term& b) {
  if (a != b) return false;
  std::vector<Term::Pair> open;
  const auto visit = [&](const Term& x, const Term& y) {
    if (x.is_map() ? x.pairs().data() != y.pairs().data()
                   : (x.is_tuple() || x.is_list()) && x.elements().data() != y.elements().data())
      open.emplace_back(x, y);
    return !x.is_real() || std::signbit(x.to_double()) == std::signbit(y.to_double());
  };
  bool is_same = visit(a, b);
  while (is_same && !open.empty()) {
    auto [x, y] = std::move(open.back());
    open.pop_back();
    if (!x.is_map()) {
      is_same = std::ranges::equal(x.elements(), y.elements(), visit);
      continue;
    }
    if (!std::ranges::equal(x.pairs(), y.pairs(), {}, &Term::Pair::first, &Term::Pair::first)) {
      x = sorted_map(x);
      y = sorted_map(y);
    }
    is_same =
        std::ranges::equal(x.pairs(), y.pairs(), visit, &Term::Pair::second, &Term::Pair::second);
  }
  return is_same;
}

}  // namespace supervisorring::detail
