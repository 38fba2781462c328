#include "postgres/session.h"

#include <algorithm>
#include <array>
#include <set>

#include "store/postgres/schema.h"
#include "term/answer.h"

namespace supervisorring::postgres {

namespace {

constexpr Duration kRenewalInterval = std::chrono::milliseconds(900);
// A transaction takes no further request beyond these.
constexpr std::size_t kMaxRequests = 512, kMaxRequestBytes = 4u << 20;
// The position of kLockMember in the transaction that opens a session.
constexpr std::size_t kIdentityStatement = 3;

// A deadlock, or a lock that was not granted in time.
bool is_contention(const std::string& code) { return code.starts_with("40") || code == "55P03"; }

// The statement has failed because of its data, so others can succeed.
bool is_about_data(const std::string& code) {
  return std::ranges::any_of(std::array{"22", "23", "54", "XX"},
                             [&](const char* kind) { return code.starts_with(kind); });
}

std::size_t bytes_of(const Request& request) {
  std::size_t bytes = 0;
  for (const sql::Statement& statement : request.statements)
    for (const sql::Parameter& parameter : statement.parameters) bytes += parameter.value.size();
  return bytes;
}

}  // namespace

void Session::start(ProcessContext& context, MemberId member) {
  member_ = member;
  node_ = context.node_name().atom_name();
  open(context.time().now);
}

void Session::submit(ProcessContext& context, Request request) {
  const Instant now = context.time().now;
  const auto until = request.timeout ? std::optional(now + *request.timeout) : std::nullopt;
  queue_.push_back({std::move(request), until});
  send(now);
}

bool Session::may_take_over(Instant now) const {
  return !outage_ && now >= patient_until_ && now - renewed_ < kLease;
}

void Session::sweep(ProcessContext& context) {
  expire(context);
  if (phase_ == Phase::closed && !node_.empty()) open(context.time().now);
  else send(context.time().now);
}

// ---- sending ---------------------------------------------------------------------------------

sql::Statement Session::bound(sql::Statement statement) const {
  statement.parameters.insert(statement.parameters.begin(),
                              sql::bigint(static_cast<std::int64_t>(member_)));
  return statement;
}

sql::Statement Session::renewal() const {
  return bound({kRenewLease, {sql::text(node_), sql::bigint(kLease.count())}});
}

void Session::open(Instant now) {
  phase_ = Phase::opening;
  renewing_ = now;
  connection_.open({bound({kConfigure, {sql::text(schema_)}}), bound({kCreateTables}),
                    bound({kEndSessions, {sql::boolean(true)}}), bound({kLockMember}),
                    bound({kReviseTables}), renewal()});
}

void Session::send(Instant now) {
  const bool renews = now - renewed_ >= kRenewalInterval;
  if (phase_ != Phase::idle || (queue_.empty() && !renews)) return;
  sql::Transaction transaction;
  if (renews) transaction = {bound({kEndSessions, {sql::boolean(false)}}), renewal()};
  renewing_ = renews ? std::optional(now) : std::nullopt;
  for (std::size_t bytes = 0;
       !queue_.empty() && sent_.size() < kMaxRequests && bytes < kMaxRequestBytes;
       queue_.pop_front()) {
    bytes += bytes_of(queue_.front().request);
    sent_.push_back(std::move(queue_.front()));
  }
  for (auto next = sent_.begin(); next != sent_.end();) {
    if (next->request.by_arrays) {
      next = add_by_arrays(transaction, next);
      continue;
    }
    next->statement = transaction.size();
    for (const sql::Statement& each : next->request.statements) transaction.push_back(bound(each));
    ++next;
  }
  phase_ = Phase::busy;
  connection_.execute(std::move(transaction));
}

// Returns the first request that does not share the statement.
Session::Queue::iterator Session::add_by_arrays(sql::Transaction& transaction,
                                                Queue::iterator next) {
  const sql::Statement& first = next->request.statements.front();
  std::vector<std::vector<BytesView>> arrays(first.parameters.size());
  std::set<std::pair<BytesView, BytesView>> rows;
  for (; next != sent_.end() && next->request.by_arrays; ++next) {
    const auto& [text, parameters] = next->request.statements.front();
    if (text != first.text || !rows.emplace(parameters[0].value, parameters[1].value).second) break;
    next->statement = transaction.size();
    next->position = static_cast<std::int64_t>(rows.size());
    for (std::size_t i = 0; i < arrays.size(); ++i) arrays[i].push_back(parameters[i].value);
  }
  sql::Statement shared{first.text};
  for (const auto& array : arrays) shared.parameters.push_back(sql::bytea_array(array));
  transaction.push_back(bound(std::move(shared)));
  return next;
}

// ---- outcomes --------------------------------------------------------------------------------

void Session::handle(ProcessContext& context, const sql::Event& event) {
  if (phase_ == Phase::closed) return;
  if (const auto* news = std::get_if<sql::Notified>(&event)) {
    listener_.notified(context, news->payloads);
  } else if (const auto* end = std::get_if<sql::Lost>(&event)) {
    for (Queued& each : sent_) each.attempt = Attempt::repeated;
    lost(context, end->why);
  } else if (const auto* abort = std::get_if<sql::Aborted>(&event)) {
    aborted(context, *abort);
  } else if (phase_ == Phase::opening) {
    opened(context, std::get<sql::Committed>(event).results);
  } else {
    committed(context, std::get<sql::Committed>(event).results);
  }
  send(context.time().now);
}

void Session::opened(ProcessContext& context, const sql::Results& results) {
  const sql::Rows& rows = results.at(kIdentityStatement);
  const std::string identity(rows.empty() ? "" : rows.front().bytes(1));
  if (!identity_.empty() && identity != identity_) {
    connection_.close();
    return lost(context, "its tables have been replaced: restart this node to use them");
  }
  identity_ = identity;
  renewed_ = *renewing_;
  if (outage_) patient_until_ = context.time().now + kLease;
  listener_.resumed(context);
  phase_ = Phase::idle;
}

// The phase stays `busy` until all are answered, so that what they submit shares a transaction.
void Session::committed(ProcessContext& context, const sql::Results& results) {
  const Instant now = context.time().now;
  if (std::exchange(outage_, std::nullopt))
    context.log(LogLevel::notice, "PostgreSQL is available again");
  if (renewing_ && now - std::exchange(renewed_, *renewing_) >= kLease) {
    patient_until_ = now + kLease;
    listener_.resumed(context);
  }
  std::set<std::pair<std::size_t, std::int64_t>> written;
  for (const Queued& each : sent_)
    if (each.request.by_arrays && each.position == 1)
      for (const sql::Row& row : results.at(each.statement))
        written.emplace(each.statement, row.bigint(0));
  for (const Queued& each : std::exchange(sent_, {})) {
    const Request& request = each.request;
    const auto first = results.begin() + static_cast<std::ptrdiff_t>(each.statement);
    const sql::Rows one(written.count({each.statement, each.position}));
    const Outcome outcome{
        request.by_arrays ? std::span(&one, 1) : std::span(first, request.statements.size()),
        each.attempt};
    const Term answer = request.conclude ? request.conclude(context, outcome) : atom("ok");
    if (request.answer) request.answer(context, answer);
  }
  phase_ = Phase::idle;
}

void Session::aborted(ProcessContext& context, const sql::Aborted& abort) {
  const auto is_culprit = [&](const Queued& each) {
    return abort.statement >= each.statement &&
           abort.statement < each.statement + each.request.statements.size();
  };
  const bool has_culprit = is_about_data(abort.code) && std::ranges::any_of(sent_, is_culprit);
  if (phase_ == Phase::opening || !(has_culprit || is_contention(abort.code))) {
    connection_.close();
    return lost(context, abort.why);
  }
  if (has_culprit) context.log(LogLevel::error, "PostgreSQL has refused a request: " + abort.why);
  for (Queued& each : std::exchange(sent_, {})) {
    if (!has_culprit || !is_culprit(each)) sent_.push_back(std::move(each));
    else if (each.request.answer)
      each.request.answer(context, error_answer(each.attempt == Attempt::first
                                                    ? Term::binary("PostgreSQL: " + abort.why)
                                                    : atom("not_replicated")));
  }
  take_back_sent();
  phase_ = Phase::idle;
}

void Session::lost(ProcessContext& context, const std::string& why) {
  phase_ = Phase::closed;
  take_back_sent();
  if (!outage_ || outage_->why != why)
    context.log(LogLevel::warning, "PostgreSQL is not available: " + why);
  outage_ = Outage{why, outage_ ? outage_->since : context.time().now};
}

void Session::take_back_sent() {
  queue_.insert(queue_.begin(), std::make_move_iterator(sent_.begin()),
                std::make_move_iterator(sent_.end()));
  sent_.clear();
}

void Session::expire(ProcessContext& context) {
  const Instant now = context.time().now;
  std::vector<std::pair<Request::Answer, const char*>> answers;
  // Returns true if the request is dropped.
  const auto time_out = [&](Queued& each, bool is_sent) {
    if (!each.until || *each.until > now) return false;
    each.until.reset();
    const bool stays =
        is_sent || each.attempt == Attempt::repeated || each.request.outlasts_timeout;
    answers.emplace_back(std::exchange(each.request.answer, {}),
                         stays ? "not_replicated" : "store_unavailable");
    return !stays;
  };
  for (Queued& each : sent_) time_out(each, true);
  for (Queued& each : std::exchange(queue_, {}))
    if (!time_out(each, false)) queue_.push_back(std::move(each));
  for (const auto& [answer, why] : answers)
    if (answer) answer(context, error_answer(atom(why)));
}

}  // namespace supervisorring::postgres
