// ExampleState: one stored record of a supervisor's servers, which stands for those that have none.
//
// A new server has no state that an unfit class could refuse (worker/server/takeover.h). So the
// class is checked against the state of another server, until one such check has passed.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "otp/node/process.h"

namespace supervisorring {

class ExampleState {
 public:
  using Found = std::function<void(ProcessContext&, const Term& record)>;

  bool is_open() const { return phase_ != Phase::closed; }
  // `then` gets [] if the first page of the store has no such record.
  void find(ProcessContext&, const Term& supervisor, Found then);
  // No further check is needed.
  void close();
  // The members have changed, and their states may have too.
  void reopen();

 private:
  enum class Phase : std::uint8_t { unread, reading, found, closed };

  void take_page(ProcessContext&, const CallResult& page);

  Phase phase_ = Phase::unread;
  Term record_;                 // It is [] in any phase but `found`.
  std::vector<Found> waiting_;  // It is empty in any phase but `reading`.
  Instant next_read_{};
};

}  // namespace supervisorring
