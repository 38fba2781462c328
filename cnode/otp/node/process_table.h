// ProcessTable: the living processes of this node, their pids and their registered names.
//
// An entry holds what the node knows of one process. The table finds, adds and removes entries; the
// rules by which links and monitors change are in signals.h.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "otp/node/identity.h"
#include "otp/node/process.h"
#include "otp/util/slab.h"
#include "otp/util/small_table.h"

namespace supervisorring {

// A link of a local process, kept under the other pid.
struct LinkState {
  std::uint64_t order;          // of creation: links are told in this order
  std::uint64_t unlink_id = 0;  // not 0: unlinked, and the other node has not acknowledged it
  bool active() const { return unlink_id == 0; }
};

enum class WatchKind : std::uint8_t { monitor, call, erpc };

// A monitor or call of a local process, kept under the key of its reference.
struct Watch {
  WatchKind kind = WatchKind::monitor;
  std::uint64_t order = 0;
  Term target;           // a pid or {Name, Node}; erpc: the node, then the pid that does the work
  bool outside = false;  // beside a BEAM: the BEAM holds the monitor
  bool spawn_failed = false;  // erpc: the 'DOWN' on its way answers the SPAWN_REQUEST
  CallContinuation then;      // call, erpc
};

// A monitor held on a local process, kept under the watcher's reference.
struct Watcher {
  std::uint64_t order;
  Term pid;  // who is told
  Term as;   // what the watcher called the process: its pid or its name
};

struct ProcessEntry {
  PidNumber number = 0;
  std::uint32_t place = 0;  // in the table
  Term pid;
  Term name;  // [] for none
  std::unique_ptr<Process> process;
  bool trap_exit = false;
  bool monitors_nodes = false;
  bool of_the_node = false;  // SpawnOptions
  // beside a BEAM: `pid` is that of a BEAM process that stands for this one
  enum class Bound : std::uint8_t { no, relay, proxy } bound = Bound::no;
  bool ending = false;  // ended() is running or has run
  SmallTable<Term, LinkState> links;
  SmallTable<RefKey, Watch> watching;
  SmallTable<Term, Watcher> watchers;
};

std::vector<Term> in_term_order(std::vector<Term> terms);

class ProcessTable {
 public:
  explicit ProcessTable(Identity& identity) : identity_(identity) {}
  ~ProcessTable();

  // nullptr: the name is taken, or there are kMaxProcesses. The entry stays where it is until
  // remove(). Its pid is `proxy` if that is a pid, else the name's stand-in, else a new one.
  ProcessEntry* add(std::unique_ptr<Process> process, const Term& name, const Term& proxy = Term());
  void remove(ProcessEntry& entry);

  // nullptr: no such process.
  ProcessEntry* find(PidNumber number) {
    const auto place =
        numbers_.find(number, [&](std::uint32_t one) { return entries_[one].number == number; });
    return place == HashIndex::kNone ? nullptr : &entries_[place];
  }
  // nullopt: not a pid of this program. The process need not live.
  std::optional<PidNumber> number_of(const Term& pid) const {
    const auto number = identity_.number_of(pid);
    if (number || bound_.empty()) return number;
    const auto found = bound_.find(pid);
    return found == bound_.end() ? std::nullopt : std::optional(found->second);
  }
  ProcessEntry* find_pid(const Term& pid) {
    const auto number = number_of(pid);
    return number ? find(*number) : nullptr;
  }
  ProcessEntry* find_name(const Term& name) {
    const auto found = names_.find(name);
    return found == names_.end() ? nullptr : found->second;
  }
  ProcessEntry* find_target(const Term& pid_or_name) {
    return pid_or_name.is_atom() ? find_name(pid_or_name) : find_pid(pid_or_name);
  }

  // False when register/2 would fail: the name is taken or `undefined`, or the process has one.
  bool register_name(ProcessEntry& entry, const Term& name);
  void unregister_name(ProcessEntry& entry);

  // Processes that are registered as `name` from here on have this pid, of the BEAM.
  void stand_in(const Term& name, const Term& pid) { stand_ins_.insert_or_assign(name, pid); }

  std::size_t size() const { return entries_.size(); }
  std::vector<ProcessEntry*> in_order();  // by number: the same in every run
  std::vector<Term> names() const;        // in the order of terms

 private:
  Identity& identity_;
  PidNumber next_ = 1;
  Slab<ProcessEntry> entries_;
  HashIndex numbers_;  // of entries_
  std::unordered_map<Term, ProcessEntry*> names_;
  std::unordered_map<Term, Term> stand_ins_;
  std::unordered_map<Term, PidNumber> bound_;  // by the pid of a BEAM process
};

}  // namespace supervisorring
