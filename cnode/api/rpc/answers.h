// The answers that several functions of the API have in common, and the ways to give them.
#pragma once

#include <memory>
#include <variant>

#include "cluster/member/requests.h"
#include "otp/node/node.h"
#include "otp/term/answer.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/store.h"
#include "supervision/supervisor/make_change.h"

namespace supervisorring {

inline RpcError bad_argument() { return {atom("error"), atom("badarg")}; }
inline Term error_text(std::string_view text) { return error_answer(binary(text)); }

// A process that serves one request, and ends with its answer.
class RequestProcess : public Process {
 public:
  explicit RequestProcess(RpcDone done) : done_(std::move(done)) {}
  void handle_message(ProcessContext&, const Term&) override {}

 protected:
  void finish(ProcessContext& context, ApiResult result) {
    done_(std::move(result));
    context.exit(atom("normal"));
  }

 private:
  const RpcDone done_;
};

// Answers `system_limit` if there is no room for the process.
inline void spawn_request(ProcessContext& context, std::unique_ptr<Process> process,
                          const RpcDone& done) {
  if (!context.spawn(std::move(process), {})) done(RpcError{atom("error"), atom("system_limit")});
}

// Returns a function that takes `count` results. `then` gets the last failure among them, or ok.
inline StoreAnswer after_all(std::size_t count, StoreAnswer then) {
  const auto state =
      std::make_shared<std::pair<std::size_t, StoreResult>>(count, StoreResult::ok());
  return [state, then = std::move(then)](ProcessContext& context, const StoreResult& result) {
    auto& [open, outcome] = *state;
    if (!result) outcome = result;
    if (--open == 0) then(context, outcome);
  };
}

inline ApiAnswer to_done(RpcDone done) {
  return [done = std::move(done)](ProcessContext&, ApiResult answer) { done(std::move(answer)); };
}

inline Store::Answer to_store_answer(RpcDone done) {
  return [done = std::move(done)](ProcessContext&, const StoreResult& result) {
    done(result.to_term());
  };
}

// Returns the exit of a gen_server:call to a name that is not registered.
inline RpcError noproc(const Term& name, const Term& request) {
  return {atom("exit"),
          tuple(atom("noproc"), tuple(atom("gen_server"), atom("call"), list({name, request})))};
}

// Returns the member that owns the child, or why there is none. Pass the `spec` of a new child.
inline ApiResult owner_or_error(const Supervisors& supervisors, OwnerResolver& resolver,
                                const Term& name, const Term& id, const ChildSpec* spec = nullptr) {
  SupervisorState* const sup = supervisors.find(name);
  if (sup == nullptr)
    return noproc(name.is_atom() ? name_of_child_manager(name) : name, tuple(atom("get_node"), id));

  const auto owner = spec != nullptr ? resolver.owner_of(*sup, *spec) : resolver.owner_of(*sup, id);
  if (owner.node) return *owner.node;
  if (!owner.why.is_tuple(2)) return RpcError{atom("error"), owner.why};

  const Term call = tuple(atom("supervisorring"), atom("find"), list({name, id}));
  return RpcError{atom("exit"), tuple(owner.why, call)};
}

// Returns why nobody can own the child: {no_member_up, Set} or {cannot_be_pinned, Id}. Changes
// answer that as an error, while find/2 exits with it.
inline const Term* why_nobody(const ApiResult& owner) {
  const auto* const none = std::get_if<RpcError>(&owner);
  if (none == nullptr || !none->reason.is_tuple(2)) return nullptr;

  const Term& why = none->reason[0];
  return why.is_tuple(2) ? &why : nullptr;
}

}  // namespace supervisorring
