// RequestTable: the requests that a server on demand has served, so that a repeat gets the same
// reply. erl/server/supervisorring_requests.erl is the same table on a BEAM.
//
// Most entries are forgotten a moment after their reply, so new ones are inline, which is in the
// state's record. Once they add up they move to side rows, and cost later writes nothing.
//
// Invariants:
//   - An entry is either inline or in one side row.
//   - A request whose entry has been pruned expires at or before the horizon, so it is refused.
//     Only a horizon that is over a minute ahead is taken for the work of a wrong clock.
//
// The ring's time can step (supervision/timers/member_clocks.h). For ten minutes after a step
// ahead, the server prunes by the earlier time, so a step that is undone by then makes it forget
// nothing. A horizon that is over a minute ahead is lowered to the present. A call could therefore
// count twice only if the ring's time was ahead for over ten minutes, or across a restart of all
// members, and its caller reached no server meanwhile.
#pragma once

#include <cstdint>
#include <map>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/member/server_write.h"
#include "supervisorring/term.h"
#include "worker/server/server_record.h"

namespace supervisorring {

enum class Admission : std::uint8_t { fresh, retry, refusal };

class RequestTable {
 public:
  RequestTable() = default;
  // Throws BadTerm unless the rows of replies are like those of side_rows().
  RequestTable(const SavedRequests&, std::span<const store::SideRow>);

  // Unless the request is fresh it must not run, and gets that result.
  std::pair<Admission, Term> check(const Term& key, WallMs expires, WallMs now);
  // Entries stay so much longer. See RingTime::doubt().
  void set_doubt(Duration doubt) { doubt_ = doubt; }
  void add(const Term& key, WallMs until, const Term& result);
  // Keeps the result of a request that has failed without a trace in the state. It is not saved.
  // A repeat comes when the instance that forwarded the request in a handoff has stopped waiting.
  void add_failure(const Term& key, const Term& result);
  void forget(const Term& key);
  bool has(const Term& key) const;
  const Term* find(const Term& key) const;  // its result, or null
  WallMs last_expiry() const;               // when all entries will have expired

  // The record of a server that has deleted itself is marked by an inline entry.
  bool is_deleted() const { return is_deleted_; }
  void set_deleted(bool is_deleted) { is_deleted_ = is_deleted; }
  // Another one has the size of the application's rows, unless that is 0.
  std::size_t own_row_bytes() const { return own_row_bytes_; }
  void set_own_row_bytes(std::size_t bytes) { own_row_bytes_ = static_cast<std::uint32_t>(bytes); }
  // A third one has these, while the state leaves room for them.
  void set_defaults(Term structs) { defaults_ = std::move(structs); }

  // Returns the encoded horizon and inline entries, and the edits that have to commit with them.
  // `room` is what the state leaves of the record.
  std::pair<Bytes, store::SideRowEdits> take_write(WallMs now, std::size_t room);
  // Puts `reply_lost` in place of the largest replies of those edits. Returns false if they have no
  // large one.
  bool drop_largest(store::SideRowEdits&);

  server::Fullness fullness() const;
  WallMs horizon_at(WallMs now) const;
  SavedRequests saved() const;  // with the inline entries
  std::vector<store::SideRow> side_rows() const;

 private:
  using Entry = RequestEntry;
  struct Row {
    Entry entry;
    std::uint64_t number;
    std::size_t bytes;
  };
  struct Failure {
    Term key, result;
  };

  void add_row(const Term& key, Row);
  bool is_full() const;
  void prune(WallMs now);

  bool is_deleted_ = false;
  std::uint32_t own_row_bytes_ = 0;
  Term defaults_;
  WallMs horizon_{};
  Duration doubt_{};
  std::unordered_map<Term, Entry> inline_;
  std::unordered_map<Term, Row> rows_;
  std::map<std::pair<WallMs, std::uint64_t>, Term> by_expiry_;  // the keys of `rows_`
  std::size_t row_bytes_ = 0;
  std::uint64_t next_row_ = 0;
  std::vector<std::string> erased_;  // names, for the next write
  std::vector<Failure> failures_;
};

}  // namespace supervisorring
