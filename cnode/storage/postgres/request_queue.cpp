#include "storage/postgres/request_queue.h"

#include <algorithm>
#include <set>
#include <unordered_set>
#include <utility>

namespace supervisorring::postgres {
namespace {

// A transaction takes no further request beyond these.
constexpr std::size_t kMaxRequests = 512, kMaxRequestBytes = 4u << 20;

std::size_t bytes_of(const Request& request) {
  std::size_t bytes = 0;
  for (const sql::Statement& statement : request.statements)
    for (const sql::Parameter& parameter : statement.parameters) bytes += parameter.value.size();
  return bytes;
}

std::string_view subject_of(const Request& request) {
  if (!request.subject.empty() || request.statements.empty()) return request.subject;
  const auto& parameters = request.statements.front().parameters;
  if (parameters.empty() || parameters.front().type != sql::Type::bytea) return {};
  return parameters.front().value;
}

}  // namespace

void RequestQueue::add(Request request, Instant now) {
  const auto until = request.timeout ? std::optional(now + *request.timeout) : std::nullopt;
  waiting_.push_back({.request = std::move(request),
                      .number = ++numbers_,
                      .added = now,
                      .until = until,
                      .company = kMaxRequests});
}

Duration RequestQueue::longest_wait(Instant now) const {
  Duration longest{};
  for (const Queue* const queue : {&waiting_, &sent_})
    if (!queue->empty()) longest = std::max(longest, now - queue->front().added);
  return longest;
}

void RequestQueue::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  std::vector<std::pair<Request::Answer, StoreError>> answers;
  // Returns true if the request is dropped.
  const auto time_out = [&](Queued& each, bool is_sent) {
    if (!each.until || *each.until > now) return false;
    each.until.reset();
    const bool may_take_effect =
        !each.request.sequel &&
        (is_sent || each.attempt == Attempt::repeated || each.request.outlasts_timeout);
    answers.emplace_back(
        std::exchange(each.request.answer, {}),
        may_take_effect ? StoreError::not_replicated : StoreError::store_unavailable);
    each.is_abandoned = !may_take_effect || !each.request.is_repeatable;
    return each.is_abandoned;
  };
  for (Queued& each : sent_) time_out(each, true);
  for (auto each = waiting_.begin(); each != waiting_.end();)
    each = time_out(*each, false) ? waiting_.erase(each) : std::next(each);
  // Otherwise many locked rows at the front would keep the later suspects from their turn.
  const bool have_all_tried = !has_untried_;
  for (Queued& each : waiting_)
    if (have_all_tried && each.standing == Standing::parked) {
      each.standing = Standing::suspect;
      expects_locks_ = true;
    }
  for (const auto& [answer, why] : answers)
    if (answer) answer(context, why);
}

// ---- sending ---------------------------------------------------------------------------------

bool RequestQueue::choose() {
  if (expects_locks_)
    expects_locks_ = std::ranges::any_of(
        waiting_, [](const Queued& each) { return each.standing != Standing::ordinary; });
  for (int turns = 0; turns < 2 && sent_.empty(); ++turns) {
    turn_ = turn_ == Standing::ordinary && expects_locks_ ? Standing::suspect : Standing::ordinary;
    choose(turn_);
    if (turn_ == Standing::suspect) has_untried_ = !sent_.empty();
  }
  return !sent_.empty();
}

void RequestQueue::choose(Standing standing) {
  std::unordered_set<std::string_view> passed;
  std::size_t bytes = 0, most = kMaxRequests;
  for (auto next = waiting_.begin();
       next != waiting_.end() && sent_.size() < most && bytes < kMaxRequestBytes;) {
    const auto each = next++;
    const std::string_view subject = subject_of(each->request);
    // An empty request without a subject waits for all before it.
    if (subject.empty() && each->request.statements.empty() && each != waiting_.begin()) continue;
    if (each->standing != standing || each->company <= sent_.size() || passed.contains(subject)) {
      if (!subject.empty()) passed.insert(subject);
      continue;
    }
    if (each->request.sequel) passed.insert(subject);
    bytes += bytes_of(each->request);
    most = std::min(most, each->company);
    sent_.splice(sent_.end(), waiting_, each);
  }
}

