// Takeovers: checks that the class of a supervisor's servers can stand for their module, while a
// BEAM member still runs that (worker/server/takeover.h).
//
// A new server has no state that an unfit class could refuse. So the class is checked against the
// state of another server, the *example*, until one such check has passed.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "otp/util/shared_function.h"
#include "supervision/supervisor/beam_modules.h"
#include "supervision/supervisor/start_failure.h"

namespace supervisorring {

class Takeovers {
 public:
  using Record = SharedFunction<void(ProcessContext&, const Term&)>;

  Takeovers(BeamModules& modules, const SupervisorState& sup) : modules_(modules), sup_(sup) {}

  // `then` gets the stored record, which is marked if it is a takeover.
  void mark(ProcessContext&, const Term& record, const Record& then);

  bool wants_example() const {
    return example_ != Example::needless && sup_.flags.on_demand && !modules_.beams().empty();
  }
  // `then` gets [] if none is wanted, or the first page of the store has none.
  void find_example(ProcessContext&, const Record& then);
  void note_fitting_example();
  // Their states may have changed with them.
  void members_changed();

  // A server has not started here.
  void note_failure(const Term& id, const StartFailure&, Instant now);
  // Returns the BEAMs that have to create the new servers, since the class has proved unfit.
  std::vector<Term> creators() const;
  // A BEAM runs the server, because the class has failed. Without a reason, it is the unfit class.
  void note_served_by_beam(const Term& id, const Term& reason, Instant now);
  struct SentBack {
    Term id, reason;
    Instant at;
  };
  // Returns the last of those, unless it is old.
  std::optional<SentBack> sent_back(Instant now) const;

 private:
  enum class Example : std::uint8_t { unread, reading, found, needless };

  void take_page(ProcessContext&, const CallResult& page);

  BeamModules& modules_;
  const SupervisorState& sup_;
  Example example_ = Example::unread;
  Term record_;                  // It is [] unless the example is `found`.
  std::vector<Record> waiting_;  // It is empty unless the example is `reading`.
  Instant next_read_{};
  Term unfit_;  // the reason for which the class cannot stand for the module, or []
  std::optional<SentBack> sent_back_;
};

}  // namespace supervisorring
