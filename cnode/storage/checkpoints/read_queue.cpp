#include "storage/checkpoints/read_queue.h"

#include <utility>
#include <vector>

#include "cluster/views/remedies.h"

namespace supervisorring {

bool ReadQueue::is_available() const {
  if (views_.has_older_members()) return records_.has_all_of_group();
  return views_.is_active() && replica().header().copy_state != store::CopyState::partial;
}

void ReadQueue::note_available() {
  if (!std::exchange(has_been_available_, true)) on_first_available_();
}

void ReadQueue::when_readable(ProcessContext& context, const std::string& name, Barrier barrier,
                              std::optional<Duration> patience, Answer then, Run run) {
  const bool asks = barrier == Barrier::yes && records_.may_lag();
  if (!asks && is_available() && (waiting_of_.empty() || !waiting_of_.contains(name))) {
    note_available();
    return run_repaired(context, name, {}, run, then);
  }
  ++waiting_of_[name];
  waiting_.push_back({name, asks ? records_.barrier(context) : 0, context.time().now, patience,
                      std::move(run), std::move(then)});
}

// The request runs even if a record stays lost, since it may replace or delete that.
void ReadQueue::run_repaired(ProcessContext& context, const std::string& name,
                             const std::string& first_part, const Run& run, const Answer& then) {
  for (const store::RecordPtr& record : name.empty() ? store::Records() : replica().group(name))
    if (record->lost && record->key.part >= first_part)
      return records_.repair(context, record->key,
                             [=, this](ProcessContext& in, const StoreResult&) {
                               if (is_available())
                                 run_repaired(in, name, record->key.part + '\0', run, then);
                               else when_readable(in, name, Barrier::no, kStoreTimeout, then, run);
                             });
  run(context, then);
}

ReadQueue::Waiting ReadQueue::next_waiting() {
  Waiting first = std::move(waiting_.front());
  waiting_.pop_front();
  const auto count = waiting_of_.find(first.name);
  if (--count->second == 0) waiting_of_.erase(count);
  return first;
}

void ReadQueue::run_ready(ProcessContext& context) {
  if (!has_been_available_ && is_available()) note_available();
  // Beside older members, one that stays silent is waited for only so long.
  const auto may_run = [&](const Waiting& first) {
    if (first.barrier > replica().outbox().passed()) return false;
    return is_available() || (views_.has_older_members() &&
                              replica().header().copy_state != store::CopyState::partial &&
                              context.time().now - first.since > kStoreTimeout);
  };
  while (!waiting_.empty() && may_run(waiting_.front())) {
    const Waiting first = next_waiting();
    run_repaired(context, first.name, {}, first.run, first.then);
  }
}

void ReadQueue::fence(ProcessContext& context) {
  for (std::size_t left = waiting_.size(); left > 0; --left)
    next_waiting().then(context, StoreError::superseded);
}

void ReadQueue::expire(ProcessContext& context) {
  std::vector<Answer> refused;
  for (std::size_t left = waiting_.size(); left > 0; --left) {
    Waiting first = next_waiting();
    if (ring_.minority() || (first.patience && context.time().now - first.since > *first.patience))
      refused.push_back(std::move(first.then));
    else {
      ++waiting_of_[first.name];
      waiting_.push_back(std::move(first));
    }
  }
  for (const Answer& then : refused) then(context, StoreError::no_quorum);
}

// ---- FoundingGate ----------------------------------------------------------------------------

void FoundingGate::hold(ProcessContext& context, StoreAnswer then, Run run) {
  waiting_.push_back({context.time().now, std::move(then), std::move(run)});
  views_.want_to_save(context);
}

void FoundingGate::release(ProcessContext& context) {
  if (waiting_.empty() || is_releasing_) return;

  if (views_.identity().may_save()) {
    is_releasing_ = true;
    for (Waiting& each : std::exchange(waiting_, {})) each.run(context, std::move(each.then));
    is_releasing_ = false;
    return;
  }

  while (!waiting_.empty() && context.time().now - waiting_.front().since >= kStoreTimeout) {
    const StoreAnswer then = std::move(waiting_.front().then);
    waiting_.pop_front();
    then(context, StoreResult::not_founded(why_waits(views_.identity())));
  }
}

}  // namespace supervisorring
