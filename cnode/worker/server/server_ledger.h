// ServerLedger: what a server on demand owes its callers and the store. It has the open calls, the
// next write, and the replies that wait for a write. erl/server/supervisorring_ledger.erl is the
// same on a BEAM. The caller passes the time.
//
// A call is *queued*, unless the request table has its key, it has expired, or a limit is reached.
// A repeat of an open call gets the same result. A call is *answered* when its callback replies or
// fails, and otherwise *deferred*. The reply is *sent* once all steps up to its own are saved.
//
// A queued call is answered as `late` if its deadline leaves less time than two handlers and two
// writes take. Its caller retries if its own deadline has not passed.
//
// At most one write is open. It begins as soon as something is unsaved, and the steps that end
// meanwhile share the next one. Of a large record, it saves only what has changed (splicer.h).
//
// Invariants:
//   1. No reply leaves before the store has every step before it. An answered call waits for no
//      later callback.
//   2. A saved state has an entry for each call that it may reflect, until that call can no longer
//      be repeated. The entry of a deferred call is `reply_lost` until it is answered.
//   3. A failed callback changes neither the state nor the queue. The instance answers a repeat of
//      its last 16 unacknowledged failures from memory.
//   4. The entry of a call lasts as long as those of its inner calls, and theirs as long as the
//      call can be repeated (inner_replies.h). A call that fails after inner calls gets an entry
//      too.
//   5. A server is busy while it has a callback, a task, an open call, a write, a stream or an
//      awaited answer. Only one that says that it is idle is passivated or evicted
//      (supervision/servers/evictions.h).
//   6. The record of a server that has deleted itself is erased only when it has no entry left, and
//      no message or receipt.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/crdt/broken_invariant.h"
#include "cluster/member/store_result.h"
#include "worker/rows/unsaved_rows.h"
#include "worker/server/call_format.h"
#include "worker/server/inner_replies.h"
#include "worker/server/request_table.h"
#include "worker/server/server_reports.h"
#include "worker/server/splicer.h"

namespace supervisorring {

// A result is {ok, Reply}, {failed, Reason}, or `late` for a request that has not run because its
// caller was about to give up.
class ServerLedger {
 public:
  struct Reply {
    Term from;
    std::optional<Term> key;  // nullopt for a call without an id
    Term result;
    bool acks_later = false;  // Its caller may acknowledge it with its next request.
  };
  struct Write : ServerWrite {
    std::size_t size = 0;  // of the whole record
  };
  using Activation = server_report::Activation;
  enum class Deletion : std::uint8_t { none, pending, due };

  // Takes over the requests of a record.
  void load(RequestTable, bool has_message_rows);
  // Returns the record for a handoff. REQUIRES: is_settled().
  Term record(const Term& version, const Term& state,
              std::span<const store::SideRow> message_rows = {}) const;

  // ---- inputs ----------------------------------------------------------------------------------
  // Only a fresh call is to be run.
  Admission admit(const Term& from, const ServerCall&, WallMs now);
  // Call it before admit() while the member has no read lease. It causes a write, which shows that
  // this instance is still the holder, and for which the reply waits.
  void confirm();
  void set_doubt(Duration doubt) { requests_.set_doubt(doubt); }
  // Takes an acknowledgement, and passes it on for the inner calls.
  void forget(const Term& key);
  // Ignores the events that are only for the front.
  void apply(const ServerEvent&);
  void activated(Activation, const Snapshot&);
  // A callback has returned. `from` is [] unless it was for a call. It has a snapshot if it has
  // changed the state.
  void step(const Term& from, const std::optional<Snapshot>&, WallMs inner_calls_kept_until);
  // The message table has changed, with the last step or on its own. It causes a write in any case.
  void edit(const store::SideRowEdits&, bool has_rows);
  // The last step, which has a snapshot, has also changed the application's rows.
  void change_own_rows(const RowChanges&, std::size_t total_bytes);
  // Delivered messages have left the table. That causes no write, but goes with the next one.
  void erase_later(const store::SideRowEdits&, bool has_rows);
  // Causes that write, unless it has begun. The server calls this before it ends or moves, and
  // kErasuresWait after erase_later() with the erasure_batch() of that time.
  void save_erasures(std::int64_t batch);
  std::int64_t erasure_batch() const { return erasure_batch_; }
  // Until then, operators see the messages as pending, and a successor would offer them again.
  static constexpr Duration kErasuresWait = std::chrono::milliseconds(500);
  void answer(const Term& from, const Term& result);
  // Takes the store's answer. If it returns a reason, the server has to end.
  std::optional<Term> written(const StoreResult&, UnsavedRows::Made = UnsavedRows::Made::yes);
  // Closes the deferred calls that nobody waits for any more.
  void sweep(WallMs now);

