#include "supervision/timers/due_audit.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "supervision/timers/due_scanner.h"
#include "supervision/timers/row_times.h"
#include "worker/server/server_record.h"

namespace supervisorring {
namespace {

constexpr std::size_t kAuditedPage = 500, kOpenAuditRequests = 16, kMaxAuditedServers = 8'192;
// A tick may read so many small records. A page and a large record count as several.
constexpr std::int64_t kAuditBudget = 100, kUrgentAuditBudget = 5'000;
constexpr std::int64_t kCostOfAuditedPage = 25, kAuditedBytesPerUnit = 32 << 10;
// By then the index has the writes that were under way.
constexpr Duration kAuditDelay = std::chrono::seconds(2);
constexpr Duration kAuditRetry = std::chrono::seconds(3);

// Returns the latest time that the clock has shown at a write of the record, as far as its horizon
// and the replies to the dispatcher tell.
WallMs time_of_last_write(BytesView bytes) {
  const Result<Term> saved = decode_state(bytes);
  const auto record = saved ? ServerRecord::from(*saved) : std::nullopt;
  if (!record) return {};

  const auto in_range = [](WallMs time) { return std::clamp(time, WallMs{}, WallMs{kMaxTimerMs}); };
  try {
    const SavedRequests requests = record->requests();
    WallMs latest = in_range(requests.horizon);
    for (const auto& [key, entry] : requests.entries)
      if (key.is_reference() && entry.result == tuple(atom("ok"), atom("done")))
        latest = std::max(latest, in_range(entry.until) + -ServerAccess::kRequestLife);
    return latest;
  } catch (const BadTerm&) { return {}; }
}

}  // namespace

void DueAudit::rows_arrived(Instant now) { plan_pass(now, kAuditDelay); }

// The later passes find what the handlers that are running now will store.
void DueAudit::clock_stepped(Instant now) {
  starts_over_ = true;
  for (const Duration delay : {kAuditDelay, kLongestPostponement, ClockHistory::kSettlesAfter})
    plan_pass(now, delay);
}

void DueAudit::plan_pass(Instant now, Duration delay) {
  const auto near = planned_.lower_bound(now + delay / 2);
  if (near == planned_.end() || *near > now + delay) planned_.insert(now + delay);
}

void DueAudit::tick(ProcessContext& context) {
  const auto later = planned_.upper_bound(context.time().now);
  if (open_ == 0 && (starts_over_ || (!cursor_ && servers_.empty() && later != planned_.begin()))) {
    planned_.erase(planned_.begin(), later);
    is_urgent_ = std::exchange(starts_over_, false);
    cursor_ = store::DueRow{due_time(wall_ms(context) + RingTime::kTolerance), {}, {}};
    servers_.clear();
    seen_.clear();
  }
  budget_ = std::min<std::int64_t>(budget_, 0) + (is_urgent_ ? kUrgentAuditBudget : kAuditBudget);
  go_on(context);
}

void DueAudit::go_on(ProcessContext& context) {
  if (starts_over_) return;
  for (; !servers_.empty() && open_ < kOpenAuditRequests && budget_ > 0; servers_.pop_front())
    read_server(context, servers_.front());
  if (cursor_ && servers_.empty() && open_ == 0 && budget_ > 0) read_page(context);
}

void DueAudit::read_page(ProcessContext& context) {
  ++open_;
  budget_ -= kCostOfAuditedPage;
  store_.due(context, due_time(WallMs{2 * kMaxTimerMs}), *cursor_, kAuditedPage,
             [this, self = context.self()](ProcessContext& in, const auto& page) {
               in.run_in(self, [this, page](ProcessContext& own) {
                 --open_;
                 if (page) take_page(own, *page);
               });
             });
}

void DueAudit::take_page(ProcessContext& context, const std::vector<Store::Due>& page) {
  const WallMs last_receipt =
      wall_ms(context) + (kReleasedReceiptIsKept + 2 * RingTime::kTolerance);
  for (const auto& [row, child] : page) {
    const auto kind = kind_of_row(row.name);
    if (!kind || (kind == RowKind::receipt && wall_ms(row.due) <= last_receipt)) continue;
    const Term server = tuple(child.supervisor, child.id);
    if (access_.owns(context, server) && seen_.insert(server).second) servers_.push_back(server);
  }
  if (page.size() < kAuditedPage) cursor_.reset();
  else cursor_ = page.back().row;
  if (!cursor_ || seen_.size() > kMaxAuditedServers) seen_ = decltype(seen_)();
  go_on(context);
}

void DueAudit::read_server(ProcessContext& context, const Term& server) {
  ++open_;
  --budget_;
  const auto answered = [this, server](ProcessContext& own, const StoreResult& read) {
    --open_;
    if (read.is_temporary()) plan_pass(own.time().now, kAuditRetry);
    else correct(own, server, read);
    go_on(own);
  };
  store_.read(context, key_of_server(server), answer_in_caller(context, answered));
}

// It may be the present time that is wrong, so a row that can wait is left until that has settled.
void DueAudit::correct(ProcessContext& context, const Term& server, const StoreResult& read) {
  const auto rows = message_rows_in(read);
  if (!rows || rows->empty()) return;
  const BytesView record = read.value()[0].bytes();
  budget_ -= std::ssize(record) / kAuditedBytesPerUnit + std::ssize(*rows) / kAuditBudget;
  const WallMs now = wall_ms(context), written_at = time_of_last_write(record);
  TableGuard guard;
  std::vector<TableOperation> operations;
  for (const MessageRow& row : *rows) {
    const auto due = corrected_due(row, history_, now, written_at);
    if (!due || *due >= row.due) continue;
    if (*due > now + ClockHistory::kSettlesAfter && !history_.is_settled()) {
      plan_pass(context.time().now, ClockHistory::kSettlesAfter);
    } else {
      guard = table::has(row);
      operations.push_back(wait_until(row, *due, now));
    }
  }
  if (operations.empty()) return;
  const auto concluded = [this](ProcessContext& own, const ServerAnswer& answer) {
    const bool has_failed = answer.kind == ServerAnswer::Kind::failed;
    if (!answer.is("done"))
      plan_pass(own.time().now, has_failed ? ClockHistory::kSettlesAfter : kAuditRetry);
  };
  ++open_;
  access_.activate(context, server,
                   [this, concluded, now, change = TableChange{guard, std::move(operations)}](
                       ProcessContext& own, const ServerAnswer& pid) {
                     --open_;
                     if (pid.kind != ServerAnswer::Kind::replied) concluded(own, pid);
                     else access_.ask(own, pid.value, change, now, concluded);
                     go_on(own);
                   });
}

}  // namespace supervisorring
