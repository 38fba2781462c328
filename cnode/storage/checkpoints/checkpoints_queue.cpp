// When the requests to EmbeddedStore may run.
#include "otp/term/answer.h"
#include "storage/checkpoints/embedded_store.h"

namespace supervisorring {

bool EmbeddedStore::is_available() const {
  if (views_.has_older_members()) return records_.has_all_of_group();
  return views_.is_active() && replica().header().fill != store::Fill::partial;
}

// An empty name is that of a scan.
void EmbeddedStore::when_readable(ProcessContext& context, const std::string& name, Barrier barrier,
                                  std::optional<Duration> patience, Answer then, Run run) {
  const bool asks = barrier == Barrier::yes && records_.may_lag();
  if (!asks && is_available() && (waiting_of_.empty() || !waiting_of_.contains(name)))
    return inherit(), run_repaired(context, name, {}, run, then);
  ++waiting_of_[name];
  waiting_.push_back({name, asks ? records_.barrier(context) : 0, context.time().now, patience,
                      std::move(run), std::move(then)});
}

void EmbeddedStore::for_instance(ProcessContext& context, const Child& child, Role role,
                                 std::optional<Duration> patience, Answer then, Run run) {
  if (const Term why = child_holders_.store_refusal(child, role); !why.is_nil())
    return then(context, error_answer(why));
  const bool is_current = role == Role::holder && holder(child).is_current;
  when_readable(
      context, child.name, Barrier{!is_current}, patience, std::move(then),
      [this, child, role, is_current, run = std::move(run)](ProcessContext& in,
                                                            const Answer& answer) {
        if (const Term why = child_holders_.store_refusal(child, role); !why.is_nil())
          return answer(in, error_answer(why));
        if (!is_current && role == Role::holder && runs_here(child)) {
          Holding& own = holding(child, role);
          if (!std::exchange(own.is_current, true) && consistency() == Consistency::fenced)
            presume_bases(child, own);
        }
        run(in, answer);
      });
}

// The request runs even if a record stays lost, since it may replace or delete that.
void EmbeddedStore::run_repaired(ProcessContext& context, const std::string& name, const Part& from,
                                 const Run& run, const Answer& then) {
  for (const store::RecordPtr& record : name.empty() ? store::Records() : replica().group(name))
    if (record->lost && record->key.part >= from)
      return records_.repair(context, record->key, [=, this](ProcessContext& in, const Term&) {
        if (is_available()) run_repaired(in, name, record->key.part + '\0', run, then);
        else when_readable(in, name, Barrier::no, kStoreTimeout, then, run);
      });
  run(context, then);
}

EmbeddedStore::Waiting EmbeddedStore::next_waiting() {
  Waiting first = std::move(waiting_.front());
  waiting_.pop_front();
  const auto count = waiting_of_.find(first.name);
  if (--count->second == 0) waiting_of_.erase(count);
  return first;
}

void EmbeddedStore::stepped(ProcessContext& context) {
  if (!inherited_ && is_available()) inherit();
  // Beside older members, one that stays silent is waited for only so long.
  const auto may_run = [&](const Waiting& first) {
    if (first.barrier > replica().outbox().passed()) return false;
    return is_available() ||
           (views_.has_older_members() && replica().header().fill != store::Fill::partial &&
            context.time().now - first.since > kStoreTimeout);
  };
  while (!waiting_.empty() && may_run(waiting_.front())) {
    const Waiting first = next_waiting();
    run_repaired(context, first.name, {}, first.run, first.then);
  }
}

void EmbeddedStore::fence(ProcessContext& context) {
  records_.fence(context);
  for (std::size_t left = waiting_.size(); left > 0; --left)
    next_waiting().then(context, error_answer(atom("superseded")));
}

void EmbeddedStore::swept(ProcessContext& context) {
  for (const ProcessWork& claim : std::exchange(again_, {})) claim(context);
  std::vector<Answer> refused;
  for (std::size_t left = waiting_.size(); left > 0; --left) {
    Waiting first = next_waiting();
    if (ring_.minority() || (first.patience && context.time().now - first.since > *first.patience))
      refused.push_back(std::move(first.then));
    else ++waiting_of_[first.name], waiting_.push_back(std::move(first));
  }
  for (const Answer& then : refused) then(context, error_answer(atom("no_quorum")));
}

}  // namespace supervisorring
