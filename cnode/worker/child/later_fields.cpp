#include "worker/child/later_fields.h"

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "supervisorring/elixir_types.h"
#include "supervisorring/external_format.h"
#include "supervisorring/stored_form.h"

namespace supervisorring::later_fields {
namespace {

using detail::is_identical;

// Each whole write of a record repeats them.
constexpr std::size_t kMaxBytesOfDefaults = 4096;

struct Identical {
  bool operator()(const Term& a, const Term& b) const { return is_identical(a, b); }
};
template <class Value>
using ByValue = std::unordered_map<Term, Value, std::hash<Term>, Identical>;

bool has_elements(const Term& term) { return term.is_tuple() || term.is_proper_list(); }

Term with_elements(const Term& like, std::vector<Term> elements) {
  return like.is_tuple() ? Term::tuple(std::move(elements)) : Term::list(std::move(elements));
}

Term struct_name(const Term& map) {
  const Term* const name = map.find("__struct__");
  return name != nullptr ? *name : Term();
}

// The values of one C++ struct have the same shape.
Term shape_of(const Term& sorted) {
  std::vector<Term> parts{struct_name(sorted)};
  for (const auto& [key, value] : sorted.pairs()) parts.push_back(key);
  return Term::list(std::move(parts));
}

bool has_keys_of(const Term& map, const Term& other) {
  const auto has = [&](const Term::Pair& pair) { return map.find(pair.first) != nullptr; };
  return struct_name(map) == struct_name(other) && std::ranges::all_of(other.pairs(), has);
}

// A part of the loaded value. The two terms differ only in the later fields.
struct Loaded {
  Term full, known;

  Loaded sorted() const { return {sorted_map(full), sorted_map(known)}; }
  std::vector<Loaded> parts() const {
    std::vector<Loaded> all;
    if (known.is_map()) {
      const Term whole = sorted_map(full);
      for (const auto& [key, value] : known.pairs()) all.push_back({*whole.find(key), value});
    } else if (has_elements(known)) {
      for (std::size_t i = 0; i < known.size(); ++i) all.push_back({full[i], known[i]});
    }
    return all;
  }
};

// Walks the old and the new value twice. The first walk notes the maps that have left their places,
// and the second one gives them to the places at which they have arrived unchanged.
class Carrier {
 public:
  explicit Carrier(Term defaults) : defaults_(std::move(defaults)) {}

  Carried carry(const Loaded& old, const Term& now) {
    visit_root(old, now);
    walk_ = Walk::building;
    Term value = visit_root(old, now);

    // Such a map may have been deleted, or be what has become the other one.
    for (const auto& [full, left] : unplaced_)
      if (left.count > 0 && changed_shapes_.contains(shape_of(sorted_map(left.known))))
        note_loss({full, left.known});
    return {std::move(value), loss_};
  }

 private:
  enum class Walk : bool { noting, building };
  struct Departed {
    std::vector<Loaded> maps;
    std::size_t taken = 0;
  };
  struct Unplaced {
    Term known;
    std::ptrdiff_t count = 0;
  };

  // Returns a later field of the map itself that does not have its default.
  std::optional<Term> own_data(const Loaded& map) const {
    if (!map.known.is_map() || map.full.size() == map.known.size()) return std::nullopt;
    for (const auto& [key, value] : map.full.pairs())
      if (map.known.find(key) == nullptr && !is_default(map.full, key)) return key;
    return std::nullopt;
  }

  // A stored map does not name its type, so all structs that it may be of have to agree.
  bool is_default(const Term& map, const Term& key) const {
    bool has_struct = false;
    for (const Term& each : defaults_.elements()) {
      if (!has_keys_of(each, map)) continue;
      if (!is_identical(*each.find(key), *map.find(key))) return false;
      has_struct = true;
    }
    return has_struct;
  }

  std::optional<Term> any_data(const Loaded& old) const {
    if (auto key = own_data(old)) return key;
    for (const Loaded& part : old.parts())
      if (auto key = any_data(part)) return key;
    return std::nullopt;
  }

