#include "api/calls/server_request.h"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "otp/supervisor/lost_child.h"
#include "otp/term/extent.h"
#include "supervisorring/any_duration.h"
#include "worker/server/call_format.h"
#include "worker/server/request_meta.h"
#include "worker/server/wall_time.h"

namespace supervisorring {
namespace {

constexpr Duration kLearntTimeLasts = std::chrono::hours(24);

// A client has no part in the members' comparison of clocks, and goes by what servers tell it.
void learn_time(ProcessContext& context, WallMs told, Duration age) {
  const WallMs own = wall_ms(context);
  const bool agrees =
      told <= own + RingTime::kTolerance && told >= own + -(age + RingTime::kTolerance);
  if (agrees || context.ring_time()->is_permanent()) return;
  const Time time = context.time();
  context.ring_time()->set(time, (told - WallMs{}) - time.wall, time.now + kLearntTimeLasts);
}

bool is_clock_reading(const Term& term) {
  const auto is_time = [](const Term& time) {
    return time.is_int64() && time.to_int64() >= 0 &&
           time.to_int64() < Duration::max() / std::chrono::milliseconds(1);
  };
  return term.is_tagged("clock", 3) && is_time(term[1]) && is_time(term[2]);
}

bool read_milliseconds(const Term& term, std::int64_t least, std::chrono::milliseconds& time) {
  time = std::chrono::floor<std::chrono::milliseconds>(
      detail::saturated(std::chrono::milliseconds(term.as_int64().value_or(-1))));
  return time.count() >= least;
}

// As supervisorring_typed:is_blank/1.
bool is_blank_value(const Term& value) {
  if (value.is_binary()) return value.bytes().find_first_not_of(" \t\r\n") == BytesView::npos;
  return value.is_atom("nil") || value.is_atom("undefined") || value.is_atom("null");
}

bool read_call_option(const Term& option, CallSettings& settings) {
  if (!option.is_tuple(2)) return false;
  const Term &name = option[0], &value = option[1];
  if (name.is_atom("idempotency_key")) {
    if (!is_blank_value(value) && !value.is_nil()) settings.idempotency_key = value;
    else settings.had_blank_key = !value.is_atom("nil");
    return true;
  }
  if (is_blank_value(value))
    return name.is_atom("timeout") || name.is_atom("keep_key") || name.is_atom("consistent") ||
           name.is_atom("meta");
  if (name.is_atom("timeout")) return read_milliseconds(value, 0, settings.timeout);
  if (name.is_atom("keep_key")) return read_milliseconds(value, 1, settings.keep_key);
  if (name.is_atom("consistent")) {
    settings.consistent = value.is_atom("true");
    return settings.consistent || value.is_atom("false");
  }
  if (name.is_atom("meta")) {
    const Result<Term> meta = request_meta::of_map(value);
    if (meta) settings.meta = *meta;
    return meta.ok();
  }
  // A C++ child passes its own on, which is encoded already.
  if (name.is_atom("$meta")) {
    settings.meta = value;
    return value.is_binary();
  }
  settings.inner = value;
  return name.is_atom("$inner");
}

}  // namespace

std::optional<CallSettings> CallSettings::read(const Term& given) {
  CallSettings settings;
  const auto read_one = [&](const Term& option) { return read_call_option(option, settings); };
  const bool is_valid = given.is_proper_list() ? std::ranges::all_of(given.elements(), read_one)
                                               : read_milliseconds(given, 0, settings.timeout);
  settings.timeout = std::min(settings.timeout, detail::kLongestBeamTimeout);
  return is_valid ? std::optional(std::move(settings)) : std::nullopt;
}

std::optional<std::string> CallSettings::take_warning() const {
  static std::atomic_flag has_warned;
  if (!had_blank_key || has_warned.test_and_set()) return std::nullopt;
  return "a call has a blank idempotency key, which counts as none. Leave it out for a request "
         "without a key";
}

ServerRequest::ServerRequest(ProcessContext& context, Term request, const CallSettings& settings)
    : request_(std::move(request)),
      meta_(settings.meta),
      expires_(wall_ms(context) +
               (std::min(settings.timeout, server::kLongestTimeout) + server::kClockSkew)),
      deadline_(context.time().now + std::min(settings.timeout, server::kLongestTimeout)),
      began_(context.time().now),
      must_save_(settings.needs_server()) {
  const Term& inner = settings.inner;
  const bool is_inner = inner.is_tuple(3) && inner[2].is_proper_list();
  if (is_inner) blocked_ = inner[2];
  if (settings.idempotency_key) {
    key_ = tuple(atom("key"), *settings.idempotency_key);
    keep_ = wall_ms(context) + settings.keep_key;
  } else if (is_inner) {
    key_ = inner[0];
    keep_ = WallMs{inner[1].as_int64().value_or(0)};
  } else {
    key_ = context.make_ref();
  }
}

std::optional<Term> ServerRequest::refusal(const Term& supervisor, const Term& id) const {
  if (const auto cause = larger_than(kMaxIdempotencyKeyMiB, measure(key_)))
    return unsupported_term("the idempotency key is refused, since " + *cause);

  const auto servers = blocked_.elements();
  const Term target = tuple(supervisor, id);
  std::vector<Term> cycle(std::ranges::find(servers, target), servers.end());
  if (cycle.empty()) return std::nullopt;
  cycle.push_back(target);
  return tuple(atom("call_cycle"), Term::list(std::move(cycle)));
}

Term ServerRequest::next_message() {
  const bool is_repeat = ++sent_ > 1;
  const ServerCall::Id id{key_, expires_, std::max(expires_, keep_), is_repeat || must_save_};
  const bool has_envelope = !blocked_.is_nil() || !meta_.is_nil();
  return ServerCall{request_, id, has_envelope ? std::optional(blocked_) : std::nullopt, meta_}
      .term();
}

// A refused request may expire later, unless an earlier attempt may have run and been pruned.
bool ServerRequest::restamp(ProcessContext& context, const Term& clock) {
  const WallMs horizon{clock[2].to_int64()};
  const WallMs floor = std::max(WallMs{clock[1].to_int64()}, horizon);
  if (expires_ > floor || (sent_ > 1 && expires_ <= horizon)) return false;
  const WallMs expires = floor + (deadline_ - context.time().now + server::kClockSkew);
  if (keep_ != WallMs{}) keep_ = shifted(keep_, expires - expires_);
  expires_ = expires;
  undelivered();
  return true;
}

ServerRequest::Verdict ServerRequest::read(ProcessContext& context, const CallResult& answer) {
  using Kind = Verdict::Kind;
  const Term& value = answer.value;
  if (!answer.ok) {
    // A read of a server that has been passivated is not to cost a write.
    if (value.is_atom("noproc")) undelivered();
    if (lost::is_suspect(value) && suspicions_++ == lost::kMaxRetries)
      return {Kind::failure, lost::convicted(value)};
    const bool is_final = value.is_tagged("message_too_large", 2) ||
                          value.is_tagged("mailbox_full", 2) ||
                          value.is_tagged("unsupported_term", 2);
    return {is_final ? Kind::failure : Kind::retry, value};
  }
  if (!value.is_tagged("$served", 3) || !value[2].is_tuple(2)) return {Kind::reply, value};
  if (value[1].is_atom("late")) return {Kind::retry};
  if (is_clock_reading(value[1])) {
    learn_time(context, WallMs{value[1][1].to_int64()}, context.time().now - began_);
    if (server::is_expired(value[2]) && restamp(context, value[1])) return {Kind::retry};
  }
  if (value[1].is_pid() && sent_ == 1 && keep_ == WallMs{})
    context.send(value[1], tuple(atom("$forget"), key_));
  // The calling server acknowledges it together with its outer call (inner_replies.h).
  if (value[1].is_pid() && server::is_inner(key_) && keep_ != WallMs{} &&
      value[2][0].is_atom("ok")) {
    const Term receipt =
        tuple(value[1], key_, to_term(std::max(expires_, keep_)), Term::boolean(sent_ == 1));
    return {Kind::reply, tuple(atom("$receipt"), receipt, value[2][1])};
  }
  return {value[2][0].is_atom("ok") ? Kind::reply : Kind::failure, value[2][1]};
}

}  // namespace supervisorring
