#include "api/data/backup_steps.h"

#include <algorithm>
#include <array>
#include <vector>

#include "api/data/delivery_pause.h"
#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "supervision/timers/dispatcher.h"
#include "supervision/timers/peer_note.h"

namespace supervisorring {
namespace {

constexpr std::array kBackupStepNames{"ping",   "hold",  "release", "pause",       "resume",
                                      "settle", "start", "quiet",   "stop_servers"};
constexpr Duration kBackupStepTimeout = std::chrono::seconds(3);
constexpr Duration kDeliveryPauseLasts = std::chrono::seconds(20);

bool has_stale_instance(const SupervisorState& sup) {
  using State = Supervisor::ChildState;
  bool found = false;
  if (!sup.local || !sup.manager || !sup.saved) return found;
  sup.local->for_each([&](const Supervisor::View& child) {
    if (found || child.state == State::down || child.state == State::restarting) return;
    found = sup.manager->endings().is_deposed(child.spec.id) ||
            sup.saved->standing(child.spec.id) == Standing::stale;
  });
  return found;
}

}  // namespace

// ---- asking ----------------------------------------------------------------------------------

void BackupSteps::ask_all(ProcessContext& context, Step step, const Term& argument, Done then) {
  const Term self = parts_.ring.self();
  NodeSet awaited = parts_.views.view() ? parts_.views.view()->nodes() : NodeSet{};
  awaited.insert(self);
  const auto round = static_cast<std::int64_t>(context.random() >> 8) | 1;
  for (const Term& node : connected_)
    if (awaited.contains(node) ||
        (parts_.ring.is_up(node) && parts_.views.kinship_of(node) != Kinship::foreign))
      send_step(context, node, round, step, argument);
  rounds_[round] = {std::move(awaited), context.time().now + kBackupStepTimeout, std::move(then)};
  take(context, step, argument, [this, round, self](ProcessContext& in, bool is_taken) {
    answered(in, round, self, is_taken);
  });
}

void BackupSteps::send_step(ProcessContext& context, const Term& node, std::int64_t round,
                            Step step, const Term& argument) {
  const Term name = atom(kBackupStepNames.at(static_cast<std::size_t>(step)));
  send_peer_note(context, node, tuple(atom("backup_step"), integer(round), name, argument));
}

void BackupSteps::answered(ProcessContext& context, std::int64_t round, const Term& node,
                           bool is_taken) {
  const auto found = rounds_.find(round);
  if (found == rounds_.end() || found->second.awaited.erase(node) == 0) return;
  if (is_taken && !found->second.awaited.empty()) return;
  rounds_.extract(found).mapped().then(context, is_taken ? Term() : node);
}

// ---- taking a step ---------------------------------------------------------------------------

void BackupSteps::take(ProcessContext& context, Step step, const Term& argument,
                       const Reply& reply) {
  const Instant now = context.time().now;
  const std::int64_t number = argument.as_int64().value_or(0);
  const auto check_settled = [=, this](ProcessContext& in) {
    reply(in, has_settled(ViewNumber{number}));
  };
  if (step == Step::pause || step == Step::resume) parts_.dispatcher.abandon_deliveries(context);
  if (step == Step::resume && on_restored_) on_restored_(context);
  switch (step) {
    case Step::ping: break;
    case Step::hold: holds_[number] = now + kLongestHold; break;
    case Step::release: holds_.erase(number); break;
    case Step::pause: parts_.pause.expect_until(now + kDeliveryPauseLasts); break;
    case Step::resume: parts_.pause.expect_until({}); break;
    case Step::stop_servers: stop_servers(context, argument); break;
    case Step::settle:
      if (!parts_.stores.database) return check_settled(context);
      return parts_.stores.database->catch_up(context, check_settled);
    case Step::start: return reply(context, has_started());
    case Step::quiet:
      return reply(context, parts_.pause.is_set() && !parts_.dispatcher.has_deliveries());
  }
  enforce(context);
  reply(context, true);
}

// The step `settle` waits for their end.
void BackupSteps::stop_servers(ProcessContext& context, const Term& scope) const {
  if (!scope.is_proper_list()) return;
  const auto covers = [scope](std::size_t level, const Term& name) {
    return scope.size() <= level || scope[level] == name;
  };

  for (const auto& [name, sup] : parts_.supervisors) {
    if (!sup->flags.on_demand || !sup->local || !sup->manager || !covers(0, sup->name)) continue;
    sup->manager_box.put(context, [covers, own = sup.get()](ProcessContext&) {
      if (!own->local) return;
      own->local->for_each([&](const Supervisor::View& child) {
        if (child.spec.is_on_demand() && covers(1, child.spec.id))
          own->manager->endings().depose(child.spec.id);
      });
    });
  }
}

void BackupSteps::enforce(ProcessContext& context) {
  const Instant now = context.time().now;
  std::erase_if(holds_, [now](const auto& each) { return each.second <= now; });
  parts_.stores.records.hold_answers(context, !holds_.empty());
}

bool BackupSteps::has_settled(ViewNumber after) const {
  const View* const view = parts_.views.view();
  if (view == nullptr || view->number <= after || !parts_.views.is_active()) return false;

  // Behind the bar of the embedded store, a child has read no state, and waits for the restore.
  if (parts_.pause.bars_calls() && !parts_.stores.database) return true;
  return std::ranges::none_of(parts_.supervisors,
                              [](const auto& each) { return has_stale_instance(*each.second); });
}

bool BackupSteps::has_started() const {
  return std::ranges::all_of(parts_.supervisors, [](const auto& each) {
    const SupervisorState& sup = *each.second;
    if (!sup.runs() || !sup.manager) return true;
    const PlacementReport::Status status = sup.manager->report().status();
    return sup.manager->holders().are_known() &&
           status.waiting_to_start + status.starting + status.asked_for == 0;
  });
}

// ---- inputs ----------------------------------------------------------------------------------

Result<bool> BackupSteps::on_hello(ProcessContext& /*context*/, const Term& node,
                                   const Term& /*entries*/) {
  connected_.insert(node);
  return true;
}

std::optional<Result<bool>> BackupSteps::handle(ProcessContext& context, const Term& node,
                                                const Term& body) {
  if (body.is_tagged("backup_step_taken", 3) && body[1].is_int64()) {
    answered(context, body[1].to_int64(), node, body[2].is_atom("true"));
    return Result<bool>(true);
  }
  if (!body.is_tagged("backup_step", 4)) return std::nullopt;
  // The sender may not know yet that this member belongs to another cluster.
  if (parts_.views.kinship_of(node) == Kinship::foreign) return Result<bool>(true);
  const auto* const name = std::ranges::find_if(
      kBackupStepNames, [&](const char* each) { return body[2].is_atom(each); });
  if (name == kBackupStepNames.end())
    return Result<bool>(Error{"expected a step of a backup, got " + to_text(body, 200)});
  take(context, static_cast<Step>(name - kBackupStepNames.begin()), body[3],
       [node, round = body[1]](ProcessContext& in, bool is_taken) {
         send_peer_note(in, node, tuple(atom("backup_step_taken"), round, Term::boolean(is_taken)));
       });
  return Result<bool>(true);
}

void BackupSteps::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  enforce(context);
  std::vector<std::pair<std::int64_t, Term>> late;
  for (const auto& [number, round] : rounds_)
    if (round.until <= now) late.emplace_back(number, *round.awaited.begin());
  for (const auto& [number, node] : late) answered(context, number, node, false);
}

}  // namespace supervisorring
