#include "worker/child/memberships.h"

#include <algorithm>

namespace supervisorring {
namespace {

constexpr Duration kAttachTimeout = std::chrono::seconds(10);
constexpr Duration kRejoinPause = std::chrono::milliseconds(500);

void tell_delegate(ProcessContext& context, const Term& delegate, const Term& what) {
  context.send(delegate, tuple(atom("$delegate"), context.self(), what));
}

}  // namespace

void Memberships::join(ProcessContext& context, const Term& membership, CallContinuation then) {
  if (child_.supervisor.is_nil()) return then(context, {false, atom("not_a_child")});
  const auto [place, is_new] = entries_.try_emplace(membership);
  Entry& entry = place->second;
  if (entry.state != State::joining) return then(context, {true, atom("ok")});
  entry.waiting.push_back(std::move(then));
  if (!is_new) return;
  entry.attempt = context.make_ref();
  attach(context, membership, beams_(child_.id), atom("no_beam"));
}

Memberships::Entry* Memberships::find(const Term& membership, const Term& attempt) {
  const auto found = entries_.find(membership);
  return found != entries_.end() && found->second.attempt == attempt ? &found->second : nullptr;
}

// Tries one member after the other, since not all of them may run the scope or the PubSub.
void Memberships::attach(ProcessContext& context, const Term& membership, std::vector<Term> beams,
                         const Term& why_not) {
  if (beams.empty()) return failed(context, membership, why_not);
  const Term beam = beams.front();
  beams.erase(beams.begin());
  const auto answered = [this, membership, beams, attempt = entries_.at(membership).attempt](
                            ProcessContext& own, const CallResult& result) {
    const bool is_attached = result.ok && result.value.is_tagged("ok", 2);
    if (find(membership, attempt) == nullptr) {
      if (is_attached && !entries_.contains(membership))
        tell_delegate(own, result.value[1], atom("detach"));
      return;
    }
    if (is_attached) return attached(own, membership, result.value[1]);
    const Term& why = result.value.is_tagged("error", 2) ? result.value[1] : result.value;
    if (why.is_tagged("already_started", 2)) return failed(own, membership, why);
    attach(own, membership, beams, why);
  };
  context.erpc(beam, atom("supervisorring_delegate"), atom("attach"),
               {tuple(child_.supervisor, child_.id), membership, context.self(),
                atom(is_candidate_ ? "candidate" : "holder")},
               kAttachTimeout, answered);
}

void Memberships::attached(ProcessContext& context, const Term& membership, const Term& delegate) {
  Entry& entry = entries_.at(membership);
  entry.state = State::held;
  entry.delegate = delegate;
  entry.monitor = context.monitor(delegate);
  entry.has_warned = false;
  for (const auto& then : std::exchange(entry.waiting, {})) then(context, {true, atom("ok")});
}

void Memberships::failed(ProcessContext& context, const Term& membership, const Term& why) {
  Entry& entry = entries_.at(membership);
  if (entry.state == State::joining) {
    const auto gone = entries_.extract(membership);
    for (const auto& then : gone.mapped().waiting) then(context, {false, why});
    return;
  }
  if (!std::exchange(entry.has_warned, true))
    context.log(LogLevel::warning, "child " + to_text(child_.id, 200) + " of " +
                                       to_text(child_.supervisor) + " has lost " +
                                       to_text(membership, 200) +
                                       ", and keeps trying: " + to_text(why, 200));
  context.send_after(kRejoinPause, context.self(),
                     tuple(atom("$rejoin"), membership, entry.attempt));
}

void Memberships::leave(ProcessContext& context, const Term& membership) {
  if (const auto entry = entries_.find(membership); entry != entries_.end()) erase(context, entry);
}

void Memberships::leave_all_but(ProcessContext& context, const Term& kept) {
  for (auto entry = entries_.begin(); entry != entries_.end();)
    if (const auto current = entry++; current->first != kept) erase(context, current);
}

void Memberships::erase(ProcessContext& context, Entries::iterator entry) {
  const auto gone = entries_.extract(entry);
  for (const auto& then : gone.mapped().waiting) then(context, {false, atom("left")});
  if (!gone.mapped().delegate.is_pid()) return;
  context.demonitor(gone.mapped().monitor);
  tell_delegate(context, gone.mapped().delegate, atom("detach"));
}

void Memberships::pass_to(ProcessContext& context, const Term& successor) {
  std::erase_if(entries_, [](const auto& entry) { return entry.second.state != State::held; });
  for (auto& [membership, entry] : entries_) {
    entry.state = State::passing;
    tell_delegate(context, entry.delegate, tuple(atom("moved"), successor));
  }
}

bool Memberships::is_passing() const {
  return !entries_.empty() && entries_.begin()->second.state == State::passing;
}

bool Memberships::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$rejoin", 3)) {
    if (find(message[1], message[2]) != nullptr)
      attach(context, message[1], beams_(child_.id), atom("no_beam"));
    return true;
  }
  // It has followed all that the predecessor has forwarded.
  if (message.is_tagged("$delegate_barrier", 3)) {
    context.send(message[1], tuple(atom("$delegate"), message[2], atom("detach")));
    return true;
  }
  const bool is_release = message.is_tagged("$delegate_released", 3);
  if (!is_release && !message.is_tagged("DOWN", 5)) return false;
  const auto entry = std::ranges::find_if(entries_, [&](const auto& each) {
    return message[1] == (is_release ? each.second.delegate : each.second.monitor);
  });
  if (entry == entries_.end()) return is_release;
  if (is_release && message[2].is_pid()) {
    context.send(message[2], tuple(atom("$delegate_barrier"), message[1], context.self()));
    context.demonitor(entry->second.monitor);
    entries_.erase(entry);
    return true;
  }
  if (entry->second.state == State::passing) {
    erase(context, entry);
    return true;
  }
  entry->second.state = State::rejoining;
  entry->second.delegate = entry->second.monitor = Term();
  attach(context, Term(entry->first), beams_(child_.id), atom("no_beam"));
  return true;
}

}  // namespace supervisorring
