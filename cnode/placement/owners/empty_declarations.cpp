#include "placement/owners/empty_declarations.h"

#include <utility>

#include "cluster/member/requests.h"

namespace supervisorring {
namespace {

constexpr const char* kHoldsNone = "holds_none";

}  // namespace

bool EmptyDeclarations::add(ProcessContext& context, const Term& node, const PeerBody& body) {
  const auto* const holds = std::get_if<PeerHolds>(&body);
  if (holds == nullptr || !holds->ids.empty() || !holds->deleted.empty() ||
      !receivers_.contains(node))
    return false;
  if (holds->view != view_) flush(context);
  if (unsent_.empty()) {
    const auto peer_process = context.whereis(kPeerName);
    if (!peer_process) return false;
    context.run_in(*peer_process, [this](ProcessContext& own) { flush(own); });
  }
  view_ = holds->view;
  unsent_[node].push_back(holds->supervisor);
  return true;
}

void EmptyDeclarations::flush(ProcessContext& context) {
  for (auto& [node, names] : std::exchange(unsent_, {})) {
    const Term body = tuple(atom(kHoldsNone), to_term(view_), Term::list(std::move(names)));
    context.send(tuple(kPeerName, node), peer_message(context.self(), body));
  }
}

std::optional<Term::Pair> EmptyDeclarations::entry() const {
  if (supervisors_.by_name.size() < 2) return std::nullopt;
  return Term::Pair{atom(kHoldsNone), Term::boolean(true)};
}

Result<bool> EmptyDeclarations::on_hello(ProcessContext&, const Term& node, const Term& entries) {
  if (entries.find(kHoldsNone) != nullptr) receivers_.insert(node);
  else receivers_.erase(node);
  return true;
}

std::optional<Result<bool>> EmptyDeclarations::handle(ProcessContext& context, const Term& node,
                                                      const Term& body) {
  if (!body.is_tagged(kHoldsNone, 3)) return std::nullopt;
  if (!body[1].is_int64() || !body[2].is_proper_list())
    return Result<bool>(Error{"expected {holds_none, View, [Sup]}, got " + to_text(body, 200)});
  const ViewNumber view{body[1].to_int64()};
  for (const Term& name : body[2].elements())
    if (SupervisorState* const sup = supervisors_.find(name))
      sup->manager_box.put(context, [sup, node, view](ProcessContext& own) {
        sup->manager->received(node, PeerHolds{sup->name, view, {}, {}, true}, own.time().now);
      });
  return Result<bool>(true);
}

}  // namespace supervisorring
