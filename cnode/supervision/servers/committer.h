// Committer: the one way from a child's save to the store.
//
// When a commit succeeds, the dispatcher learns of its timers and messages, the statistics of its
// supervisor count it, and then the child gets the answer.
#pragma once

#include <cstdint>

#include "storage/interface/store.h"

namespace supervisorring {

class Dispatcher;
struct Supervisors;

class Committer {
 public:
  enum class Source : std::uint8_t {
    beam_checkpoint,  // The statistics of servers do not count it.
    beam_server,
    native,  // REQUIRES: its local supervisor runs.
  };

  Committer(const Supervisors& supervisors, Dispatcher& dispatcher, Store& store)
      : supervisors_(supervisors), dispatcher_(dispatcher), store_(store) {}

  // Answers as Store::commit() does.
  void commit(ProcessContext&, Source, const ChildKey&, Role, const Term& part, Commit,
              Store::Answer);
  // The same for a server's write, which may be a splice (worker/server/splicer.h).
  void save(ProcessContext&, Source, const ChildKey&, Role, const Term& part, ServerWrite,
            Store::Answer);
  // Answers as Store::read_rows() does.
  void read_rows(ProcessContext&, const ChildKey&, Role, const Term& query, Store::Answer);

 private:
  void submit(ProcessContext&, Source, const ChildKey&, Role, const Term& part, Commit,
              std::size_t state_size, Store::Answer);

  const Supervisors& supervisors_;
  Dispatcher& dispatcher_;
  Store& store_;
};

}  // namespace supervisorring
