// DataWait: keeps this member out of the views until it has the ring's data.
//
// It may become a voter in its first view. The others wait for its promise while the data takes a
// moment, and go on without it once it says that it is copying.
//
// ViewDriver owns it. It runs in the peer process.
#pragma once

#include "placement/membership/view_peers.h"

namespace supervisorring {

struct Supervisors;

// Under this key the BEAM keeps the last view for the next port program.
inline Term kept_view_key() { return atom("view"); }

class DataWait {
 public:
  DataWait(const MemberSettings& settings, const Supervisors& supervisors,
           const ClusterIdentity& identity, const Views& views, ViewPeers& peers)
      : settings_(settings),
        supervisors_(supervisors),
        identity_(identity),
        views_(views),
        peers_(peers) {}

  // Call it once, before any other method. The stores are not owned.
  void connect(const Stores& stores) { stores_ = &stores; }
  void started() { reserved_at_start_ = identity_.record().reserved; }
  // Decides whether the member waits, and tells the others if that takes long.
  enum class DiskIsDown : bool { no, yes };
  void refresh(ProcessContext&, DiskIsDown);
  // Tells a member that has just connected.
  void repeat_to(ProcessContext&, const Term& node) const;
  // Returns false if `body` is another message.
  bool handle(const Term& node, const Term& body);

  bool waits() const { return waits_; }
  // Tells whether the next refresh() would change waits().
  bool is_outdated() const { return waits_ != lacks_data(); }
  // This member lacks data that it needs before it may hold children.
  bool is_catching_up() const;
  // The others may have installed a view with this member, and wait for it.
  bool has_promised() const;

 private:
  bool is_outside() const;
  bool lacks_data() const;
  void tell(ProcessContext&, const Term& node) const;
  const Term& self() const { return identity_.facts().environment.self; }

  const MemberSettings& settings_;
  const Supervisors& supervisors_;
  const ClusterIdentity& identity_;
  const Views& views_;
  ViewPeers& peers_;
  const Stores* stores_ = nullptr;

  std::optional<ViewNumber> reserved_at_start_;  // It is set from started() on.
  bool waits_ = false;
};

}  // namespace supervisorring
