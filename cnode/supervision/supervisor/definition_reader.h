// DefinitionReader: finds a supervisor's definition for a C node, and keeps it up to date.
//
// It asks each BEAM member once for every start of the supervisor there, and BeamDefinitions
// chooses among the answers. The first definition may also come from the node that --supervisor
// names, or from another C node. It runs in the process of the global supervisor.
//
// A C node reads a legacy member's definition with `get_childspec` from `Sup.GlobalSup`, whose two
// children have the flags, the specs and the module as their arguments.
#pragma once

#include <map>

#include "cluster/member/peers.h"
#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

class DefinitionReader {
 public:
  // Is called when `beams->current()` of the supervisor has changed to that of `source`.
  using Changed = SharedFunction<void(ProcessContext&, const Term& source)>;

  // REQUIRES: the supervisor has a RemoteDefinition.
  DefinitionReader(const Peers& peers, SupervisorState& sup, Changed changed)
      : peers_(peers), sup_(sup), changed_(std::move(changed)) {}

  void start(ProcessContext&);
  // Returns false if the message is for somebody else.
  bool handle(ProcessContext&, const Term& message);

 private:
  using Origin = BeamDefinitions::Origin;
  using Answer = Result<BeamDefinitions::Shared>;  // It is null if a legacy member is busy.
  using Then = SharedFunction<void(ProcessContext&, const Answer&)>;
  struct Source {
    Term monitor = {};  // of its global supervisor. It also tells one question from the next.
    bool is_asked = false;
    bool has_ended = false;  // The monitor has fired, so the answer may be out of date.
  };

  const RemoteDefinition& named() const {
    return std::get<RemoteDefinition>(sup_.definition.source);
  }
  bool is_source(const Term& node) const;
  void look(ProcessContext&);
  void look_later(ProcessContext&);
  void forget(ProcessContext&, const Term& node);
  void follow(ProcessContext&);

  void ask_beam(ProcessContext&, const Term& node);
  void ask_member(ProcessContext&, const Term& node, const Then&);
  void ask_legacy_member(ProcessContext&, const Term& node, const Then&);

  void ask_named(ProcessContext&);
  void named_answered(ProcessContext&, const Answer&, Origin);
  void ask_c_node(ProcessContext&);
  void begin_with(ProcessContext&, const Term& source, const BeamDefinitions::Shared&, Origin);
  void explain_wait(ProcessContext&);

  const Peers& peers_;
  SupervisorState& sup_;
  BeamDefinitions& beams_ = *sup_.beams;
  const Changed changed_;
  std::map<Term, Source, Precedes> sources_;
  bool has_timer_ = false;

  // These serve only until there is a first definition.
  bool asks_named_ = false, asks_c_node_ = false;
  Duration named_backoff_{};
  Instant named_due_{};
  bool was_named_up_ = false;
  std::size_t c_nodes_asked_ = 0;
};

}  // namespace supervisorring
