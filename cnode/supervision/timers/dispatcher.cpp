#include "supervision/timers/dispatcher.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "supervision/timers/message_delivery.h"
#include "supervision/timers/peer_note.h"
#include "supervision/timers/receipt_check.h"
#include "supervision/timers/timer_firing.h"

namespace supervisorring {
namespace {

// What is due later is left to the scan, which by then finds it on the disk.
constexpr Duration kAlarmHorizon = std::chrono::seconds(3);
// The scan is crowded at the first number. Beyond the second, hints are left for it to find again.
constexpr std::size_t kAlarmsOfScan = 5'000, kMaxAlarms = 20'000;
// Other work gets the node's thread between two pages.
constexpr Duration kPagePause = std::chrono::milliseconds(10);
// In a burst, calls compete with so many activations, and wait for so many timers of their server.
constexpr std::size_t kMaxWaking = 32, kTimersAtOnce = 8;
// Quick timers share their writes, up to all that a listing has, while they take less than this.
constexpr Duration kTimersTake = std::chrono::milliseconds(100);
constexpr std::size_t kMostMoreTimers = 120;
// A server that takes longer to start, or then to answer, is slow by itself and must not hold up
// the others.
constexpr Duration kActivationCountsFor = std::chrono::milliseconds(500);
constexpr Duration kHandlersCountFor = std::chrono::milliseconds(10);
// Each listing names the busy queues, so a server with more of them is listed less often.
constexpr std::size_t kManyBusyQueues = 1'024;
constexpr Duration kWakeAgainAfter = std::chrono::milliseconds(100);

// Each receipt is a queue of its own, but one delivery checks all those of a listing.
std::vector<DueQueue> with_receipts_joined(std::vector<DueQueue> listed) {
  std::vector<DueQueue> queues;
  DueQueue receipts;
  for (DueQueue& queue : listed) {
    const MessageRow& first = queue.rows.front();
    if (first.queue.kind() == RowKind::receipt) receipts.rows.push_back(first);
    else queues.push_back(std::move(queue));
  }
  if (!receipts.rows.empty()) queues.push_back(std::move(receipts));
  return queues;
}

template <class... Arguments>
std::shared_ptr<Delivery> make_delivery(RowKind kind, Arguments&&... given) {
  switch (kind) {
    case RowKind::timer: return std::make_shared<TimerFiring>(std::forward<Arguments>(given)...);
    case RowKind::message:
      return std::make_shared<MessageDelivery>(std::forward<Arguments>(given)...);
    case RowKind::receipt: return std::make_shared<ReceiptCheck>(std::forward<Arguments>(given)...);
    default: return std::make_shared<Delivery>(std::forward<Arguments>(given)...);
  }
}

}  // namespace

class Dispatcher::Clock final : public Process {
 public:
  explicit Clock(Dispatcher& dispatcher) : dispatcher_(dispatcher) {}
  void handle_message(ProcessContext& context, const Term&) override {
    dispatcher_.timer_.reset();
    dispatcher_.advance(context);
  }

