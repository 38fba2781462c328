// BeamJoinGuard: the join guard beside a BEAM, where every child can run.
//
// Legacy members call 'Elixir.Supervisor' on every member, so a BEAM without Elixir may not join
// them. A BEAM with Elixir first waits until the supervisors of the legacy members have started on
// it. Otherwise these members would end the children that belong here.
#pragma once

#include "supervision/member/join_guard.h"
#include "supervision/port/beam.h"

namespace supervisorring {

// How long these supervisors have to start, from the first question on.
inline constexpr Duration kSupervisorsStart = std::chrono::seconds(10);

class BeamJoinGuard : public JoinGuard {
 public:
  BeamJoinGuard(Beam& beam, const JoinGuardParts& parts, Term from, std::vector<Term> members)
      : JoinGuard(parts, std::move(from), std::move(members)), beam_(beam) {}

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;

 private:
  void ask_all(ProcessContext&) override;
  void await_supervisors(ProcessContext&);
  void answer_for_beam(ProcessContext&);

  Beam& beam_;
  // Supervisors that have to start on this BEAM, each with a legacy member that runs it.
  std::vector<std::pair<Term, Term>> awaited_;
  bool awaiting_ = false;
};

}  // namespace supervisorring
