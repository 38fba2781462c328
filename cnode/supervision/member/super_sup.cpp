#include "supervision/member/super_sup.h"

#include <algorithm>

#include "cluster/member/requests.h"
#include "supervision/supervisor/listeners.h"
#include "supervision/supervisor/local_sup.h"

namespace supervisorring {

namespace {

constexpr std::size_t kMaxLeavers = 16;  // the program asks once
constexpr Duration kLeaveCheck = std::chrono::milliseconds(20);
// A check that comes this late shows that the node was paused. One that keeps stalling still ends.
constexpr Duration kLeastPause = std::chrono::seconds(1);
constexpr int kMaxSkippedPauses = 3;
// The data, the vote and the last calls get so long, even if the handoffs use up the leave timeout.
constexpr Duration kAfterHandoffs = std::chrono::seconds(3);
const Term kCheckLeaveMessage = atom("$check_leave");

}  // namespace

void SuperSup::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$gen_cast", 2)) return handle_cast(context, message[1]);
  if (message.is_tagged("DOWN", 5)) return handle_down(context, message);
  if (message == kCheckLeaveMessage) {
    check_is_due_ = false;
    return check_leave(context);
  }
  if (!message.is_tagged("$gen_call", 3)) return;
  if (message[2].is_atom("prepare_leave")) return handle_prepare_leave(context, message[1]);
  context.reply(message[1], tuple(atom("error"), tuple(atom("unknown_call"), message[2])));
}

void SuperSup::handle_cast(ProcessContext& context, const Term& request) {
  if (request.is_tagged("monitor", 2)) return handle_monitor(context, request[1]);
  if (request.is_tagged("terminate", 2)) return handle_terminate(context, request[1]);
}

SupervisorState* SuperSup::by_global_name(const Term& global_sup) const {
  if (!global_sup.is_atom()) return nullptr;
  constexpr std::string_view kSuffix = ".GlobalSup";
  const std::string_view name = global_sup.atom_name();
  if (!name.ends_with(kSuffix)) return nullptr;
  return parts_.supervisors.find(atom(name.substr(0, name.size() - kSuffix.size())));
}

void SuperSup::handle_monitor(ProcessContext& context, const Term& global_sup) {
  if (!by_global_name(global_sup)) return;
  for (const auto& [reference, name] : monitors_)
    if (name == global_sup) return;
  monitors_.emplace_back(context.monitor(global_sup), global_sup);
}

void SuperSup::handle_terminate(ProcessContext& context, const Term& global_sup) {
  SupervisorState* sup = by_global_name(global_sup);
  const auto pid = sup ? context.whereis(global_sup) : std::nullopt;
  if (!pid) return;
  sup->why = "another member ended it everywhere";
  context.log(LogLevel::error, "supervisor " + to_text(sup->name) + " is ended here: " + sup->why);
  context.exit_signal(*pid, atom("kill"));
}

void SuperSup::handle_down(ProcessContext& context, const Term& message) {
  const auto it = std::ranges::find(monitors_, message[1], &std::pair<Term, Term>::first);
  if (it == monitors_.end()) return;
  const Term global_sup = it->second;
  monitors_.erase(it);
  const SupervisorState* sup = by_global_name(global_sup);
  if (!sup || !sup->ended_by_intensity) return;
  for (const Term& node : parts_.ring.up())
    if (node != context.node_name())
      context.cast(tuple(kSuperSupName, node), tuple(atom("terminate"), global_sup));
}

void SuperSup::handle_prepare_leave(ProcessContext& context, const Term& from) {
  if (!parts_.ring.leaving() || leavers_.size() >= kMaxLeavers)
    return context.reply(from, tuple(atom("error"), atom("not_leaving")));
  skip_pause(context.time().now);
  if (leavers_.empty() && parts_.settings.host->kind() == MemberKind::native)
    for (const auto& [name, sup] : parts_.supervisors)
      if (sup->runs()) announce_termination(context, parts_.peers, sup->name);
  leavers_.push_back({from, context.time().now + parts_.leave.timeout});
  // The other half of the time is for the handoffs themselves.
  for (const auto& [name, sup] : parts_.supervisors) {
    if (!sup->manager) continue;
    handoff::Source& source = sup->manager->handoffs().source();
    source.limit_reply_waits(context.time().now + parts_.leave.timeout / 2);
    source.window().begin_leave(context.time().now);
  }
  check_leave(context);
}

