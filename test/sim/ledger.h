// Ledger: what users asked of the cluster in a life, and what they were answered.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring::sim {

struct CounterLedger {
  std::uint64_t asked = 0;  // increments that were sent, or were about to be
  std::uint64_t answered = 0;
  std::set<std::int64_t> counts;      // the answers to increments
  std::multiset<std::int64_t> twice;  // answers that two increments got
  std::int64_t epoch = 0;             // the highest that was answered
  bool epoch_went_back = false;
};

// One numbered increment.
struct Update {
  enum class Answer { none, acknowledged, not_written };
  std::string id;
  Instant asked;
  Answer answer = Answer::none;
  std::int64_t count = 0;  // with which it was acknowledged
  bool may_be_lost = false;
  // The members that are sure to have its checkpoint. nullopt: the one on which it ran.
  std::optional<std::set<std::string>> replicas = {};
  Instant answered{};
};

// A child that a user added. In calm lives the id of a deleted one is used again: after a partition
// the list cannot know which deletion was meant.
struct AddedChild {
  // asked: to add or to delete it, and there is no answer yet, or never will be.
  enum class State { asked, added, deleted };
  State state = State::asked;
  // Every member that knew the answer's change has lost its disk, or crashed before it was written.
  bool lost = false;
};

struct Ledger {
  std::map<std::string, CounterLedger> counters;  // by id
  std::map<std::int64_t, Update> updates;         // by number
  std::map<std::string, AddedChild> added;
  // The first entry of each journal that was imported, by id.
  std::map<std::string, Term> imported;
  std::set<std::int64_t> vouchers;  // those whose payment was acknowledged
  // The power cuts without sync, each with the number of members that were running.
  std::map<Instant, std::size_t> power_cuts;
};

}  // namespace supervisorring::sim
