// LwwSet: a last-writer-wins element set, the CRDT that nano_ring's node_set and up_set are.
//
// put() and remove() here, merge() what others know. An element is a member when it was added and
// no newer remove of it is known, as in Elixir's LWWElemSet. A new timestamp is always newer than
// what is known of that element, so a clock that went backwards loses no change. Only the newest
// add and the newest remove of each element are kept. LwwStruct is the set as nodes send it.
//
// A timestamp that no clock shows would outlast every later change, so it is not taken: an element
// of which nothing else is known counts as removed. Members that run the Elixir library have taken
// it and cannot forget it. So from then on the element is *healed*, in every set that is merged
// with this one: its timestamps are written with a fourth part. That library compares them as
// terms, and a tuple of four comes after every tuple of three.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "otp/term/term_table.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// Elements that were ever used in one set. A ring has at most about a thousand members.
inline constexpr std::size_t kMaxLwwNames = 10'000;
// Entries of one received set. Legacy members never drop old ones.
inline constexpr std::size_t kMaxLwwEntries = 200'000;
// The year 287,000: in microseconds it fits in 63 bits.
inline constexpr std::int64_t kMaxMegaSeconds = 9'000'000;
// No two clocks differ by more, however wrong: one without a battery starts in 1970, and the last
// second of one with 32 bits is in 2106.
inline constexpr std::chrono::seconds kMostClocksDiffer{std::int64_t{1} << 32};

// erlang:timestamp(): {MegaSecs, Secs, MicroSecs}, in the order of such tuples.
struct Timestamp {
  std::int64_t mega = 0;
  std::int64_t seconds = 0;
  std::int64_t micro = 0;

  auto operator<=>(const Timestamp&) const = default;

  static Timestamp of_wall(std::chrono::microseconds since_1970);
  // {MegaSecs, Secs, MicroSecs}, of a healed element {MegaSecs, Secs, MicroSecs, healed}.
  Term to_term(bool healed = false) const;
  static std::optional<Timestamp> from_term(const Term& term);
  // The next one. At kMaxMegaSeconds it stays where it is.
  Timestamp next() const;
};

// A Timestamp or none, in eight bytes. none comes before all others.
//
// A timestamp with too many seconds or microseconds, which no clock makes, counts as the last
// microsecond of its million seconds, or of its second.
class Stamp {
 public:
  constexpr Stamp() = default;
  constexpr Stamp(const Timestamp& at)
      : micros_((at.mega * kMillion + (at.seconds < kMillion ? at.seconds : kMillion - 1)) *
                    kMillion +
                (at.seconds < kMillion && at.micro < kMillion ? at.micro : kMillion - 1)) {}

  explicit constexpr operator bool() const { return micros_ >= 0; }
  constexpr Timestamp operator*() const {
    return {micros_ / (kMillion * kMillion), micros_ / kMillion % kMillion, micros_ % kMillion};
  }
  constexpr auto operator<=>(const Stamp&) const = default;

 private:
  static constexpr std::int64_t kMillion = 1'000'000;
  std::int64_t micros_ = -1;
};

// The last one that any clock can show while this one shows `wall`.
inline Stamp latest_at(std::chrono::microseconds wall) {
  return Timestamp::of_wall(wall + kMostClocksDiffer);
}
inline constexpr Stamp kLatest = Timestamp{kMaxMegaSeconds, 999'999, 999'999};

// How a node writes a MapSet, which depends on its versions of Elixir and OTP. Elixir 1.14 fails on
// a set without `version`, so each node is sent the form that it sends.
struct MapSetForm {
  bool has_version = true;       // `version => 2`
  bool value_is_true = false;    // what stands beside each element; else []
  bool struct_key_last = false;  // `map` stands before `__struct__`, as OTP >= 26 writes it

  auto operator<=>(const MapSetForm&) const = default;
};

struct LwwEntry {
  Term element;
  Term at;  // any term; a timestamp, if its writer was sane
};

// %LWWElemSet{} as it was received, with every entry. to_term() gives the same bytes again.
struct LwwStruct {
  std::vector<LwwEntry> adds;
  std::vector<LwwEntry> removes;
  MapSetForm form;

  static Result<LwwStruct> from_term(const Term& term);
  Term to_term() const;
};

class LwwSet {
 public:
  struct Stamps {
    Stamp added, removed;
    bool healed = false;
    bool is_member() const { return added && removed <= added; }
    bool operator==(const Stamps&) const = default;
  };
  struct KeyOrder {
    bool operator()(const Term& a, const Term& b) const { return compare_exact(a, b) < 0; }
  };

  LwwSet() = default;
  // Timestamps after `latest` are not taken.
  explicit LwwSet(const LwwStruct& received, Stamp latest = kLatest);

  // Adds or removes with the time of day, or with a later timestamp if a newer one is known for
  // `element`. `after`: later than this too.
  void put(const Term& element, std::chrono::microseconds wall, Stamp after = {});
  void remove(const Term& element, std::chrono::microseconds wall);
  // As if the element had never been used. A merge with a set that knows it brings it back.
  void forget(const Term& element);
  // Takes the newest of both. True when anything became newer.
  bool merge(const LwwSet& other);
  // Forgets the element, and gives what was known of it as a set of its own.
  LwwSet extract(const Term& element);
  // What is known of these elements, as a set of its own.
  LwwSet only(const std::vector<Term>& elements) const;
  // The elements that are healed here and not in `other`.
  std::vector<Term> healed_but_in(const LwwSet& other) const;
  // The elements that would come or go in `other` if it were merged with this set.
  LwwSet lacking_in(const LwwSet& other) const;

  bool is_member(const Term& element) const;
  Stamp newest() const;  // of all elements
  // In descending order of terms, as LWWElemSet.to_list/1 gives.
  std::vector<Term> members() const;
  std::vector<Term> ascending() const;                 // the members
  std::size_t names() const { return known_.size(); }  // elements ever used
  // {Element, Stamps} of each, in an order that means nothing.
  const std::vector<TermTable<Stamps>::Item>& entries() const { return known_.items(); }
  // Null: never used.
  const Stamps* find(const Term& element) const { return known_.find(element); }
  bool contains(const Term& element) const { return find(element) != nullptr; }
  // Another number after each change of this object.
  std::uint64_t version() const { return version_; }
  // Another number when an element has come or gone, but not for a newer timestamp alone.
  std::uint64_t membership_version() const { return membership_version_; }

  // %LWWElemSet{} in the given form.
  Term to_term(const MapSetForm& form) const;
  // [{Element, Added | none, Removed | none}] in the order of the elements, and back.
  Term to_entries() const;
  static Result<LwwSet> from_entries(const Term& entries, Stamp latest = kLatest);
  // Appends a text that is the same for equal sets only.
  void append_text(Bytes& text) const;

  // What is known is the same.
  bool operator==(const LwwSet& other) const;

 private:
  const std::vector<std::uint32_t>& order() const;
  void take(const Term& element, Stamp Stamps::*kind, const Term& at, Stamp latest);

  TermTable<Stamps> known_;
  // The first order_.size() places in entries(), sorted by element. Made when somebody needs it.
  mutable std::vector<std::uint32_t> order_;
  std::uint64_t version_ = 0, membership_version_ = 0;
};

}  // namespace supervisorring
