#include "worker/child/awaited.h"

namespace supervisorring {
namespace {

std::vector<std::uint32_t> words_of(const Term& reference) {
  const auto words = reference.reference_words();
  return {words.begin(), words.end()};
}

template <class Value>
std::optional<Value> take_awaited(std::map<RequestId, Value>& all, RequestId id) {
  auto entry = all.extract(id);
  if (!entry) return std::nullopt;
  return std::move(entry.mapped());
}

}  // namespace

std::optional<GenServer::Continuation> Awaited::take_request(RequestId id) {
  return take_awaited(requests_, id);
}

void Awaited::forget_requests(RequestId first) {
  requests_.erase(requests_.lower_bound(first), requests_.end());
}

bool Awaited::is_answer(const ChildEvent& event) const {
  // A delay that a handler awaits is a request, which a timer of the process answers.
  if (const auto* const fired = std::get_if<child_event::TimerFired>(&event))
    return requests_.contains(fired->timer);
  return std::holds_alternative<child_event::Succeeded>(event) ||
         std::holds_alternative<child_event::Failed>(event);
}

bool Awaited::is_stale(const ChildEvent& event) const {
  const auto* const answer = std::get_if<child_event::Succeeded>(&event);
  return answer != nullptr && !requests_.contains(answer->request);
}

std::optional<Awaited::Timer> Awaited::take_timer(RequestId id) {
  return take_awaited(timers_, id);
}

void Awaited::add_monitor(const Term& reference) { monitors_.insert(words_of(reference)); }

bool Awaited::remove_monitor(const Term& reference) {
  return reference.is_reference() && monitors_.erase(words_of(reference)) > 0;
}

std::vector<RequestId> Awaited::drop_timers_and_monitors() {
  std::vector<RequestId> ids;
  for (const auto& [id, timer] : std::exchange(timers_, {})) ids.push_back(id);
  monitors_.clear();
  return ids;
}

}  // namespace supervisorring