void RequestQueue::append_chosen(sql::Transaction& transaction) {
  for (auto next = sent_.begin(); next != sent_.end();) {
    if (next->request.by_arrays) {
      next = append_by_arrays(transaction, next);
      continue;
    }
    next->statement = transaction.size();
    for (const sql::Statement& each : next->request.statements) transaction.push_back(each);
    ++next;
  }
}

// Returns the first request that does not share the statement.
RequestQueue::Queue::iterator RequestQueue::append_by_arrays(sql::Transaction& transaction,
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
  transaction.push_back(std::move(shared));
  return next;
}

// ---- outcomes --------------------------------------------------------------------------------

void RequestQueue::committed(ProcessContext& context, const sql::Results& results) {
  std::set<std::pair<std::size_t, std::int64_t>> written;
  for (const Queued& each : sent_)
    if (each.request.by_arrays && each.position == 1)
      for (const sql::Row& row : results.at(each.statement))
        written.emplace(each.statement, row.bigint(0));
  Queue continued;
  for (Queued& each : std::exchange(sent_, {})) {
    Request& request = each.request;
    const auto first = results.begin() + static_cast<std::ptrdiff_t>(each.statement);
    const sql::Rows one(written.count({each.statement, each.position}));
    const Outcome outcome{
        request.by_arrays ? std::span(&one, 1) : std::span(first, request.statements.size()),
        each.attempt};
    if (request.sequel) {
      request.statements = std::exchange(request.sequel, {})(outcome);
      each.attempt = Attempt::first;
      continued.push_back(std::move(each));
      continue;
    }
    const StoreResult answer =
        request.conclude ? request.conclude(context, outcome) : StoreResult::ok();
    if (request.answer) request.answer(context, answer);
  }
  sent_ = std::move(continued);
  rolled_back();
}

bool RequestQueue::contended(std::size_t statement) {
  const auto suspects = static_cast<std::size_t>(
      std::ranges::count_if(sent_, [&](const Queued& each) { return each.has(statement); }));
  for (Queued& each : sent_) {
    if (!each.has(statement)) continue;
    each.standing = suspects == 1 ? Standing::parked : Standing::suspect;
    each.company = (suspects + 1) / 2;
    expects_locks_ = true;
  }
  rolled_back();
  return suspects > 0;
}

// A request for which nobody waits, such as a release, has to succeed in the end.
bool RequestQueue::refused(ProcessContext& context, std::size_t statement, const std::string& why) {
  const auto has_it = [&](const Queued& each) { return each.has(statement); };
  const auto found = std::ranges::find_if(sent_, has_it);
  if (std::ranges::count_if(sent_, has_it) != 1 ||
      !(found->request.answer || found->request.timeout))
    return contended(statement);
  const Queued culprit = std::move(*found);
  sent_.erase(found);
  rolled_back();
  if (culprit.request.answer)
    culprit.request.answer(context, culprit.attempt == Attempt::first
                                        ? StoreResult::permanent("PostgreSQL: " + why)
                                        : StoreError::not_replicated);
  return true;
}

void RequestQueue::rolled_back() {
  sent_.remove_if([](const Queued& each) { return each.is_abandoned; });
  waiting_.merge(sent_, [](const Queued& a, const Queued& b) { return a.number < b.number; });
}

void RequestQueue::outcome_lost(ProcessContext& context) {
  std::vector<Request::Answer> answers;
  for (Queued& each : sent_) {
    each.attempt = Attempt::repeated;
    if (each.request.is_repeatable) continue;
    each.is_abandoned = true;
    if (each.request.answer) answers.push_back(std::move(each.request.answer));
  }
  rolled_back();
  for (const Request::Answer& answer : answers) answer(context, StoreError::not_replicated);
}

}  // namespace supervisorring::postgres
