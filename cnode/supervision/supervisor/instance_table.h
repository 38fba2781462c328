// InstanceTable: the instances of one local supervisor that start, move or stop.
//
// The Supervisor decides what is to run. This table says how far each instance has got, and a child
// that just runs has no entry. An instance goes through those phases that apply to it, in their
// order, except that one that is paused may serve again.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "cluster/crdt/broken_invariant.h"
#include "otp/supervisor/supervisor.h"
#include "otp/util/shared_function.h"
#include "placement/handoff/protocol.h"
#include "storage/interface/store.h"
#include "worker/child/native_process.h"

namespace supervisorring {

// What only the new instance of a handoff has. It is outside the Supervisor until it is adopted.
struct Candidacy {
  handoff::Ticket ticket;
  SharedSpec spec;
  Term holder;  // as in the offer
  bool is_from_beam = false;
  bool awaits_state = false;  // a C++ one that is held until its commit
  // It runs when the start has ended, and gets the reason of a failure.
  SharedFunction<void(ProcessContext&, const std::optional<Term>& failure)> on_start;
  bool has_suspended_setup = false;
  bool found_no_state = false;  // in the store

  // These are set by the commit.
  std::uint64_t place = 0;  // in the Supervisor's table
  Term lineage = {}, claim = {};
  Instant history_since = {};
  std::vector<ProcessWork> when_adopted = {};
};

class InstanceTable {
 public:
  enum class Phase : std::uint8_t {
    unadmitted,            // It waits for the store, an edit of messages, or the worker process.
    awaiting_predecessor,  // The child's last instance still runs code, or has the name.
    awaiting_proxy,        // The BEAM starts the process that is to stand for it.
    in_init,
    loading,      // Its init has returned, and it is held until it has its saved state.
    offered,      // A candidate has started.
    adopting,     // Its handoff has committed.
    serving,      // It is being handed off, and at most the BEAM's gate holds its requests.
    paused,       // A C++ instance holds its messages.
    halted,       // It does so although its code has terminated.
    terminating,  // A BEAM process is stopped first, and not killed on purpose.
    stopping,     // The Supervisor stops a C++ instance.
    retired,      // A C++ instance passes its last answers on.
  };

  class Entry {
   public:
    StartToken token() const { return token_; }
    const Term& id() const { return id_; }
    const Term& pid() const { return pid_; }  // [] until it is known
    Phase phase() const { return phase_; }
    Role role() const { return candidacy_ ? Role::candidate : Role::holder; }
    Candidacy* candidacy() const { return candidacy_.get(); }

    bool is_native = false;                         // It is known once the start is admitted.
    bool restores = false;                          // A C++ holder is to load its saved state.
    std::unique_ptr<NativeStart> unstarted;         // of a C++ instance, until its init begins
    std::optional<handoff::Number> transferred_by;  // the handoff that reads its state

   private:
    friend InstanceTable;
    StartToken token_ = 0;
    Term id_, pid_;
    Phase phase_ = Phase::unadmitted;
    std::unique_ptr<Candidacy> candidacy_;
  };

  // The token has to be new, and a child has at most one candidate.
  Entry& add_start(StartToken, const Term& id, std::unique_ptr<Candidacy> = nullptr);
  // Takes an instance that has started to that phase, unless it is further.
  Entry& advance(Supervisor&, const Term& id, const Term& pid, Phase);
  void advance(Entry&, Phase);
  void set_pid(Entry&, const Term& pid);
  // Returns false unless the instance was paused.
  bool unpause(const Term& pid);
  // Its handoff is over. It keeps its entry only if it is ending.
  void release(const Term& pid);
  void erase(const Entry*);

  // These return null if there is no such entry.
  Entry* find(StartToken);
  Entry* find(StartToken, Phase);
  Entry* find(const Term& pid) { return look_up(by_pid_, pid); }
  Entry* candidate(const Term& id) { return look_up(candidates_, id); }
  Entry* halted(const Term& id) { return look_up(halted_, id); }

  bool has_any(Phase) const;
  BrokenInvariant check_invariants(const Supervisor&) const;

 private:
  using Index = std::unordered_map<Term, StartToken>;
  Entry* look_up(const Index&, const Term& key);

  std::unordered_map<StartToken, Entry> entries_;
  Index by_pid_, candidates_, halted_;
};

}  // namespace supervisorring
