// CounterState: the state of a simulated counter, which is the same for C++ and on a BEAM.
//
// A counter with a journal keeps the number of each {increment, Number} that it has applied, and
// merges two states by their union. Its count is the length of that journal.
//
// In a bank, each increment also pays another counter by a saved message, sets a timer of its own,
// and replaces the timer `latest`. What arrives is added to the journal.
//
// An account of a bank with rows also puts each entry into a row. Once after each activation it
// reads the last row, and adds an entry that the checker reports if that is not the last entry.
//
// A large counter also saves a padding that follows from its count, so that its saves are splices.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "otp/util/shared_function.h"
#include "supervisorring/term.h"
#include "worker/server/server_record.h"

namespace supervisorring::sim {

// The members on which each numbered increment has run, once for each time.
using Executions = std::map<std::int64_t, std::vector<std::string>>;

// `without_receipts`: servers on a BEAM do not deduplicate, which the checker has to notice.
enum class Bank : std::uint8_t { none, sound, without_receipts };

// Half of the servers that are called begin with an imported state.
inline constexpr int kCalledServers = 16;
inline std::string payee_of(std::int64_t number) {
  return (number % 2 == 0 ? "s" : "c") + std::to_string(number % kCalledServers);
}

// Such a server stands beside the bank, and has neither messages nor timers.
inline bool is_plain_server(std::string_view id) { return id.starts_with('p'); }
// A plain server whose id begins with this has a padding of 400 KB.
inline constexpr const char* kHeavyServer = "p_heavy";

// The server that vouchers pay (Scenario::spend_voucher).
inline constexpr const char* kTill = "till";

// What the counters of one member share with the simulator.
struct CounterHome {
  std::string member;
  bool saves = false;  // an increment is answered after a checkpoint
  bool journals = false;
  bool starts_fail = false;
  Bank bank = Bank::none;
  std::shared_ptr<std::multiset<std::string>> copies;
  std::shared_ptr<Executions> executions;
  SharedFunction<void(const std::string& line)> trace;  // empty: none
  bool has_large_states = false;  // for a third of the ids. REQUIRES: `journals`
  bool has_rows = false;          // REQUIRES: `bank`
  bool has_conflict = true;
};

// The reason with which init fails while CounterHome::starts_fail is set.
inline constexpr const char* kStartRefused = "refuses_to_start";

// Returns what a server on demand saves, in the format of docs/internals/formats.md.
inline Term server_record(const Term& state) { return ServerRecord(integer(1), state, {}).term(); }

inline constexpr const char* kJournalRows = "journal";
struct JournalRow {
  std::int64_t position;  // from 1
  Term entry;

  bool operator==(const JournalRow&) const = default;
};
// Returns the rows of the entries behind the first `skipped`. An imported entry has none.
std::vector<JournalRow> rows_of_journal(std::span<const Term> journal, std::size_t skipped = 0);

class CounterState {
 public:
  CounterState(std::shared_ptr<const CounterHome> home, Term id)
      : home_(std::move(home)), id_(std::move(id)) {}

  static bool is_increment(const Term& request);
  // Tells whether it is one of the requests by which migrate and conflict carry a state.
  static bool is_transfer(const Term& request);

  // Carries out an increment, `get_state`, {set, State} or {merge, State}, and returns the reply.
  // Any other request gets the count.
  Term handle(const Term& request);
  // Returns the {tell, Supervisor, Id, Message} and {schedule, Name, Message, Ms, EveryMs} that the
  // request leads to. Each of those is also a request.
  std::vector<Term> posts_for(const Term& request) const;
  // Takes a saved message. Returns false for {not_first} if the journal is empty.
  bool receive(const Term& message);
  // REQUIRES: the last request was an increment.
  void undo_increment();

  bool has_rows() const { return home_->has_rows && !is_plain_server(id_.atom_name()); }
  // Returns the rows that the journal has gained since the last call, or since it was loaded.
  std::vector<JournalRow> take_new_rows();
  // Takes what a read of the last row has found. REQUIRES: it began before the first new row.
  void check_last_row(const std::vector<JournalRow>& found);

  Term save() const;
  void load(const Term& state);
  void merge(const Term& state);

 private:
  Term contents() const;
  void trace(const char* what) const;

  std::shared_ptr<const CounterHome> home_;
  Term id_;
  std::int64_t count_ = 0;
  std::vector<Term> journal_;
  std::size_t loaded_ = 0, in_rows_ = 0;  // how many of its entries
};

}  // namespace supervisorring::sim
