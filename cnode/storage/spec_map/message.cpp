#include "storage/spec_map/message.h"

#include <string_view>

#include "storage/spec_map/limits.h"

namespace supervisorring::replica {

bool read(const Term& term, std::int64_t& number) {
  const auto value = term.as_int64();
  number = value.value_or(-1);
  return number >= 0 && number <= kMaxNumber;
}

constexpr std::size_t kNoLimit = SIZE_MAX;  // but that of a frame

static bool read(const Term& term, Term& out) {
  out = term;
  return true;
}

static bool read(const Term& life, const Term& number, Dot& dot) {
  return read(life, dot.life) && read(number, dot.number) && dot.life > 0 && dot.number > 0;
}

static bool read(const Term& term, Dot& dot) {
  return term.is_tuple(2) && read(term[0], term[1], dot);
}

static bool read(const Term& term, Version& version) {
  return term.is_tuple(3) && read(term[0], term[1], version.dot) && read(term[2], version.value);
}

template <class Item>
static bool read_list(const Term& term, std::vector<Item>& items, std::size_t most) {
  if (!term.is_proper_list() || term.size() > most) return false;
  items.resize(term.size());
  for (std::size_t i = 0; i < items.size(); ++i)
    if (!read(term[i], items[i])) return false;
  return true;
}

static bool read(const Term& term, Entry& entry) {
  return term.is_tuple(2) && read(term[0], entry.first) && read(term[1], entry.second);
}

static bool read(const Term& term, Change& change) {
  std::vector<Term> value;
  if (!term.is_tuple(5) || !read(term[0], term[1], change.dot) || !read(term[2], change.key) ||
      !read_list(term[3], change.kills, kMaxVersions) || !read_list(term[4], value, 1))
    return false;
  if (!value.empty()) change.value = value[0];
  return true;
}

static bool read(const Term& term, Clock& clock) {
  if (!term.is_map() || term.size() > kMaxLives) return false;
  for (const auto& [life, value] : term.pairs()) {
    const auto number = value.as_int64();
    Dot dot;
    if (!number || *number < -kMaxNumber) return false;
    if (!read(life, integer(*number < 0 ? -*number : *number), dot)) return false;
    clock[dot.life] = {dot.number, *number < 0};
  }
  return true;
}

bool read(const Term& term, Rounds& rounds) {
  return term.is_tuple(3) && read(term[0], rounds.cluster) && read(term[1], rounds.marked) &&
         read(term[2], rounds.forgotten) && rounds.forgotten <= rounds.marked && rounds.cluster > 0;
}

static bool read(const Term& term, Standing& standing) {
  return term.is_tuple(3) && read(term[0], standing.life) && read(term[1], standing.rounds) &&
         read(term[2], standing.clock);
}

// ---- messages: the elements after the tag ------------------------------------------------------

using Elements = std::span<const Term>;

static bool read(Elements from, Digest& to) {
  return read(from[0], to.life) && read(from[1], to.hash);
}
static bool read(Elements from, SayClock& to) { return read(from[0], to.standing); }
static bool read(Elements from, Changes& to) { return read_list(from[0], to.changes, kNoLimit); }
static bool read(Elements from, Got& to) {
  return read(from[0], to.life) && read(from[1], to.number) && read(from[2], to.saved);
}
static bool read(Elements from, Want& to) {
  return read(from[0], to.fill) && read(from[1], to.standing);
}
static bool read(Elements from, Missed& to) {
  return read(from[0], to.fill) && read_list(from[1], to.changes, kNoLimit);
}
static bool read(Elements from, Part& to) {
  if (!read(from[0], to.fill) || !read_list(from[1], to.entries, kNoLimit)) return false;
  return from.size() == 2 || read(from[2], to.standing.emplace());
}
static bool read(Elements from, More& to) { return read(from[0], to.fill); }
static bool read(Elements from, Ask& to) {
  return read(from[0], to.cluster) && read(from[1], to.round) &&
         read_list(from[2], to.members, kMaxMembers) && read_list(from[3], to.lives, kMaxLives) &&
         read(from[4], to.clock) && to.cluster > 0;
}
static bool read(Elements from, Yes& to) { return read(from[0], to.round); }

template <class Body>
static std::optional<Message> read_as(Elements elements) {
  Body body{};
  if (!read(elements, body)) return std::nullopt;
  return Message(std::move(body));
}

struct Form {
  std::string_view tag;
  std::size_t arity;
  std::string_view text;
  std::optional<Message> (*read)(Elements);
};
constexpr Form kForms[] = {
    {"digest", 3, "{digest, Life, Hash}", read_as<Digest>},
    {"clock", 2, "{clock, Standing}", read_as<SayClock>},
    {"changes", 2, "{changes, [Change]}", read_as<Changes>},
    {"got", 4, "{got, Life, N, Saved}", read_as<Got>},
    {"want", 3, "{want, Fill, Standing}", read_as<Want>},
    {"missed", 3, "{missed, Fill, [Change]}", read_as<Missed>},
    {"part", 3, "{part, Fill, [Entry]}", read_as<Part>},
    {"last", 4, "{last, Fill, [Entry], Standing}", read_as<Part>},
    {"more", 2, "{more, Fill}", read_as<More>},
    {"ask", 6, "{ask, Cluster, Round, [Member], [Life], Clock}", read_as<Ask>},
    {"yes", 2, "{yes, Round}", read_as<Yes>},
};

bool read(const Term& term, Versions& versions) { return read_list(term, versions, kMaxVersions); }

Result<Message> read_message(const Term& term) {
  std::string_view expected = "a message of the replicated map";
  for (const Form& form : kForms) {
    if (!term.is_tuple() || term.size() == 0 || !term[0].is_atom(form.tag)) continue;
    expected = form.text;
    if (term.size() != form.arity) continue;
    if (auto message = form.read(term.elements().subspan(1))) return std::move(*message);
  }
  return Error{"expected " + std::string(expected) + ", got " + to_text(term, 120)};
}

// ---- writing -----------------------------------------------------------------------------------

static Term to_term(const Dot& dot) { return tuple(integer(dot.life), integer(dot.number)); }
static Term to_term(std::int64_t number) { return integer(number); }
static Term to_term(const Term& term) { return term; }
static Term to_term(const Entry& entry) { return tuple(entry.first, to_term(entry.second)); }
static Term to_term(const Version& version) {
  return tuple(integer(version.dot.life), integer(version.dot.number), version.value);
}

template <class Item>
static Term list_of(const std::vector<Item>& items) {
  std::vector<Term> terms;
  terms.reserve(items.size());
  for (const Item& item : items) terms.push_back(to_term(item));
  return Term::list(std::move(terms));
}

static Term to_term(const Clock& clock) {
  std::vector<Term::Pair> pairs;
  pairs.reserve(clock.size());
  for (const auto& [life, known] : clock)
    pairs.emplace_back(integer(life), integer(known.over ? -known.number : known.number));
  return Term::map(std::move(pairs));
}

static Term to_term(const Standing& standing) {
  return tuple(integer(standing.life), to_term(standing.rounds), to_term(standing.clock));
}

struct Writer {
  Term operator()(const Digest& m) const {
    return tuple(atom("digest"), integer(m.life), integer(m.hash));
  }
  Term operator()(const SayClock& m) const { return tuple(atom("clock"), to_term(m.standing)); }
  Term operator()(const Changes& m) const { return tuple(atom("changes"), list_of(m.changes)); }
  Term operator()(const Got& m) const {
    return tuple(atom("got"), integer(m.life), integer(m.number), integer(m.saved));
  }
  Term operator()(const Want& m) const {
    return tuple(atom("want"), integer(m.fill), to_term(m.standing));
  }
  Term operator()(const Missed& m) const {
    return tuple(atom("missed"), integer(m.fill), list_of(m.changes));
  }
  Term operator()(const Part& m) const {
    if (!m.standing) return tuple(atom("part"), integer(m.fill), list_of(m.entries));
    return tuple(atom("last"), integer(m.fill), list_of(m.entries), to_term(*m.standing));
  }
  Term operator()(const More& m) const { return tuple(atom("more"), integer(m.fill)); }
  Term operator()(const Ask& m) const {
    return tuple(atom("ask"), integer(m.cluster), integer(m.round), list_of(m.members),
                 list_of(m.lives), to_term(m.clock));
  }
  Term operator()(const Yes& m) const { return tuple(atom("yes"), integer(m.round)); }
};

Term to_term(const Message& message) { return std::visit(Writer{}, message); }

Term to_term(const Rounds& rounds) {
  return tuple(integer(rounds.cluster), integer(rounds.marked), integer(rounds.forgotten));
}

Term to_term(const Change& change) {
  return tuple(integer(change.dot.life), integer(change.dot.number), change.key,
               list_of(change.kills), change.value ? list({*change.value}) : Term());
}

Term to_term(const Versions& versions) { return list_of(versions); }

}  // namespace supervisorring::replica