// A member that is up and stays may still be starting the supervisor, and gets a moment for that.
bool SuperSup::may_be_taken(SupervisorState& sup, Instant now) const {
  if (parts_.ring.minority() || !parts_.views.majorities().has_quorum() ||
      sup.manager->nobody_takes(now))
    return false;
  const auto eligible = parts_.resolver.eligible_ring(sup);
  return !sup.manager->members().nobody() ||
         std::ranges::any_of(eligible->members(), [&](const Term& node) {
           const PeerInfo* const peer = parts_.peers.find(node);
           return !peer || !peer->leaving;
         });
}

// Returns false if all members are leaving, or so many that the rest has no quorum.
bool SuperSup::ring_goes_on() const {
  return !parts_.ring.minority() && parts_.views.majorities().has_quorum() &&
         std::ranges::any_of(parts_.ring.up(), [&](const Term& node) {
           const PeerInfo* const peer = parts_.peers.find(node);
           return !peer || !peer->leaving;
         });
}

// Returns true once those that stay have the records.
bool SuperSup::await_successors(ProcessContext& context) {
  if (!data_) {
    data_.emplace(parts_.stores.records, parts_.views.majorities().leaves_for_good());
    data_until_ = context.time().now + kAfterHandoffs;
  }
  return data_->is_over(context);
}

// A member of the view also has the list of children. A member that leaves in a minority cannot
// give up its vote, so the others may need it back.
DataLeft SuperSup::data_left() const {
  if (data_->has_failed()) return DataLeft::not_copied;
  const View* const view = parts_.views.view();
  const bool has_successor = std::ranges::any_of(data_->with_data(), [&](const Term& node) {
    return view ? view->find(node) != nullptr : parts_.views.has_older_members();
  });
  const bool is_needed = parts_.views.majorities().is_needed_as_voter() ||
                         parts_.views.identity().voters().includes(parts_.ring.self());
  return has_successor && !is_needed ? DataLeft::with_others : DataLeft::here;
}

// A child's checkpoints outlive it on the disk, or while another member stays. A server on demand
// without one still has its initial state.
void SuperSup::drop_left(ProcessContext& context, bool successor) const {
  const bool states_stay =
      parts_.stores.database || !data_->with_data().empty() ||
      parts_.stores.records.replica().disk().state() == store::DiskState::working;
  const std::string cause = successor
                                ? "this member leaves, and its handoff did not succeed in time"
                                : "this member leaves, and no other one can take it";
  for (const auto& [name, sup] : parts_.supervisors) {
    if (!sup->local || !sup->manager) continue;
    std::vector<Term> ids = sup->manager->report().stopped_for_handoff();
    sup->local->for_each([&](const Supervisor::View& view) {
      if (view.state == Supervisor::ChildState::running) ids.push_back(view.spec.id);
    });
    for (const Term& id : ids)
      if (sup->saved->has_state(id) ? !states_stay : !sup->flags.on_demand)
        parts_.dropped.report(context, *parts_.settings.host, {sup->name, id}, cause);
  }
}

// The time for which this node did not run does not count towards the leave timeout.
void SuperSup::skip_pause(Instant now) {
  const Duration pause = now - std::exchange(checked_at_, now);
  if (pause < kLeastPause) return;
  for (Leaver& leaver : leavers_)
    if (leaver.pauses++ < kMaxSkippedPauses) leaver.until += pause;
}

