#include "worker/server_layer.h"

#include <algorithm>
#include <stdexcept>

#include "supervisorring/external_format.h"
#include "term/answer.h"
#include "worker/child_strand.h"

namespace supervisorring {
namespace {

constexpr std::int64_t kRecordFormat = 1;
constexpr const char* kStateVersion = "__version__";
// The request that has activated a server may take longer to arrive than `passivate_after`.
constexpr Duration kFirstRequest = std::chrono::seconds(1);
// The store takes 1 MiB, which includes the supervisor's name and its own fields.
constexpr std::size_t kSurelyFitsBytes = (1U << 20) - 4'096;
constexpr std::size_t kRequestEntryBytes = 40;  // without its key and its reply

Instant steady_time(const ChildStrand& strand) {
  const auto& clock = strand.home().clock;
  return clock ? clock().now : std::chrono::steady_clock::now();
}

WallMs wall_time(const ChildStrand& strand) {
  const auto& clock = strand.home().clock;
  const Duration now = clock ? clock().wall : std::chrono::system_clock::now().time_since_epoch();
  return WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(now).count()};
}

const Term* version_in(const Term& state) {
  return state.is_map() ? state.find(kStateVersion) : nullptr;
}

// The state of an Actor has its version in it, and the record has it beside the state.
Term with_version(const Term& state, const std::optional<Term>& version) {
  std::vector<Term::Pair> pairs;
  for (const Term::Pair& pair : state.pairs())
    if (!pair.first.is_atom(kStateVersion)) pairs.push_back(pair);
  if (version) pairs.emplace_back(atom(kStateVersion), *version);
  return Term::map(std::move(pairs));
}

bool is_server_record(const Term& term) {
  return term.is_tagged("$server", 6) && term[1] == integer(kRecordFormat);
}

}  // namespace

std::optional<ServerOptions> server_options(const Term& start) {
  if (!start[0].is_atom("supervisorring_server") || start[2].size() != 3) return std::nullopt;
  const auto milliseconds = start[2][2].as_int64();
  if (!milliseconds) return ServerOptions{};
  constexpr std::int64_t kLongest = 4'294'967'295;
  return ServerOptions{std::chrono::milliseconds(std::min(*milliseconds, kLongest))};
}

// ---- the state -------------------------------------------------------------------------------

Term ServerLayer::current_state() { return worker_.save_state().value_or(atom("nil")); }

void ServerLayer::begin() {
  saved_state_ = current_state();
  savepoint_ = {saved_state_};
  used_at_ = steady_time(strand_) + kFirstRequest;
  if (options_.passivate_after) await_idleness(*options_.passivate_after);
}

void ServerLayer::load(const Term& record) {
  if (!is_server_record(record))
    throw GenServer::Exit{tuple(atom("bad_state"), atom("unknown_format"))};
  const Term &version = record[2], &state = record[3];
  const bool has_version = version_in(current_state()) != nullptr && state.is_map();
  if (!has_version && version != integer(1))
    throw GenServer::Exit{tuple(atom("bad_state"), tuple(atom("version"), version))};
  requests_ = RequestTable(record[4], record[5]);
  worker_.load_state(has_version ? with_version(state, version) : state);
  saved_state_ = current_state();
  savepoint_ = {saved_state_};
}

Term ServerLayer::state_in(const Term& record) {
  if (!is_server_record(record)) return record;
  return record[3].is_map() ? with_version(record[3], record[2]) : record[3];
}

Term ServerLayer::record() {
  savepoint_.reset();
  unsaved_.clear();
  return to_record(current_state());
}

Term ServerLayer::to_record(const Term& state) {
  requests_.prune(wall_time(strand_));
  const Term* const version = version_in(state);
  return tuple(atom("$server"), integer(kRecordFormat), version ? *version : integer(1),
               version ? with_version(state, std::nullopt) : state, requests_.horizon(),
               requests_.to_term());
}