  void note_loss(const Loaded& old) {
    if (const auto key = loss_.empty() ? any_data(old) : std::nullopt)
      loss_ = "the change would lose the field `" + std::string(key->atom_name()) +
              "` of a later release. Deploy that release, or give the struct the member "
              "`LaterFields later_fields;`";
  }

  // It is no guess to take any of these for the value that they all have in C++.
  void require_alike(const std::vector<Loaded>& equals, std::size_t wanted) {
    const auto is_like_first = [&](const Loaded& each) {
      return is_identical(each.full, equals.front().full);
    };
    if (wanted <= equals.size() && std::ranges::all_of(equals, is_like_first)) return;
    for (const Loaded& each : equals) note_loss(each);
  }

  void count_unplaced(const Loaded& old, std::ptrdiff_t change) {
    if (own_data(old)) unplaced_.try_emplace(old.full, old.known).first->second.count += change;
    for (const Loaded& part : old.parts()) count_unplaced(part, change);
  }

  void note_maps(const Loaded& old) {
    if (old.known.is_map()) departed_[old.known].maps.push_back(old);
    for (const Loaded& part : old.parts()) note_maps(part);
  }

  void depart(const Loaded& old) {
    if (walk_ != Walk::noting) return;
    note_maps(old);
    count_unplaced(old, 1);
  }

  std::optional<Term> take_departed(const Term& map) {
    const auto found = departed_.find(map);
    if (found == departed_.end()) {
      changed_shapes_.insert(shape_of(sorted_map(map)));
      return std::nullopt;
    }
    auto& [maps, taken] = found->second;
    if (taken == 0 || taken == maps.size()) require_alike(maps, taken + 1);
    if (++taken > maps.size() || !loss_.empty()) return std::nullopt;
    count_unplaced(maps[taken - 1], -1);
    return maps[taken - 1].full;
  }

  Term arrive(const Term& now) {
    if (walk_ != Walk::building) return now;
    if (now.is_map()) {
      if (auto moved = take_departed(now)) return *std::move(moved);
      std::vector<Term::Pair> pairs;
      for (const auto& [key, value] : now.pairs()) pairs.emplace_back(key, arrive(value));
      return Term::map(std::move(pairs));
    }
    if (!has_elements(now)) return now;
    std::vector<Term> elements;
    for (const Term& each : now.elements()) elements.push_back(arrive(each));
    return with_elements(now, std::move(elements));
  }

  // Its later fields stay as a table's columns do, unless it is another struct by now.
  Term visit_root(const Loaded& old, const Term& now) {
    if (!old.known.is_map() || !now.is_map() || struct_name(old.known) != struct_name(now))
      return visit(old, now);

    const Loaded before = old.sorted();
    std::vector<Term::Pair> pairs = visit_pairs(before, now);
    for (const Term::Pair& pair : before.full.pairs())
      if (before.known.find(pair.first) == nullptr && now.find(pair.first) == nullptr)
        pairs.push_back(pair);
    return Term::map(std::move(pairs));
  }

  Term visit(const Loaded& old, const Term& now) {
    if (is_identical(old.known, now)) return old.full;
    if (old.known.is_proper_list() && now.is_proper_list()) return visit_list(old, now);
    if (old.known.is_tuple() && now.is_tuple(old.known.size())) {
      std::vector<Term> elements;
      for (const Loaded& part : old.parts()) elements.push_back(visit(part, now[elements.size()]));
      return Term::tuple(std::move(elements));
    }
    if (!old.known.is_map() || !now.is_map() || own_data(old)) {
      depart(old);
      return arrive(now);
    }

    // The map has nothing to lose itself, and its unchanged parts are recognized by their keys.
    if (walk_ == Walk::noting) departed_[old.known].maps.push_back(old);
    else if (auto moved = take_departed(now)) return *std::move(moved);
    return Term::map(visit_pairs(old.sorted(), now));
  }

  std::vector<Term::Pair> visit_pairs(const Loaded& before, const Term& now) {
    const Term after = sorted_map(now);
    for (const auto& [key, value] : before.known.pairs())
      if (after.find(key) == nullptr) depart({*before.full.find(key), value});

    std::vector<Term::Pair> pairs;
    for (const auto& [key, value] : after.pairs()) {
      const Term* const was = before.known.find(key);
      pairs.emplace_back(key, was ? visit({*before.full.find(key), *was}, value) : arrive(value));
    }
    return pairs;
  }