// Returns true once they are over. A member that has been declared down is not asked.
bool SuperSup::await_last_calls(ProcessContext& context) {
  if (last_calls_) return last_calls_->are_over(context.time().now);
  using enum CallerDrain::Kind;
  std::vector<CallerDrain::Asked> nodes;
  if (parts_.settings.host->kind() == MemberKind::beam)
    nodes.push_back({context.node_name(), beam_member});
  for (const auto& [node, peer] : parts_.peers.connected) {
    if (parts_.ring.is_up(node))
      nodes.push_back({node, peer.hello && !peer.is_beam() ? c_node : beam_member});
    else if (std::ranges::count(parts_.ring.nodes(), node) == 0) nodes.push_back({node, other});
  }
  last_calls_ = std::make_shared<CallerDrain>([this](ProcessContext& own) { check_leave(own); });
  last_calls_->ask(context, nodes);
  return last_calls_->are_over(context.time().now);
}

void SuperSup::check_leave(ProcessContext& context) {
  if (leavers_.empty()) return;
  const Instant now = context.time().now;
  skip_pause(now);
  std::size_t left = 0;
  bool hope = false;
  bool passing_on = false;
  for (const auto& [name, sup] : parts_.supervisors) {
    passing_on = passing_on || sup->router.open() > 0 ||
                 (sup->local_process &&
                  sup->local_process->parts().table.has_any(InstanceTable::Phase::retired));
    if (!sup->manager || !sup->local || sup->manager->drained()) continue;
    left += std::max<std::size_t>(1, sup->local->active());
    hope = hope || may_be_taken(*sup, now);
  }
  const bool is_late = now >= leavers_.back().until;
  const bool hands_off = hope && !is_late;
  const bool is_needed =
      hands_off || (passing_on && !is_late) || parts_.views.majorities().is_needed_as_voter();
  if (is_needed) {
    has_handed_over_ = true;
    last_calls_.reset();
  }
  if (hands_off) data_.reset();
  const bool has_successors = !hands_off && await_successors(context);
  if (is_late) data_->pass_timeout();
  // The calls to children that stay here would never end.
  const bool may_go =
      !is_needed && (!has_handed_over_ || hope || await_last_calls(context)) && has_successors;
  std::erase_if(leavers_, [&](const Leaver& leaver) {
    if (!may_go && (hands_off || now < std::max(leaver.until, data_until_))) return false;
    parts_.leave.data_left = data_left();
    if (parts_.views.majorities().leaves_for_good() && parts_.leave.data_left == DataLeft::here &&
        !parts_.views.majorities().has_quorum())
      context.log(
          LogLevel::warning,
          "this node has left without a quorum, so it is still a voter and keeps its files: "
          "start it again if the other members wait for it");
    drop_left(context, hope);
    parts_.leave.failed_handoffs = hope ? left : 0;
    if (left > 0 && !hope && !ring_goes_on()) {
      context.log(LogLevel::info,
                  std::to_string(left) + " children stop with this member, since the ring stops");
    } else if (left > 0) {
      context.log(LogLevel::error, "this node is leaving without having handed over " +
                                       std::to_string(left) + " children" +
                                       (hope ? " in time" : ": no member took them"));
      report_left(context);
    }
    context.reply(leaver.from, atom("ok"));
    return true;
  });
  if (!leavers_.empty() && !std::exchange(check_is_due_, true))
    context.send_after(kLeaveCheck, context.self(), kCheckLeaveMessage);
}

void SuperSup::report_left(ProcessContext& context) const {
  std::size_t named = 0, left = 0;
  for (const auto& [name, sup] : parts_.supervisors) {
    if (!sup->manager || !sup->local || sup->manager->drained()) continue;
    left += sup->local->active();
    for (const auto& [id, why] : sup->manager->report().left_here(kMaxLeftNamed - named)) {
      ++named;
      context.log(LogLevel::error, "not handed over: child " + to_text(id, 200) + " of " +
                                       to_text(sup->name, 100) + (why.empty() ? "" : ": " + why));
    }
  }
  if (left > named)
    context.log(LogLevel::error, "not handed over: " + std::to_string(left - named) + " more");
}

}  // namespace supervisorring
