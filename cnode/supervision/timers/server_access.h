// ServerAccess: how the dispatcher and operators reach the message table of a server on any member.
// Each function makes one attempt, and answers in the process that has called it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/member/current_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/term/reason_text.h"
#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/store.h"
#include "worker/server/table_request.h"

namespace supervisorring {

struct ServerAnswer {
  enum class Kind : std::uint8_t {
    replied,
    failed,       // The server cannot start, or its handler has crashed.
    unavailable,  // It is worth trying again. The request may have had its effect.
  };
  Kind kind = Kind::unavailable;
  Term value;             // the reply, or the reason
  bool has_died = false;  // The instance has ended under the request, as it does with its node.

  bool is(const char* reply) const { return kind == Kind::replied && value.is_atom(reply); }
};

// Takes the answer of Store::read().
Result<std::vector<MessageRow>> message_rows_in(const StoreResult&,
                                                std::optional<RowKind> only = {});

// A `server` is {Supervisor, Id}.
inline ChildKey key_of_server(const Term& server) { return {server[0], server[1]}; }
inline std::string server_text(const Term& server) {
  return "server " + to_text(server[1], 200) + " of " + to_text(server[0], 100);
}

class ServerAccess {
 public:
  using Then = SharedFunction<void(ProcessContext&, const ServerAnswer&)>;
  using Rows = SharedFunction<void(ProcessContext&, const Result<std::vector<MessageRow>>&)>;

  ServerAccess(const MemberSettings& settings, const Peers& peers, const CurrentView& views,
               const Supervisors& supervisors, OwnerResolver& resolver, Store& store)
      : settings_(settings),
        peers_(peers),
        views_(views),
        supervisors_(supervisors),
        resolver_(resolver),
        store_(store) {}

  // Returns null unless this member runs it, with servers on demand.
  SupervisorState* supervisor(const Term& name) const;
  // Tells how much of its servers' messages and crashes the log and the HTTP port may show.
  Disclosure disclosure(const Term& name) const;
  bool owns(ProcessContext&, const Term& server) const;
  // The reply is the pid.
  void activate(ProcessContext&, const Term& server, const Then&);
  // These are its two steps. The reply of the first is a node.
  void find_owner(ProcessContext&, const Term& server, const Then&) const;
  void activate_on(ProcessContext&, const Term& node, const Term& server, const Then&);
  // Returns the pid that a recent activate() has given. That instance may have ended since.
  std::optional<Term> recent_pid(ProcessContext&, const Term& server) const;
  void forget_pids() { recent_.clear(); }
  // The server refuses the request once kRequestLife has passed since `as_of`.
  void ask(ProcessContext&, const Term& pid, const TableChange&, WallMs as_of, Then);
  // The reply is the term of a TableListing.
  void ask(ProcessContext&, const Term& pid, const TableQuery&, Then);
  static constexpr Duration kRequestLife = 2 * server::kClockSkew;
  void activate_and_ask(ProcessContext&, const Term& server, const TableChange&, const Then&);
  // Reads the rows from the store, and activates nothing.
  void read(ProcessContext&, const Term& server, Rows, std::optional<RowKind> only = {}) const;

 private:
  const MemberSettings& settings_;
  const Peers& peers_;
  const CurrentView& views_;
  const Supervisors& supervisors_;
  OwnerResolver& resolver_;
  Store& store_;
  RecentPids recent_;
};

}  // namespace supervisorring