  // Places shift in a list, so its elements are recognized by their values alone.
  Term visit_list(const Loaded& old, const Term& now) {
    ByValue<Departed> equals;
    for (const Loaded& each : old.parts()) equals[each.known].maps.push_back(each);

    std::vector<Term> elements;
    for (const Term& each : now.elements()) {
      const auto found = equals.find(each);
      Departed* const same = found != equals.end() ? &found->second : nullptr;
      const bool has_stayed = same != nullptr && ++same->taken <= same->maps.size();
      elements.push_back(has_stayed ? same->maps[same->taken - 1].full : arrive(each));
    }
    for (const auto& [value, same] : equals) {
      if (same.taken > 0 && same.taken != same.maps.size()) require_alike(same.maps, same.taken);
      for (std::size_t i = same.taken; i < same.maps.size(); ++i) depart(same.maps[i]);
    }
    return Term::list(std::move(elements));
  }

  const Term defaults_;
  Walk walk_ = Walk::noting;
  ByValue<Departed> departed_;               // by `known`
  ByValue<Unplaced> unplaced_;               // the departed maps with data, by `full`
  std::unordered_set<Term> changed_shapes_;  // of the maps that are new or have changed
  std::string loss_;
};

}  // namespace

Term sorted_map(const Term& map) { return Term::map({map.pairs().begin(), map.pairs().end()}); }

bool is_field(const Term& map, const Term& key) {
  return key.is_atom() && !key.is_atom("__struct__") && !key.is_atom("__version__") &&
         !(key.is_atom("version") && detail::is_struct(map, "Elixir.MapSet"));
}

Term found_in(const Term& stored, const Term& known) {
  if (is_identical(stored, known)) return known;
  if (has_elements(stored) && has_elements(known) && stored.size() == known.size()) {
    // Keywords may be stored in another order.
    if (known.is_tuple() && known[0].is_atom() && stored[0] != known[0]) return known;
    std::vector<Term> elements;
    for (const Term& each : known.elements())
      elements.push_back(found_in(stored[elements.size()], each));
    return with_elements(known, std::move(elements));
  }
  if (!stored.is_map() || !known.is_map()) return known;

  const Term given = sorted_map(stored), declared = sorted_map(known);
  std::vector<Term::Pair> pairs;
  bool has_all = true;
  for (const auto& [key, value] : declared.pairs()) {
    const Term* const was = given.find(key);
    if (was == nullptr && is_field(declared, key)) has_all = false;
    pairs.emplace_back(key, was != nullptr ? found_in(*was, value) : value);
  }
  for (const Term::Pair& pair : given.pairs())
    if (has_all && is_field(given, pair.first) && declared.find(pair.first) == nullptr)
      pairs.push_back(pair);
  return Term::map(std::move(pairs));
}

Carried carry(const Term& full, const Term& known, const Term& now, const Term& defaults) {
  if (is_identical(known, now)) return {full, {}};
  return Carrier(defaults).carry({full, known}, now);
}

Term merged_defaults(const Term& recorded, const Term& own) {
  const auto covers = [](const Term& wider, const Term& other) {
    const auto agrees = [&](const Term::Pair& pair) {
      return is_identical(*wider.find(pair.first), pair.second);
    };
    return has_keys_of(wider, other) && std::ranges::all_of(other.pairs(), agrees);
  };

  std::vector<Term> all(recorded.elements().begin(), recorded.elements().end());
  for (const Term& added : own.elements()) {
    if (std::ranges::any_of(all, [&](const Term& each) { return covers(each, added); })) continue;
    std::erase_if(all, [&](const Term& each) { return covers(added, each); });
    all.push_back(added);
    if (external_form(Term::list(all)).size() > kMaxBytesOfDefaults) return recorded;
  }
  return Term::list(std::move(all));
}

}  // namespace supervisorring::later_fields
