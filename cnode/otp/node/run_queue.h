// RunQueue: the signals on their way to local processes, one queue for all of them.
//
// First in, first out. So signals between two processes arrive in order, no process is entered
// while it runs, and two runs with the same inputs are the same.
#pragma once

#include <deque>

#include "otp/node/identity.h"
#include "otp/node/process.h"

namespace supervisorring {

enum class SignalKind : std::uint8_t {
  start,      // Process::started
  message,    // body; from = another node that sent it to one of the node's own processes
  link_exit,  // the process `from`, linked, ended for `body`
  exit,       // exit(Pid, Reason): from, body
  work,       // take_work()
  down,       // the monitor `key` ended: from = the object of the 'DOWN', body = the reason
};

struct Signal {
  SignalKind kind;
  PidNumber to;
  RefKey key = 0;
  Term from = {};
  Term body = {};
};

class RunQueue {
 public:
  void push(Signal signal) { signals_.push_back(std::move(signal)); }
  void message(PidNumber to, Term body, Term from = {}) {
    signals_.emplace_back(SignalKind::message, to, RefKey{0}, std::move(from), std::move(body));
  }
  void work(PidNumber to, ProcessWork work) {
    works_.push_back(std::move(work));
    signals_.push_back({SignalKind::work, to});
  }
  // To be called once for each `work` that comes to the front.
  ProcessWork take_work() {
    ProcessWork first = std::move(works_.front());
    works_.pop_front();
    return first;
  }
  bool empty() const { return signals_.empty(); }
  std::size_t size() const { return signals_.size(); }
  // The first stays where it is while others are pushed.
  Signal& front() { return signals_.front(); }
  void pop() { signals_.pop_front(); }

 private:
  std::deque<Signal> signals_;
  std::deque<ProcessWork> works_;  // invariant: one for each `work` of signals_
};

}  // namespace supervisorring
