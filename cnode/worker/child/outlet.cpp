#include "worker/child/outlet.h"

#include <ranges>

#include "otp/term/answer.h"
#include "otp/term/extent.h"
#include "otp/term/failure_summary.h"
#include "worker/server/request_meta.h"

namespace supervisorring {
namespace {

constexpr std::size_t kMaxInOutlet = 10'000, kSentAtOnce = 256, kBatchBytes = 1 << 20;
// A cast gives up by itself after 5 s on a C node, and after 35 s on a BEAM.
constexpr Duration kOutletCastTimeout = std::chrono::seconds(40);
constexpr Duration kOutletTimeout = std::chrono::seconds(10);
constexpr Duration kOutletWarnsEvery = std::chrono::seconds(10);

}  // namespace

bool Outlet::is_full() const { return waiting_.size() >= kMaxInOutlet; }

void Outlet::add(ProcessContext& context, Item item) {
  waiting_.push_back(std::move(item));
  if (!std::exchange(is_busy_, true)) go_on(context);
}

void Outlet::go_on(ProcessContext& context) {
  while (!waiting_.empty()) {
    const Item item = std::move(waiting_.front());
    waiting_.pop_front();
    if (const auto* const to_child = std::get_if<child_action::CastChild>(&item))
      return cast(context, *to_child);
    const auto* const first = std::get_if<child_action::Publish>(&item);
    if (first == nullptr) {
      std::get<ProcessWork>(item)(context);
      continue;
    }

    std::vector<Term> messages{first->message};
    for (; !waiting_.empty() && messages.size() < kSentAtOnce; waiting_.pop_front()) {
      const auto* const next = std::get_if<child_action::Publish>(&waiting_.front());
      if (next == nullptr || next->topic != first->topic) break;
      messages.push_back(next->message);
    }
    return publish(context, first->topic, Term::list(std::move(messages)), beams_(child_.id),
                   atom("no_beam"));
  }
  is_busy_ = false;
  emptied_(context);
}

void Outlet::cast(ProcessContext& context, const child_action::CastChild& cast) {
  const Term options =
      cast.meta.is_nil() ? Term() : list({tuple(atom("meta"), request_meta::to_map(cast.meta))});
  if (refused_ > 0) --refused_;

  const Term child = tuple(cast.supervisor, cast.id);
  const auto sent = [this, child](ProcessContext& own, const CallResult& result) {
    after_cast(own, child, result);
  };
  context.erpc(context.node_name(), atom("supervisorring"), atom("cast_in_order"),
               {cast.supervisor, cast.id, cast.request, options}, kOutletCastTimeout, sent);
}

void Outlet::after_cast(ProcessContext& context, const Term& child, const CallResult& last) {
  if (!last.ok) warn(context, "a cast to " + to_text(child, 300), exit_reason(last.value));
  std::vector<Term> casts = last.ok && refused_ == 0 ? next_casts_to(child) : std::vector<Term>();
  if (casts.empty()) return go_on(context);

  const auto sent = [this, child, count = casts.size()](ProcessContext& own,
                                                        const CallResult& result) {
    if (result.ok && result.value.is_atom("false")) {
      refused_ = count;
      return go_on(own);
    }
    // After a failure they may have arrived.
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(count));
    after_cast(own, child, result);
  };
  context.erpc(context.node_name(), atom("supervisorring"), atom("cast_all"),
               {child, Term::list(std::move(casts))}, kOutletCastTimeout, sent);
}

// Returns {Meta | none, Request} for each. One that a node may refuse goes alone, and fails alone.
std::vector<Term> Outlet::next_casts_to(const Term& child) const {
  std::vector<Term> casts;
  std::size_t bytes = 0;
  for (const Item& item : waiting_ | std::views::take(kSentAtOnce)) {
    const auto* const cast = std::get_if<child_action::CastChild>(&item);
    if (cast == nullptr || cast->supervisor != child[0] || cast->id != child[1]) break;

    const TermExtent extent = measure(cast->request);
    bytes += extent.elements + extent.binary_bytes;
    if (bytes > kBatchBytes || too_deep_to_share(extent) || beyond_some_otp(extent)) break;
    casts.push_back(tuple(cast->meta.is_nil() ? atom("none") : cast->meta, cast->request));
  }
  return casts;
}

// Not all BEAMs may run the scope or the PubSub. After any other failure, the messages may have
// been published.
void Outlet::publish(ProcessContext& context, const Term& topic, const Term& messages,
                     std::vector<Term> beams, const Term& why_not) {
  const auto give_up = [this, topic](ProcessContext& own, const Term& reason) {
    warn(own, "a message to " + to_text(topic, 300), reason);
    own.run_in(own.self(), [this](ProcessContext& later) { go_on(later); });
  };
  if (beams.empty()) return give_up(context, why_not);

  const Term beam = beams.front();
  beams.erase(beams.begin());
  context.erpc(beam, atom("supervisorring_delegate"), atom("publish"), {topic, messages},
               kOutletTimeout, [=, this](ProcessContext& own, const CallResult& result) {
                 if (!result.ok) give_up(own, exit_reason(result.value));
                 else if (result.value.is_atom("ok")) go_on(own);
                 else publish(own, topic, messages, beams, result.value[1]);
               });
}

void Outlet::warn(ProcessContext& context, const std::string& what, const Term& reason) {
  if (context.time().now < next_warning_) return;
  next_warning_ = context.time().now + kOutletWarnsEvery;
  // An error of this project names its remedy.
  const Term& cause = reason.is_tagged("exception", 3) ? reason[1] : reason;
  const std::string text =
      cause.is_tagged("supervisorring", 3) ? to_text(cause, 500) : failure_summary(cause);
  context.log(LogLevel::warning, "child " + to_text(child_.id, 200) + " of " +
                                     to_text(child_.supervisor, 100) + " has lost " + what + ": " +
                                     text);
}

}  // namespace supervisorring
