#include "supervisorring/stored_form.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "supervisorring/elixir_types.h"
#include "worker/child/child_strand.h"

namespace supervisorring::detail {
namespace {

constexpr std::size_t kShownOfValue = 100;

// A map from another node is in that node's order, in which a lookup takes linear time.
Term sorted_map(const Term& map) { return Term::map({map.pairs().begin(), map.pairs().end()}); }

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

bool is_field(const Term& map, const Term& key) {
  return key.is_atom() && !key.is_atom("__struct__") && !key.is_atom("__version__") &&
         !is_mapset_version(map, key);
}

Term module_of(const Term& map) {
  const Term* const module = map.find("__struct__");
  return module != nullptr ? *module : Term();
}

// ---- loading ---------------------------------------------------------------------------------

struct FieldLoss {
  std::string path, cause;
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
      loss = {"", key.is_atom("__struct__") ? "it would be dropped: declare the type with SR_STRUCT"
                                            : "it would be dropped, since the C++ type lacks it"};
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
      return FieldLoss{"[" + std::to_string(i) + "]" + loss->path, loss->cause};
  return std::nullopt;
}

// Removes the fields that a later release has added.
Term without_later_fields(const Term& stored, const Term& encoded) {
  if (is_identical(stored, encoded) || has_tag(stored) || has_tag(encoded)) return stored;
  const bool are_lists =
      stored.is_proper_list() && encoded.is_proper_list() && stored.size() == encoded.size();
  if (are_lists || (stored.is_tuple() && encoded.is_tuple(stored.size()))) {
    std::vector<Term> elements;
    elements.reserve(stored.size());
    for (std::size_t i = 0; i < stored.size(); ++i)
      elements.push_back(without_later_fields(stored[i], encoded[i]));
    return are_lists ? Term::list(std::move(elements)) : Term::tuple(std::move(elements));
  }
  if (!stored.is_map() || !encoded.is_map()) return stored;

  const Term given = sorted_map(stored), known = sorted_map(encoded);
  const bool has_all = std::ranges::all_of(known.pairs(), [&](const Term::Pair& pair) {
    return !is_field(known, pair.first) || given.find(pair.first) != nullptr;
  });
  std::vector<Term::Pair> pairs;
  for (const auto& [key, value] : given.pairs()) {
    const Term* const again = known.find(key);
    if (again != nullptr) pairs.emplace_back(key, without_later_fields(value, *again));
    else if (!has_all || !is_field(given, key)) pairs.emplace_back(key, value);
  }
  return Term::map(std::move(pairs));
}

// ---- saving ----------------------------------------------------------------------------------

// One part of a state: as it was stored, as it was encoded after the load, and as it is now.
// Invariant: the first two have the same shape, apart from the fields of a later release.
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
  // A variant may hold another struct by now.
  const bool is_same_struct = module_of(known) == module_of(current);
  for (const auto& [key, value] : given.pairs())
    if (is_same_struct && is_field(given, key) && known.find(key) == nullptr &&
        current.find(key) == nullptr)
      pairs.emplace_back(key, value);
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

// Finds the element of a list from which a changed map has come, by the fields whose values no
// other element had, as is the case with an id.
class ElementFinder {
 public:
  explicit ElementFinder(const Term& list) {
    for (std::size_t i = 0; i < list.size(); ++i) {
      if (!list[i].is_map()) continue;
      for (const auto& [key, value] : list[i].pairs())
        if (const auto [owner, is_first] = owners_.try_emplace(tuple(key, value), i); !is_first)
          owner->second.reset();
    }
  }

  std::optional<std::size_t> origin_of(const Term& map, const std::vector<bool>& is_taken) const {
    std::map<std::size_t, int> votes;
    for (const auto& [key, value] : map.pairs()) {
      const auto owner = owners_.find(tuple(key, value));
      if (owner != owners_.end() && owner->second && !is_taken[*owner->second])
        ++votes[*owner->second];
    }
    if (votes.empty()) return std::nullopt;
    return std::ranges::max_element(votes, {}, [](const auto& each) { return each.second; })->first;
  }

 private:
  std::unordered_map<Term, std::optional<std::size_t>> owners_;  // by {Key, Value}
};

// The numbers of elements that only the old list has, and only the new one.
struct ListChange {
  std::ptrdiff_t gone, arrived;

  // Tells an edit of `was` from an unrelated element, which must not get its unknown fields.
  bool may_be_edit(const Term& was, const Term& now) const {
    if (!was.is_map() || !now.is_map()) return true;

    std::size_t fields = 0, kept = 0;
    for (const auto& [key, value] : now.pairs()) {
      if (!is_field(now, key)) continue;
      const Term* const before = was.find(key);
      ++fields;
      if (before != nullptr && *before == value) ++kept;
    }
    if (2 * kept >= fields) return true;

    // If elements were removed, one of them may have had an equal field by chance.
    return arrived >= gone && (kept > 0 || arrived == 1);
  }
};

// An element is recognized by its value, a changed one by its fields, and else by its position.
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

  const ListChange change{.gone = std::count(is_taken.begin(), is_taken.end(), false),
                          .arrived = std::count(origins.begin(), origins.end(), std::nullopt)};
  const auto if_edited = [&](std::optional<std::size_t> from, std::size_t i) {
    return from && change.may_be_edit(encoded[*from], current[i]) ? from : std::nullopt;
  };
  std::optional<ElementFinder> finder;
  match_by([&](std::size_t i) -> std::optional<std::size_t> {
    if (!current[i].is_map()) return std::nullopt;
    if (!finder) finder.emplace(encoded);
    return if_edited(finder->origin_of(current[i], is_taken), i);
  });
  match_by([&](std::size_t i) {
    return i < encoded.size() && !is_taken[i] ? if_edited(i, i) : std::nullopt;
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

}  // namespace

Result<StoredForm> StoredForm::of(const Term& stored, const Term& encoded) {
  StoredForm form;
  if (is_identical(stored, encoded)) return form;
  if (const auto loss = find_loss(stored, encoded, InList::no)) {
    const std::string path = loss->path.substr(loss->path.starts_with('.') ? 1 : 0);
    return Error{path.empty() ? loss->cause : path + ": " + loss->cause};
  }
  // Often the class has only added a field, and the two terms need not be kept.
  if (!is_identical(StatePart{stored, encoded, encoded}.restored(), encoded))
    form.loaded_ = std::make_unique<const Loaded>(Loaded{stored, encoded});
  return form;
}

Result<StoredForm> StoredForm::of_state(const Term& stored, const Term& encoded) {
  Result<StoredForm> exact = of(stored, encoded);
  const ServerLayer* const server =
      ChildStrand::runs_any() ? ChildStrand::running().server() : nullptr;
  if (exact || (server != nullptr && server->takes_over())) return exact;

  Result<StoredForm> form = of(without_later_fields(stored, encoded), encoded);
  if (form) form->loaded_ = std::make_unique<const Loaded>(Loaded{stored, encoded});
  return form;
}

Term StoredForm::restore(Term current) const {
  if (!loaded_) return current;

  // Otherwise an entry that is erased and later added again would get its unknown fields back.
  loaded_->stored = StatePart{loaded_->stored, loaded_->encoded, current}.restored();
  loaded_->encoded = std::move(current);
  return loaded_->stored;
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
