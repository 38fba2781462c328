// The operations of the store in PostgreSQL. One function builds the statements of an operation,
// and the next reads their results. The caller executes them in one transaction, with the member's
// id as the first parameter of each. Every operation may be repeated.
//
// The name of a key has to fit into an index entry, so its owner passes a digest. The `label` is
// what that digest stands for, and comes back with listings.
#pragma once

#include <chrono>
#include <span>

#include "storage/interface/types.h"
#include "storage/postgres/sql.h"

namespace supervisorring::postgres {

using Replies = std::span<const sql::Rows>;  // one for each statement of the operation

// ---- reading ---------------------------------------------------------------------------------

// A candidate is about to become the holder, and needs no claim.
enum class Asker : bool { holder, candidate };
enum class Status : std::uint8_t { ok, superseded, damaged };

// It has no contents unless the status is `ok`.
struct Record {
  Status status = Status::ok;
  std::optional<store::Value> state;
  std::vector<store::SideRow> side_rows;  // sorted by name
  bool has_splices = false;               // Their rows are left out, and the state is whole.
};
sql::Transaction read(const store::Key&, Asker, store::WithLazyRows = store::WithLazyRows::no);
// Its record has only those side rows, and no state.
sql::Transaction read_rows(const store::Key&, Asker, const store::RowQuery&);
Record read_result(const store::Key&, Replies);

struct PageLimits {
  std::int64_t rows, bytes;  // The last row may exceed the bytes.
};
struct Scanned {
  store::Key key;
  std::string label;
  std::optional<store::Value> state;  // nullopt: it or a side row is damaged
  std::vector<store::SideRow> side_rows = {};
  bool is_large = false;  // Its side rows are left out, and it is the last of its page.
};
// Pages through the states in the order of their keys. An empty page is the last. A state is large
// if its side rows reach `of_state`, and a limit of no rows leaves all of them out.
sql::Transaction scan(const store::Key& after, PageLimits,
                      PageLimits of_state = {INT64_MAX, INT64_MAX});
std::vector<Scanned> scan_result(Replies);
// Pages through the side rows of a large state, without its splices.
sql::Transaction scan_rows(const store::Key&, const std::string& from, PageLimits);
// Returns nullopt if one is damaged.
std::optional<store::RowsPage> scan_rows_result(const store::Key&, Replies);

struct Due {
  store::DueRow row;
  std::string label;
};
// Pages through the side rows that are due at `until` or before.
sql::Transaction due(store::DueTime until, const store::DueRow& after, std::int64_t rows);
std::vector<Due> due_result(Replies);

// ---- claims ----------------------------------------------------------------------------------

// When a claim may be taken from a holder that seems dead.
struct Takeover {
  bool is_allowed = false;
  std::chrono::milliseconds after_server_start{};
};
enum class NeedsSpec : bool { no, yes };

struct Description {
  std::string spec;  // empty: there is none
  bool has_state = false;
  Epoch highest = Epoch::none;
};
sql::Statement describe(const std::string& name);
Description describe_result(const sql::Rows&);

struct Claimed {
  std::optional<std::int64_t> claim;  // nullopt: it was refused
  std::string previous_holder;        // its node, if that is known
  Description description;
  Record record;
};
// Claims all records of the key's name, and reads the one of that key.
sql::Transaction claim(const store::Key&, std::string label, Takeover, NeedsSpec);
Claimed claim_result(const store::Key&, Replies);

struct Released {
  std::string name;
  bool is_dropped_if_empty = false;  // This voids a claim that has been handed on.
};
// It shares its statement with others, as batched_commit() does.
sql::Statement batched_release(const Released&);

struct NextEpoch {
  Status status = Status::ok;
  Epoch epoch = Epoch::none;
};
sql::Transaction next_epoch(const std::string& name, Asker);
NextEpoch next_epoch_result(Replies);

// ---- writing ---------------------------------------------------------------------------------

enum class ErasesSplices : bool { no, yes };
enum class ErasesLazyRows : bool { no, yes };
// Writes all of it if this member has the claim and a splice finds its predecessor, and otherwise
// nothing.
sql::Transaction commit(const store::Key&, const store::Value&, const store::SideRowEdits&,
                        ErasesSplices = ErasesSplices::no, ErasesLazyRows = ErasesLazyRows::no);
// A commit without edits, which shares its statement with others. The caller gathers each
// parameter into an array, and the statement returns the positions that it has written.
sql::Statement batched_commit(const store::Key&, const store::Value&);
inline bool is_committed(Replies replies) { return !replies[0].empty(); }

// It changes whenever the child gets another holder. The default matches no child.
struct ClaimId {
  std::int64_t claim = -1, hop = 0;
};
sql::Transaction current_claim(const std::string& name);
ClaimId current_claim_result(Replies);
// It fences a transaction that does not go through the member's own connection.
sql::Statement keep_claim(const std::string& name, ClaimId);

// Deletes all that is stored under the name, unless another member holds it or has held it since.
sql::Transaction remove(const std::string& name, Takeover, ClaimId since = {});
inline bool is_removed(Replies replies) { return replies[0].empty(); }

// These write a record of a backup. Overwriting drops a damaged epoch and the state's side rows,
// and fences the holder. A spec is never replaced.
enum class Overwrite : bool { no, yes };
sql::Transaction import_state(const store::Key&, std::string label, const store::Value&, Overwrite,
                              std::span<const store::SideRow> = {});
// It adds nothing unless import_state() has written in the same transaction.
sql::Statement import_more_rows(const store::Key&, std::span<const store::SideRow>);
sql::Transaction erase_state(const store::Key&, std::string label);
sql::Transaction import_spec(const std::string& name, std::string label, std::string spec,
                             Overwrite);
inline bool is_imported(Replies replies) { return !replies.back().empty(); }

// Imports states without side rows at a fraction of the cost, and skips those that exist.
struct NewState {
  store::Key key;
  std::string label;
  store::Value value;
};
// The last statement returns each key that it has written, and whether its child has had a holder.
sql::Transaction import_new_states(std::span<const NewState>);

}  // namespace supervisorring::postgres