  // ---- outputs ---------------------------------------------------------------------------------
  std::vector<InnerReplies::Ack> take_acks() { return inner_.take_acks(); }
  // Returns how many more functions of after_save() may run.
  std::uint64_t take_due_effects() { return std::exchange(effects_.due, 0); }
  // Returns null if there is nothing to send. The write is valid until written().
  const Write* take_write(WallMs now);
  std::vector<Reply> take_replies() { return std::exchange(released_, {}); }
  // Gives the read the changes that the store may lack.
  void show_unsaved(RowRead&) const;
  // Returns the message for a reply that has a key.
  Term served(const Reply&, const Term& self, WallMs now) const;

  // Tells whether a retry gets the saved failure of its idempotency key.
  bool has_failed_before(const ServerCall&) const;
  // Returns the open calls whose handlers have returned.
  std::vector<Term> deferred() const;
  bool has_deferred() const;
  // Tells whether a call of the application is queued or running.
  bool keeps_caller_waiting() const;
  bool is_open(const Term& from) const { return open_.contains(from); }
  std::size_t open_calls() const { return open_.size(); }
  bool is_settled() const { return unsaved_ != Unsaved::change && !writing_; }
  // The record of a server that has deleted itself stays for as long as it has replies. One
  // that has rows in its message table is passivated as usual, since the dispatcher comes back.
  Deletion deletion(WallMs now) const;
  bool is_deleted() const { return requests_.is_deleted(); }
  // It is marked as deleted only because it has written without having a state.
  bool is_blank() const { return is_blank_ && is_deleted(); }
  bool has_unsaved_rows() const { return unsaved_rows_ != nullptr; }
  server::Fullness fullness() const;
  WallMs last_expiry() const { return requests_.last_expiry(); }
  BrokenInvariant check_invariants() const;

 private:
  enum class Unsaved : std::uint8_t { nothing, activation, change };
  enum class Ack : std::uint8_t { at_once, later, never };
  struct Call {
    std::optional<Term> key;
    WallMs keep{};
    bool must_save = false;
    Term kind = {};          // of a request with an idempotency key
    Ack ack = Ack::at_once;  // when its caller acknowledges the reply
    bool is_of_dispatcher = false;
    bool has_inner_calls = false;
    std::vector<Term> retries = {};
    std::optional<std::uint64_t> since = {};  // `changes_` before its handler ran. nullopt: queued
  };
  struct Effects {
    std::uint64_t waiting = 0, writing = 0, due = 0;
  };
  using RowEdits = std::map<Bytes, std::optional<store::SideRow>>;  // by name. nullopt erases it

  static Ack ack_of(const ServerCall&);
  Admission open(const Term& from, Call, WallMs now);
  void note_inner_calls(const Term& from, WallMs kept_until);
  UnsavedRows& unsaved_rows();
  void move_edits_to(store::SideRowEdits&);
  bool amend_write(const StoreResult&);
  void add_effects(std::uint64_t count);
  void conclude(const Call&, const Term& result);
  void remember(const Call&, const Term& result);
  void release(Reply);

  RequestTable requests_;
  InnerReplies inner_;
  Effects effects_;
  Snapshot snapshot_;
  Splicer splicer_;
  std::unique_ptr<Write> sent_;  // the open write
  bool sends_again_ = false;
  std::uint64_t changes_ = 0;
  Unsaved unsaved_ = Unsaved::nothing;
  bool has_message_rows_ = false, is_stored_ = false, is_blank_ = false;
  RowEdits message_edits_;
  std::unique_ptr<UnsavedRows> unsaved_rows_;  // It is null while there are none.
  std::int64_t erasure_batch_ = 0;
  WallMs swept_at_{};
  std::unordered_map<Term, Call> open_;    // by From
  std::unordered_map<Term, Term> by_key_;  // their Froms
  std::vector<Reply> waiting_, released_;
  std::optional<std::vector<Reply>> writing_;  // the replies that wait for the open write
};

}  // namespace supervisorring
