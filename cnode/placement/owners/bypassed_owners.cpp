#include "placement/owners/bypassed_owners.h"

#include <utility>
#include <vector>

#include "cluster/member/requests.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

constexpr std::string_view kBypassed = "bypassed";

Term owners_term(const std::map<Term, NodeSet, Precedes>& by_supervisor) {
  std::vector<Term::Pair> pairs;
  pairs.reserve(by_supervisor.size());
  for (const auto& [supervisor, owners] : by_supervisor)
    pairs.emplace_back(supervisor, to_term(owners));
  return Term::map(std::move(pairs));
}

}  // namespace

bool BypassedOwners::contains(const Term& supervisor, const Term& owner) const {
  const auto owners = all_.find(supervisor);
  return owners != all_.end() && owners->second.contains(owner);
}

BypassedOwners::Owners BypassedOwners::own() const {
  Owners owners;
  for (const auto& [name, sup] : supervisors_)
    if (NodeSet nodes = sup->manager ? sup->manager->fallbacks().owners() : NodeSet();
        !nodes.empty())
      owners.emplace(sup->name, std::move(nodes));
  return owners;
}

void BypassedOwners::own_have_changed(ProcessContext& context) {
  publish();
  context.send(kPeerName, atom("$announce"));
}

std::optional<Term::Pair> BypassedOwners::entry() const {
  const Owners owners = own();
  if (owners.empty()) return std::nullopt;
  return Term::Pair{atom(kBypassed), owners_term(owners)};
}

Result<bool> BypassedOwners::on_hello(ProcessContext& context, const Term& node,
                                      const Term& entries) {
  const Term* const announced = entries.find(kBypassed);
  if (announced == nullptr || !announced->is_map()) {
    gone(context, node);
    return true;
  }

  try {
    Owners owners;
    for (const auto& [supervisor, nodes] : announced->pairs())
      owners.emplace(supervisor, read_nodes(nodes));
    by_holder_.insert_or_assign(node, std::move(owners));
  } catch (const BadTerm& error) { return Error{std::string("bypassed: ") + error.what()}; }
  publish();
  return true;
}

void BypassedOwners::gone(ProcessContext& /*context*/, const Term& node) {
  // The port program before this one may have left an entry.
  const bool is_inherited = all_.empty() && settings_.host->kept(atom(kBypassed)) != nullptr;
  if (by_holder_.erase(node) > 0 || is_inherited) publish();
}

// Callers beside a BEAM read the entry (erl/base/supervisorring_routing.erl).
void BypassedOwners::publish() {
  all_ = own();
  for (const auto& [holder, by_supervisor] : by_holder_)
    for (const auto& [supervisor, owners] : by_supervisor)
      all_[supervisor].insert(owners.begin(), owners.end());

  if (all_.empty()) settings_.host->unkeep(atom(kBypassed));
  else settings_.host->keep(atom(kBypassed), owners_term(all_));
}

}  // namespace supervisorring
