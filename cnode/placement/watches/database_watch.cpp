#include "placement/watches/database_watch.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/member/requests.h"
#include "cluster/views/view.h"

namespace supervisorring {
namespace {

// In an outage of the server, the others have said within this time that they lack it, too.
constexpr Duration kCutOffDrains = std::chrono::seconds(3);
// A child with a saved state loses nothing without its handoff, so it gets less time for one.
constexpr Duration kCutOffEndsSaved = std::chrono::seconds(5);
constexpr Duration kCutOffEndsAll = std::chrono::seconds(30);
// A lease begins before its member has joined, and outlasts it.
constexpr Duration kOutsiderIsStranger = postgres::kLease + std::chrono::seconds(3);

}  // namespace

std::optional<Term::Pair> DatabaseWatch::entry() const {
  return Term::Pair{atom("has_database"), Term::boolean(has_database_)};
}

Result<bool> DatabaseWatch::on_hello(ProcessContext&, const Term& node, const Term& entries) {
  const Term* const said = entries.find("has_database");
  if (said != nullptr && said->is_atom("true")) with_database_.insert(node);
  else with_database_.erase(node);
  return true;
}

void DatabaseWatch::tick(ProcessContext& context) {
  const bool has = database_.session.may_take_over(context.time().now);
  if (std::exchange(has_database_, has) != has) context.send(kPeerName, atom("$announce"));
  check_lease(context);
  look_for_strangers(context);
}

void DatabaseWatch::check_lease(ProcessContext& context) {
  const Instant now = context.time().now;
  const View* const view = views_.view();
  const bool has_lease = database_.session.has_lease(now);
  if (has_lease) draining_.database_is_back(context);
  const auto can_take_over = [&](const Term& node) { return view->find(node) != nullptr; };
  if (has_lease || view == nullptr || std::ranges::none_of(with_database_, can_take_over))
    return cut_off_since_.reset();
  const Instant since = cut_off_since_.value_or(now);
  cut_off_since_ = since;
  if (now - since >= kCutOffDrains) draining_.drain_without_database(context);
  if (now - since < kCutOffEndsSaved) return;
  const auto has_successor = [&](const Term& supervisor) {
    const std::vector<Term> owners = view->owners(supervisor);
    return std::ranges::count(owners, ring_.self()) == 0 &&
           std::ranges::any_of(owners, [&](const Term& it) { return with_database_.contains(it); });
  };
  using Which = PostgresStore::Which;
  database_.store.give_up(context, now - since < kCutOffEndsAll ? Which::saved : Which::all,
                          has_successor);
}

// A member accounts for one lease, since a node of another ring may have the same name.
void DatabaseWatch::look_for_strangers(ProcessContext& context) {
  if (!ring_.settled() || ring_.leaving()) return outside_since_.clear();
  const Instant now = context.time().now;
  std::set<std::string_view> members{ring_.self().atom_name()};
  for (const Term& node : ring_.nodes()) members.insert(node.atom_name());
  std::map<std::string, Instant> outside;
  for (const std::string& node : database_.session.live_nodes())
    if (members.erase(node) == 0)
      outside[node] = outside_since_.try_emplace(node, now).first->second;
  outside_since_ = std::move(outside);
  std::vector<std::string> strangers;
  std::string text;
  for (const auto& [node, since] : outside_since_) {
    if (now - since < kOutsiderIsStranger) continue;
    strangers.push_back(node);
    text += (text.empty() ? "" : ", ") + node;
  }
  if (!std::ranges::includes(strangers_, strangers))
    context.log(
        LogLevel::warning,
        "nodes of another ring use the same schema in PostgreSQL, and so the same states: " + text +
            ". Unless this is a deploy, give each cluster its own store_schema");
  strangers_ = std::move(strangers);
}

}  // namespace supervisorring