 private:
  Dispatcher& dispatcher_;
};

Dispatcher::Dispatcher(const MemberSettings& settings, const MemberClocks& clocks,
                       const Peers& peers, const ViewDriver& views, const Supervisors& supervisors,
                       OwnerResolver& resolver, Store& store, ChildFaults& faults,
                       NativeRuntime& native)
    : settings_(settings),
      clocks_(clocks),
      peers_(peers),
      views_(views),
      supervisors_(supervisors),
      resolver_(resolver),
      access_(settings, peers, views, supervisors, resolver, store),
      senders_([this](ProcessContext& own, const Term& sender, ServerAccess::Rows then) {
        access_.read(own, sender, std::move(then), RowKind::message);
      }),
      scanner_(store, [this](ProcessContext& in, const auto& page) { found(in, page); }),
      census_(store, views),
      audit_(store, access_, clocks.history()),
      suspects_(peers, views, native),
      guard_(peers, views, access_, suspects_, faults),
      delivery_parts_{access_,  windows_,
                      senders_, suspects_,
                      guard_,   clocks.history(),
                      burials_, std::bind_front(&Dispatcher::report_dead_letter, this)} {}

// ---- for operators ---------------------------------------------------------------------------

bool Dispatcher::is_delivering(const Term& server) const {
  const auto open = wakeups_.find(server);
  return open != wakeups_.end() && !open->second->busy.empty();
}

bool Dispatcher::has_deliveries() const {
  return std::ranges::any_of(wakeups_, [](const auto& each) {
    return each.second->phase == Wakeup::Phase::listing || !each.second->busy.empty();
  });
}

void Dispatcher::supersede(ProcessContext& context, const Term& server) {
  if (const auto open = wakeups_.find(server); open != wakeups_.end())
    end_wakeup(context, WakeupPtr(open->second), Retry::no);
}

// Only a BEAM has telemetry. The one of the dead letter's server is preferred.
void Dispatcher::report_dead_letter(ProcessContext& context, const Term& node,
                                    const Term& details) const {
  const PeerInfo* const peer = peers_.find(node);
  if (peer != nullptr && peer->is_beam())
    send_peer_note(context, node, tuple(atom("dead_letter"), details));
  else settings_.host->dead_letter(details);
}

// ---- hints -----------------------------------------------------------------------------------

Store::Answer Dispatcher::watching(ProcessContext& context, const ChildKey& child, Role role,
                                   const Commit& commit, Store::Answer then) {
  WallMs first = kParked;
  for (const store::SideRow& row : commit.edits.put)
    if (kind_of_row(row.name)) first = std::min(first, wall_ms(row.due));
  if (first == kParked || role != Role::holder) return then;
  return [this, child, first, began = wall_ms(context), then = std::move(then)](
             ProcessContext& in, const StoreResult& result) {
    if (result) set_alarm(in, tuple(child.supervisor, child.id), first, began);
    then(in, result);
  };
}

std::optional<Result<bool>> Dispatcher::handle(ProcessContext& context, const Term& node,
                                               const Term& body) {
  if (suspects_.handle(context, node, body)) return Result<bool>(true);
  if (body.is_tagged("dead_letter", 2) && body[1].is_map() && body[1].find("message") != nullptr) {
    settings_.host->dead_letter(body[1]);
    return Result<bool>(true);
  }
  return std::nullopt;
}

void Dispatcher::abandon_deliveries(ProcessContext& context) {
  ++pauses_;
  audit_.rows_arrived(context.time().now);
  senders_.clear();
  access_.forget_pids();
  scanner_.rewind();
  while (!wakeups_.empty()) end_wakeup(context, WakeupPtr(wakeups_.begin()->second), Retry::yes);
}

bool Dispatcher::can_work() const { return views_.view() != nullptr && !peers_.ring.minority(); }

// A wakeup may be waiting for a member that has failed, so it begins again with new owners.
void Dispatcher::follow_placements(ProcessContext& context) {
  auto before = std::exchange(placements_, {});
  if (!can_work()) return;
  for (const auto& [name, sup] : supervisors_)
    if (access_.supervisor(sup->name) != nullptr)
      placements_[sup->name] = {views_.core().number_for(sup->name),
                                views_.is_active_for(sup->name), resolver_.ring_of(*sup)};
  if (placements_.empty() || placements_ == before) return;
  access_.forget_pids();
  audit_.rows_arrived(context.time().now);
  scanner_.rewind();
  std::vector<WakeupPtr> outdated;
  for (const auto& [server, wakeup] : wakeups_) {
    const Term supervisor = key_of_server(server).supervisor;
    const auto current = placements_.find(supervisor);
    if (current == placements_.end() || current->second != before[supervisor])
      outdated.push_back(wakeup);
  }
  for (const WakeupPtr& wakeup : outdated) end_wakeup(context, wakeup, Retry::yes);
}

void Dispatcher::tick(ProcessContext& context) {
  suspects_.tick(context);
  windows_.forget_idle(context.time().now);
  std::erase_if(held_, [&](const auto& each) { return each.second <= context.time().now; });
  follow_placements(context);
  if (placements_.empty()) return;
  guard_.tick(context);
  if (!pid_) return scanner_.probe(context);
  if (clock_steps_ != clocks_.history().steps()) clock_stepped(context);
  context.run_in(*pid_, [this](ProcessContext& own) { audit_.tick(own); });
  senders_.expire(context.time().now);
  census_.count(context);
  nudge(context);
}

void Dispatcher::clock_stepped(ProcessContext& context) {
  clock_steps_ = clocks_.history().steps();
  while (!agenda_.empty() && agenda_.rbegin()->first > wall_ms(context) + kAlarmHorizon)
    take_alarm(Term(agenda_.rbegin()->second));
  scanner_.rewind();
  audit_.clock_stepped(context.time().now);
}

void Dispatcher::found(ProcessContext& context, const std::vector<Store::Due>& page) {
  for (const auto& [row, child] : page) {
    const Term server = tuple(child.supervisor, child.id);
    const auto kind = kind_of_row(row.name);
    if (!kind) continue;
    // A receipt whose turn is beyond the horizon is found again among the overdue rows.
    const WallMs turn = turn_of(*kind, wall_ms(row.due));
    if (turn <= wall_ms(context) + kAlarmHorizon && access_.owns(context, server))
      set_alarm(context, server, turn);
  }
  scan_at_ = context.time().now + kPagePause;
  nudge(context);
}

// A server has one alarm, and the wakeup learns when the next row is due.
void Dispatcher::set_alarm(ProcessContext& context, const Term& server, WallMs due,
                           WallMs confirmed) {
  if (due > wall_ms(context) + kAlarmHorizon) return;
  if (const auto known = alarms_.find(server); known != alarms_.end())
    due = std::min(due, known->second.entry->first);
  else if (alarms_.size() >= kMaxAlarms) return;
  confirmed = std::max(confirmed, take_alarm(server));
  alarms_.emplace(server, Alarm{agenda_.emplace(due, server), confirmed});
  nudge(context);
}

// Returns its `confirmed`.
WallMs Dispatcher::take_alarm(const Term& server) {
  const auto alarm = alarms_.extract(server);
  if (alarm.empty()) return {};
  agenda_.erase(alarm.mapped().entry);
  return alarm.mapped().confirmed;
}

void Dispatcher::nudge(ProcessContext& context) {
  if (!pid_) pid_ = context.spawn(std::make_unique<Clock>(*this), {.of_the_node = true});
  if (!pid_ || std::exchange(is_nudged_, true)) return;
  context.run_in(*pid_, [this](ProcessContext& own) {
    is_nudged_ = false;
    advance(own);
  });
}

void Dispatcher::advance(ProcessContext& context) {
  const Instant now = context.time().now;
  if (!can_work() || is_barred_(now)) return;
  if (now < scan_at_) wake_at(context, scan_at_ - now);
  else if (alarms_.size() < kMaxAlarms - kAlarmsOfScan)
    scanner_.scan(context, DueScanner::Crowded{alarms_.size() >= kAlarmsOfScan});
  std::erase_if(waking_, [&](const WakeupPtr& wakeup) {
    return wakeup->phase == Wakeup::Phase::over || now >= wakeup->counts_until ||
           (wakeup->phase == Wakeup::Phase::running_deliveries && wakeup->timers == 0);
  });
  while (!agenda_.empty()) {
    const WallMs first = agenda_.begin()->first;
    if (first > wall_ms(context))
      return wake_at(context, (first - WallMs{}) - context.ring_time()->at(context.time()));
    // Every other turn goes to the alarm that has just become due, which a backlog would make late.
    const auto [due, server] =
        *(takes_newest_ ? std::prev(agenda_.upper_bound(wall_ms(context))) : agenda_.begin());
    if (held_.contains(server)) {
      take_alarm(server);
      set_alarm(context, server, wall_ms(context) + kWakeAgainAfter);
    } else if (const auto open = wakeups_.find(server); open != wakeups_.end()) {
      const WakeupPtr wakeup = open->second;
      wakeup->confirmed = std::max(wakeup->confirmed, take_alarm(server));
      wakeup->has_news = true;
      go_on(context, wakeup);
    } else if (waking_.size() < kMaxWaking) {
      takes_newest_ = !takes_newest_;
      if (suspects_.was_due_at_death(context, due) && !access_.recent_pid(context, server))
        guard_.suspect(server);
      begin_wakeup(context, server, take_alarm(server));
    } else {
      return wake_at(context, kHandlersCountFor);
    }
  }
}

void Dispatcher::wake_at(ProcessContext& context, Duration delay) {
  const Instant at = context.time().now + delay;
  if (timer_ && timer_->first <= at) return;
  if (timer_) context.cancel_timer(timer_->second);
  timer_.emplace(at, context.send_after(delay, context.self(), atom("alarm")));
}

// ---- wakeups ---------------------------------------------------------------------------------

void Dispatcher::begin_wakeup(ProcessContext& context, const Term& server, WallMs confirmed) {
  const Term supervisor = key_of_server(server).supervisor;
  if (access_.supervisor(supervisor) == nullptr) return;
  // Otherwise the next tick would take the first placement for a change, and end this wakeup.
  if (!placements_.contains(supervisor)) follow_placements(context);

  const auto wakeup = std::make_shared<Wakeup>(
      Wakeup{server, context.time().now + kActivationCountsFor, confirmed});
  wakeups_[server] = wakeup;
  waking_.push_back(wakeup);
  const auto cached = access_.recent_pid(context, server);
  if (!cached) return activate(context, wakeup);
  wakeup->is_cached_pid = true;
  activated(context, wakeup, *cached);
}

void Dispatcher::activated(ProcessContext& context, const WakeupPtr& wakeup, const Term& pid) {
  wakeup->pid = pid;
  wakeup->counts_until = context.time().now + kHandlersCountFor;
  wakeup->phase = Wakeup::Phase::running_deliveries;
  go_on(context, wakeup);
}

// A server that cannot start is left to the next scan.
void Dispatcher::activate(ProcessContext& context, const WakeupPtr& wakeup) {
  wakeup->phase = Wakeup::Phase::activating;
  wakeup->counts_until = context.time().now + kActivationCountsFor;
  wakeup->has_news = true;
  guard_.activate(context, wakeup->server, [this, wakeup](ProcessContext& own, const auto& answer) {
    if (wakeup->phase == Wakeup::Phase::over) return;
    if (answer.kind == ServerAnswer::Kind::replied) return activated(own, wakeup, answer.value);
    wakeup->phase = Wakeup::Phase::running_deliveries;
    instance_lost(own, wakeup, Retry{answer.kind == ServerAnswer::Kind::unavailable});
  });
}

void Dispatcher::go_on(ProcessContext& context, const WakeupPtr& wakeup) {
  if (wakeup->phase != Wakeup::Phase::running_deliveries || wakeup->timers > 0) return;
  if (!wakeup->has_news && wakeup->busy.empty()) return end_wakeup(context, wakeup, Retry::no);
  if (!wakeup->has_news) return nudge(context);
  const Instant now = context.time().now;
  if (held_.contains(wakeup->server) || is_barred_(now) ||
      (wakeup->busy.size() >= kManyBusyQueues && now < wakeup->listed_at + kWakeAgainAfter))
    return set_alarm(context, wakeup->server, wall_ms(context) + kWakeAgainAfter);
  wakeup->listed_at = now;
  wakeup->has_news = false;
  wakeup->phase = Wakeup::Phase::listing;
  ++wakeup->listings;
  const WallMs confirmed = wakeup->pid.node() == context.node_name() ? wakeup->confirmed : WallMs{};
  std::vector<Term> busy(wakeup->busy.begin(), wakeup->busy.end());
  std::ranges::sort(busy, precedes);  // The simulator replays the bytes.
  access_.ask(context, wakeup->pid, TableQuery{std::move(busy)},
              [this, wakeup, confirmed](ProcessContext& own, const ServerAnswer& answer) {
                if (wakeup->phase == Wakeup::Phase::over) return;
                wakeup->phase = Wakeup::Phase::running_deliveries;
                const bool was_cached = std::exchange(wakeup->is_cached_pid, false);
                if (answer.kind == ServerAnswer::Kind::replied)
                  listed(own, wakeup, answer.value, confirmed);
                else if (was_cached) activate(own, wakeup);
                else instance_lost(own, wakeup, Retry::yes);
              });
}

void Dispatcher::listed(ProcessContext& context, const WakeupPtr& wakeup, const Term& answer,
                        WallMs confirmed) {
  TableListing listing;
  try {
    listing = TableListing::from(answer);
  } catch (const BadTerm& error) {
    context.log(LogLevel::error, "the timers and messages of " + to_text(wakeup->server, 300) +
                                     " cannot be read: " + error.what());
    return end_wakeup(context, wakeup, Retry::no);
  }
  const bool is_here = wakeup->pid.node() == context.node_name();
  if (listing.next_due && (is_here || access_.owns(context, wakeup->server))) {
    // The server goes by its own clock, which may be behind this one.
    const Duration pause = !listing.queues.empty() ? Duration{}
                           : is_here               ? std::chrono::milliseconds(1)
                                                   : kWakeAgainAfter;
    set_alarm(context, wakeup->server, std::max(*listing.next_due, wall_ms(context) + pause));
  }
  for (DueQueue& queue : with_receipts_joined(std::move(listing.queues)))
    run_delivery(context, wakeup, std::move(queue), confirmed);
  go_on(context, wakeup);
}

void Dispatcher::run_delivery(ProcessContext& context, const WakeupPtr& wakeup, DueQueue queue,
                              WallMs confirmed) {
  const RowKind kind = queue.rows.front().queue.kind();
  const bool is_timer = kind == RowKind::timer;
  if (is_timer && wakeup->timers >= kTimersAtOnce + wakeup->more_timers)
    return void(wakeup->has_news = true);
  if (is_timer) ++wakeup->timers;
  std::vector<Term> names;
  for (const MessageRow& row : queue.rows)
    if (wakeup->busy.insert(row.queue.term()).second) names.push_back(row.queue.term());
  const auto done = [this, wakeup, names, is_timer, listing = wakeup->listings](ProcessContext& own,
                                                                                Delivery::End end) {
    if (is_timer && --wakeup->timers == 0) {
      std::size_t& more = wakeup->more_timers;
      if (own.time().now - wakeup->listed_at > kTimersTake) more /= 2;
      else more = std::min(more + kTimersAtOnce, kMostMoreTimers);
    }
    for (const Term& name : names) wakeup->busy.erase(name);
    if (end == Delivery::End::lost) return instance_lost(own, wakeup, Retry::yes);
    // A later listing has left this queue out.
    if (end == Delivery::End::changed || listing != wakeup->listings) wakeup->has_news = true;
    go_on(own, wakeup);
  };
  const auto mandate = [this, wakeup, pauses = pauses_] {
    if (pauses != pauses_) return Delivery::Mandate::abandoned;
    return wakeup->phase == Wakeup::Phase::over ? Delivery::Mandate::superseded
                                                : Delivery::Mandate::current;
  };
  make_delivery(kind, delivery_parts_, wakeup->server, wakeup->pid, std::move(queue), mandate, done)
      ->start(context, confirmed);
}

// A wakeup outlasts the instance while it has deliveries, which a new wakeup would begin again.
void Dispatcher::instance_lost(ProcessContext& context, const WakeupPtr& wakeup, Retry retry) {
  if (wakeup->phase == Wakeup::Phase::over) return;
  if (wakeup->busy.empty() || !access_.owns(context, wakeup->server))
    return end_wakeup(context, wakeup, retry);
  wakeup->is_cached_pid = true;
  if (retry == Retry::yes) set_alarm(context, wakeup->server, wall_ms(context) + kWakeAgainAfter);
}

// The scan of a new owner finds what is left.
void Dispatcher::end_wakeup(ProcessContext& context, const WakeupPtr& wakeup, Retry retry) {
  if (std::exchange(wakeup->phase, Wakeup::Phase::over) == Wakeup::Phase::over) return;
  wakeups_.erase(wakeup->server);
  if (retry == Retry::yes && access_.owns(context, wakeup->server))
    set_alarm(context, wakeup->server, wall_ms(context) + kWakeAgainAfter);
  nudge(context);
}

}  // namespace supervisorring