// ---- requests --------------------------------------------------------------------------------

std::optional<Term> ServerLayer::admit(const Term& from, const Term& request) {
  used_at_ = steady_time(strand_);
  if (savepoint_) savepoint_->from = from;
  if (!request.is_tagged("$request", 6) || !request[2].is_int64() || !request[3].is_int64())
    return request;
  const Term& key = request[1];
  if (const auto result = requests_.check(key, WallMs{request[2].to_int64()}, wall_time(strand_))) {
    // The entry has to outlast this turn, now that the request has a twin.
    must_save_ = must_save_ || unsaved_.contains(key);
    replies_.push_back({from, *result, key});
    return std::nullopt;
  }
  requests_.begin(key, WallMs{request[3].to_int64()});
  open_.emplace(from, key);
  if (savepoint_) savepoint_->key = key;
  if (overhead_) *overhead_ += external_form(key).size() + kRequestEntryBytes;
  unsaved_.insert(key);
  last_call_ = from;
  must_save_ = must_save_ || request[4].is_atom("true");
  return request[5];
}

bool ServerLayer::take(const Term& message) {
  if (message.is_tagged("$forget", 2)) return requests_.forget(message[1]), true;
  if (!message.is_tagged("$gen_cast", 2)) return false;
  used_at_ = steady_time(strand_);
  if (!message[1].is_atom("$passivate")) return false;
  stop(tuple(atom("shutdown"), atom("passivated")));
  return true;
}

void ServerLayer::reply(const Term& from, Term value) {
  const auto open = open_.extract(from);
  if (open.empty()) return replies_.push_back({from, std::move(value), std::nullopt});
  const Term result = ok_answer(std::move(value));
  requests_.answer(open.mapped(), result);
  if (overhead_) *overhead_ += external_form(result).size();
  // It has been saved as a request without a reply.
  must_save_ = must_save_ || !unsaved_.contains(open.mapped());
  replies_.push_back({from, result, open.mapped()});
}

void ServerLayer::blame_last_call(const Term& reason) {
  if (!last_call_ || !open_.contains(*last_call_)) return;
  strand_.act({ChildAction::Kind::reply, *last_call_,
               tuple(atom("$served"), atom("none"), tuple(atom("failed"), reason))});
}

// ---- saving ----------------------------------------------------------------------------------

bool ServerLayer::surely_fits(const Term& state) {
  if (!overhead_) overhead_ = external_form(tuple(strand_.child().id, requests_.to_term())).size();
  return *overhead_ + external_form(state).size() <= kSurelyFitsBytes;
}

void ServerLayer::note_change() {
  Term state = current_state();
  must_save_ = must_save_ || state != saved_state_;
  if (is_saving_) return;
  const bool has_grown =
      must_save_ && (!savepoint_ || savepoint_->key || state != savepoint_->state);
  if (has_grown && !surely_fits(state)) return settle();
  savepoint_ = {std::move(state), replies_.size(), must_save_};
}

void ServerLayer::settle() {
  if (is_saving_) return;
  const Term state = current_state();
  std::optional<Savepoint> savepoint = std::exchange(savepoint_, Savepoint{state});
  overhead_.reset();
  if (!std::exchange(must_save_, false) && state == saved_state_) {
    for (const Reply& reply : std::exchange(replies_, {})) {
      if (reply.key && unsaved_.erase(*reply.key) > 0) requests_.forget(*reply.key);
      send(reply);
    }
    if (stop_reason_) throw GenServer::Exit{*stop_reason_};
    return;
  }
  Save save{std::exchange(replies_, {}), std::exchange(saved_state_, state), std::move(savepoint)};
  unsaved_.clear();
  is_saving_ = true;
  strand_.request({ChildAction::Kind::checkpoint, {}, tuple(to_record(state), Term())},
                  [this, save = std::move(save)](const Answer& answer) { saved(save, answer); });
}

// The saved state must not have an entry for the request that is only about to run.
void ServerLayer::settle_earlier() {
  if (replies_.empty() && current_state() == saved_state_) return;
  const auto open = last_call_ ? open_.find(*last_call_) : open_.end();
  const Savepoint next = std::exchange(savepoint_, std::nullopt).value_or(Savepoint{});
  const auto settle_without_next = [&] {
    settle();
    savepoint_ = {.state = saved_state_, .from = next.from, .key = next.key};
  };
  if (open == open_.end()) return settle_without_next();
  const Term key = open->second;
  const WallMs until = requests_.until(key);
  const bool must_save = must_save_;
  requests_.forget(key);
  settle_without_next();
  requests_.begin(key, until);
  unsaved_.insert(key);
  must_save_ = must_save;
}

// Callers repeat their requests at the successor, unless the store has refused this very state.
void ServerLayer::saved(const Save& save, const Answer& answer) {
  is_saving_ = false;
  if (answer.ok) {
    for (const Reply& reply : save.replies) send(reply);
    return;
  }
  const Term reason = tuple(atom("not_saved"), answer.value[1]);
  last_call_.reset();
  if (reason[1].is_binary() && undo_last_message(save, reason)) return settle();
  for (const Reply& reply : save.replies)
    if (reply.key && reason[1].is_binary())
      send({reply.from, tuple(atom("failed"), reason), reply.key});
  throw GenServer::Exit{tuple(atom("shutdown"), reason)};
}

// Returns false if more than that message depends on the refused state, or if the worker does not
// return to the earlier one.
bool ServerLayer::undo_last_message(const Save& refused, const Term& reason) {
  if (!refused.savepoint || !replies_.empty() || current_state() != saved_state_) return false;
  const Savepoint& before = *refused.savepoint;
  const auto later = refused.replies.begin() + static_cast<std::ptrdiff_t>(before.replies);
  const auto is_for_another = [&](const Reply& reply) { return reply.from != before.from; };
  if (std::any_of(later, refused.replies.end(), is_for_another)) return false;
  // Only an exit reaches a plain caller without an alias.
  if (before.from && !before.key && (*before.from)[1].type() != TermType::list) return false;
  worker_.load_state(before.state);
  if (current_state() != before.state) return false;

  saved_state_ = refused.replaced;
  must_save_ = before.must_save;
  replies_.assign(refused.replies.begin(), later);
  savepoint_.reset();
  if (before.from && before.key) {
    requests_.forget(*before.key);
    open_.erase(*before.from);
    replies_.push_back({*before.from, tuple(atom("failed"), reason), before.key});
  } else if (before.from) {
    strand_.act({ChildAction::Kind::fail_call, *before.from, reason});
  } else {
    const std::string why(reason[1].bytes());
    strand_.act({ChildAction::Kind::log,
                 {},
                 binary("a message was undone, since its state was not saved: " + why),
                 static_cast<std::uint64_t>(GenServer::Severity::warning)});
  }
  return true;
}

void ServerLayer::send(const Reply& reply) {
  if (!reply.key) return strand_.act({ChildAction::Kind::reply, reply.from, reply.value});
  const Term holder = requests_.has(*reply.key) ? strand_.pid() : atom("none");
  strand_.act({ChildAction::Kind::reply, reply.from, tuple(atom("$served"), holder, reply.value)});
}

void ServerLayer::await_idleness(Duration time) {
  strand_.request({ChildAction::Kind::start_timer, {}, {}, 0, time}, [this](const Answer&) {
    const Duration left = used_at_ + *options_.passivate_after - steady_time(strand_);
    const SupervisedChild& child = strand_.child();
    if (left <= Duration::zero() && open_.empty())
      strand_.act({ChildAction::Kind::send, child.supervisor,
                   tuple(atom("passivate"), child.id, strand_.pid())});
    const Duration period = *options_.passivate_after;
    await_idleness(left > Duration::zero() ? std::min(left, period) : period);
  });
}

}  // namespace supervisorring
