#include "storage/embedded/replica.h"

#include "cluster/crdt/mutation.h"

namespace supervisorring::store {

namespace {

// A member that has missed the last changes of a writer learns of them within this time.
constexpr std::int64_t kTicksPerStatus = 20;

// So few departed writers cost little, and a member that was removed can return with a delta.
constexpr std::size_t kRetiredAtOnce = 4;

RecordPtr lost_record(const Key& key) {
  return std::make_shared<const Record>(Record{.key = key, .lost = true});
}

void fetch_now(Peer& peer, Instant now) {
  if (peer.has_more_pages) return;
  peer.fetch_at = std::min(now, peer.fetch_at.value_or(now));
  peer.overdue = {};
}

// A repair asks again by itself, and the record of an offer is fetched after its change.
void drop_arrivals(Peer& peer, Instant now) {
  if (peer.arrivals.page()) CatchUp::page_failed(peer, now);
  peer.arrivals.clear();
}

}  // namespace

Replica::Replica(Member self, Writer writer, Disk& disk, const Limits& limits)
    : writer_(writer),
      limits_(limits),
      disk_(disk),
      copy_(disk, limits),
      disk_writes_(copy_.table(), disk, limits),
      outbox_(std::move(self), writer, group_, peers_, disk_writes_, limits),
      catch_up_(copy_, peers_, disk_writes_, limits),
      repairs_(copy_, peers_),
      announced_(header().copy_state, disk_writes_.state()) {}

template <class Work>
std::optional<Error> Replica::attempt(Work work) {
  try {
    work();
    return std::nullopt;
  } catch (const DiskError& error) {
    if (error.is_corrupt && !corruption_) corruption_ = error.text;
    return Error{error.text};
  }
}

// ---- reading ---------------------------------------------------------------------------------

Records Replica::group(const std::string& name) {
  Records records;
  if (attempt([&] { records = copy_.table().group(name); })) return {lost_record({name, {}})};
  return records;
}

RecordPtr Replica::find(const Key& key) {
  RecordPtr record;
  return attempt([&] { record = copy_.table().find(key); }) ? lost_record(key) : record;
}

Record Replica::load(const Record& stored, Loads loads) {
  Record record;
  if (attempt([&] { record = copy_.load(stored, {}, loads); })) return *lost_record(stored.key);
  return record;
}

Result<RowsPage> Replica::read(HeldRows& held, const RowsWanted& wanted) {
  RowsPage page;
  if (auto error = attempt([&] { page = copy_.read(held, wanted); })) return *error;
  return page;
}

Result<std::vector<SideRow>> Replica::side_rows(const Key& key, const Version& version,
                                                const RowQuery& query) {
  std::vector<SideRow> rows;
  if (!version.side_rows.exist()) return rows;
  if (version.damaged) return Error{"its side rows are damaged"};

  Branches& branches = copy_.table().branches();
  const Branch branch = Branch::of(key, version.side_rows.branch);
  const auto error = attempt([&] {
    if (const auto* const range = std::get_if<RowRange>(&query)) {
      rows = branches.read(branch, *range);
      return;
    }
    for (const std::string& name : std::get<std::vector<std::string>>(query))
      if (auto row = branches.find(branch, name)) rows.push_back(*std::move(row));
    std::ranges::sort(rows, {}, &SideRow::name);
  });
  if (error) return *error;
  return rows;
}

Result<Records> Replica::scan(const Key& first, std::size_t count) {
  Records records;
  if (auto error = attempt([&] { records = copy_.table().from(first, count); })) return *error;
  return records;
}

Result<std::vector<DueRow>> Replica::due(DueTime until, const DueRow& cursor, std::size_t count) {
  std::vector<DueRow> rows;
  const auto visit = [&](DueRow&& row) {
    if (row.due > until || rows.size() == count) return false;
    if (rows.empty() || rows.back() != row) rows.push_back(std::move(row));
    return true;
  };
  if (auto error = attempt([&] { disk_.due_after(cursor, visit); })) return *error;
  return rows;
}

std::optional<Key> Replica::owner_of(const Key& stored) {
  std::optional<Key> owner;
  attempt([&] { owner = copy_.table().branches().owner_of(stored); });
  return owner;
}

// ---- drafts ----------------------------------------------------------------------------------

std::optional<Error> Replica::append(HeldRows& draft, const std::vector<SideRow>& rows) {
  return attempt([&] {
    copy_.table().branches().append(draft, rows);
    disk_writes_.hurry();
  });
}

void Replica::offer(const HeldRowsPtr& draft, Instant now) {
  for (auto& [member, peer] : peers_.all) {
    if (!draft->sum.exist() || !peer.is_whole()) continue;
    peer.loans.offer(draft, now);
    peers_.send(member, Offer{draft->key, draft->sum});
  }
}

bool Replica::is_being_fetched(const HeldRowsPtr& draft, Instant now) const {
  return std::ranges::any_of(
      peers_.all, [&](const auto& each) { return each.second.loans.awaits(draft, now); });
}

// ---- requests --------------------------------------------------------------------------------

Result<Sequence> Replica::write(Write write, Instant now) {
  if (header().copy_state == CopyState::partial)
    return Error{"this member has only a part of the store"};
  // Deletions are still taken, since they may be what frees a full disk.
  if (write.state && lacks_disks(now))
    return Error{"too few members can write: " + disk_writes_.failure()->error.text};
  const bool needs_sync = write.needs_sync;
  Result<Change> change = Error{};
  if (auto error = attempt([&] { change = copy_.write(next_dot(), std::move(write)); }))
    return *error;
  if (!change) return Error{change.error()};
  attempt([&] { repairs_.changed(change->key); });
  // The side rows that another writer has left may be of a write that needed a sync and got none.
  const bool inherits_rows =
      change->base && change->base->writer != writer_ && change->version->side_rows.exist();
  if (needs_sync || inherits_rows) outbox_.require_sync(change->dot.sequence);
  outbox_.add(std::move(*change), now);
  return outbox_.last();
}

bool Replica::lacks_disks(Instant now) const {
  const auto unsynced = outbox_.unsynced_since();
  return disk_writes_.failure() && unsynced && now - *unsynced > kRetryDisk;
}

void Replica::expect(const Dot& dot) {
  for (auto& [member, peer] : peers_.all)
    if (peer.writer() == dot.writer) peer.has(dot);
}

bool Replica::repair(const Key& key, Instant now) {
  return !attempt([&] { repairs_.begin(key, now); });
}

std::vector<Send> Replica::announce_writes() {
  outbox_.send_now();
  for (auto& [member, peer] : peers_.all)
    if (peer.status && peer.told < outbox_.last()) send_status(member, peer, Asks::no);
  return std::exchange(peers_.sends, {});
}

bool Replica::erase_some() {
  if (!disk_writes_.is_idle()) return false;
  if (header().copy_state == CopyState::empty) return true;
  attempt([&] { copy_.erase_page(); });
  disk_writes_.hurry();
  return false;
}

void Replica::ask_for_status(const Member& member) {
  if (const auto peer = peers_.all.find(member); peer != peers_.all.end())
    send_status(member, peer->second, Asks::yes);
}

// ---- members ---------------------------------------------------------------------------------

void Replica::set_group(Group group) {
  const bool is_new_view = group.view != group_.view;
  group_ = std::move(group);
  if (!is_new_view) return;
  outbox_.view_changed();
  recent_ = {};
  if (group_.view != ViewId::none && header().copy_state == CopyState::empty)
    copy_.table().change_header().copy_state = CopyState::whole;
  for (auto& [member, peer] : peers_.all) send_status(member, peer, Asks{!peer.status});
  announced_ = {header().copy_state, disk_state()};
}

// A ring is named after the first writer among its founders. Rings that merge keep the first name.
void Replica::activated(Epoch epoch) {
  if (epoch == header().fence.epoch || header().copy_state != CopyState::whole) return;
  const auto proposal = [](const Fence& fence, Writer writer) {
    return fence.ring == Writer::none ? std::pair(true, writer) : std::pair(false, fence.ring);
  };
  auto first = proposal(header().fence, writer_);
  for (const Member& member : group_.others)
    if (const Peer* const peer = peers_.heard(member))
      first = std::min(first, proposal(peer->status->fence, peer->writer()));
  copy_.table().change_header().fence = {first.second, epoch};
}

void Replica::connected(const Member& member) {
  send_status(member, peers_.all[member] = {}, Asks::yes);
}

void Replica::send_status(const Member& member, Peer& peer, Asks asks) {
  outbox_.send_now();
  peer.told = outbox_.last();
  peers_.send(member, Status{writer_, group_.view, header().copy_state, disk_state(), clock(),
                             disk_writes_.synced(), asks == Asks::yes, header().fence});
}

DiskState Replica::disk_state() const {
  const bool is_doubted = corruption_ && disk_.is_durable() && !mutated(Mutation::mutual_reliance);
  return is_doubted ? DiskState::failing : disk_writes_.state();
}

bool Replica::has_all_of(std::string_view member) const {
  const Peer* const peer = peers_.heard(member);
  return peer && header().copy_state != CopyState::partial && clock().covers(peer->status->clock);
}

bool Replica::has_copied_from(std::string_view member) const {
  const Peer* const peer = peers_.heard(member);
  return peer && header().copy_state != CopyState::partial && peer->at_first.empty();
}

// ---- messages --------------------------------------------------------------------------------

void Replica::received(const Member& member, Message message, Instant now) {
  const auto peer = peers_.all.find(member);
  if (peer == peers_.all.end()) return;
  if (!peer->second.status && !std::holds_alternative<Status>(message)) return;
  attempt(
      [&] { std::visit([&](auto& body) { handle(member, peer->second, body, now); }, message); });
}

bool Replica::is_on_its_way(const Dot& dot) const {
  return std::ranges::any_of(peers_.all,
                             [&](const auto& each) { return each.second.writer() == dot.writer; });
}

void Replica::handle(const Member& member, Peer& peer, Status& status, Instant now) {
  // Nobody else can have this writer, or a write that it has not made.
  if (status.writer == writer_ || status.clock.of(writer_) > outbox_.last()) return;
  // Each start has a new writer, and what the last one confirmed from memory may be gone.
  const bool is_first = !peer.status || peer.writer() != status.writer;
  if (is_first) peer = {.at_first = status.clock};
  if (is_first || status.asks) send_status(member, peer, Asks::no);
  if (is_first) outbox_.begin_with(peer);
  if (status.asks) disk_writes_.hurry();
  peer.view = status.view;
  peer.synced = status.synced.of(writer_);
  peer.has(status.clock);
  const auto is_missed = [&](const Dot& dot) {
    return !clock().covers(dot) && !is_on_its_way(dot);
  };
  if (is_first || std::ranges::any_of(status.clock.dots(), is_missed)) fetch_now(peer, now);
  peer.status = std::move(status);
}

void Replica::handle(const Member&, Peer& peer, Changes& message, Instant now) {
  if (message.writer != peer.writer()) return;
  peer.received = message.round;
  // The sender has a barrier, which may wait for what is held back.
  if (message.changes.empty()) outbox_.end_sparing();
  is_hurried_ = is_hurried_ || message.hurries;
  // The writer waits for the sync, so one acknowledgement after it replaces two.
  if (message.hurries && !message.changes.empty() && !peer.ack_by && disk_writes_.is_quick())
    peer.ack_by = now + kAwaitSync;
  for (Change& change : message.changes) {
    if (change.dot.writer != message.writer) return;
    peer.has(change.dot);
    peer.inbox_bytes += change.size();
    peer.inbox.push_back(std::move(change));
  }
}

void Replica::handle(const Member&, Peer& peer, const Ack& ack, Instant) {
  // It may answer an earlier life of this member.
  if (ack.writer != writer_ || ack.recent.of(writer_) > outbox_.last()) return;
  peer.view = ack.view;
  peer.confirmed = ack.round;
  peer.synced = ack.synced;
  peer.has(ack.recent);
}

void Replica::handle(const Member& member, Peer& peer, const Fetch& fetch, Instant now) {
  peer.unanswered = fetch;
  if (header().copy_state == CopyState::partial) return;
  attempt([&] {
    Page page = copy_.page_for(fetch);
    peer.unanswered.reset();
    peer.loans.lend(page, now);
    peers_.send(member, std::move(page));
  });
}

void Replica::handle(const Member& member, Peer& peer, Page& page, Instant now) {
  if (page.clock.of(writer_) > outbox_.last()) return;
  if (std::ranges::none_of(page.records, has_rows_apart))
    return take_page(member, peer, page, peer.status->fence, now);
  peer.arrivals.add(Arrivals::FencedPage{std::move(page), peer.status->fence});
}

void Replica::take_page(const Member& member, Peer& peer, const Page& page, const Fence& fence,
                        Instant now) {
  for (const Dot& dot : page.clock.dots())
    if (!clock().covers(dot)) recent_.raise(dot);
  if (copy_.continues_snapshot(page) && !mutated(Mutation::endless_delta))
    attempt([&] { replay_inboxes(page.clock); });
  catch_up_.received(member, peer, page, fence, now);
  for (Write& deletion : copy_.take_late_writes()) (void)write(std::move(deletion), now);
  // A change behind a gap cannot be applied, and one behind the horizon might be applied twice.
  const auto is_useless = [&](const Dot& dot) {
    return page.clock.covers(dot) &&
           (!copy_.has_reached({dot.writer, dot.sequence - 1}) || page.horizon.covers(dot));
  };
  for (auto& [name, each] : peers_.all)
    while (!each.inbox.empty() && is_useless(each.inbox.front().dot)) each.drop_first_change();
}

// So the inboxes have to hold only the changes that arrive during one page of a snapshot.
void Replica::replay_inboxes(const Clock& of_page) {
  for (bool again = true; std::exchange(again, false);) {
    for (auto& [member, peer] : peers_.all) {
      for (; !peer.inbox.empty(); peer.drop_first_change()) {
        const Change& change = peer.inbox.front();
        if (!of_page.covers(change.dot) || may_be_late(peer, change) || !copy_.replay(change))
          break;
        again = true;
      }
    }
  }
}

void Replica::handle(const Member& member, Peer& peer, const Repair& repair, Instant now) {
  if (header().copy_state != CopyState::whole) return;
  Copy copy{load(*find(repair.key), Loads::one_page), clock()};
  peer.loans.lend(copy, now);
  peers_.send(member, std::move(copy));
}

void Replica::handle(const Member& member, Peer& peer, Copy& copy, Instant) {
  if (!has_rows_apart(copy.record)) repairs_.received(member, copy);
  else if (repairs_.needs_rows_of(copy.record.key)) peer.arrivals.add(std::move(copy));
}

// ---- side rows that are apart ----------------------------------------------------------------

void Replica::handle(const Member&, Peer& peer, Offer& offer, Instant) {
  if (header().copy_state == CopyState::whole) peer.arrivals.add(std::move(offer));
}

void Replica::handle(const Member& member, Peer& peer, const FetchRows& fetch, Instant now) {
  Rows answer{fetch.id};
  attempt([&] { answer = peer.loans.answer(copy_, fetch, now); });
  peers_.send(member, std::move(answer));
}

void Replica::handle(const Member&, Peer& peer, Rows& rows, Instant now) {
  if (attempt([&] { peer.arrivals.received(std::move(rows), now); })) drop_arrivals(peer, now);
  disk_writes_.hurry();
}

void Replica::take_arrival(const Member& member, Peer& peer, const Arrivals::Arrival& arrival,
                           Instant now) {
  if (const auto* const fenced = std::get_if<Arrivals::FencedPage>(&arrival))
    take_page(member, peer, fenced->page, fenced->fence, now);
  else if (const auto* const copy = std::get_if<Copy>(&arrival)) repairs_.received(member, *copy);
  else if (const auto& apart = std::get<Offer>(arrival).rows.apart) copy_.keep_offered(apart->held);
}

void Replica::fetch_rows(const Member& member, Peer& peer, Instant now) {
  Arrivals& arrivals = peer.arrivals;
  const Instant silent_since = arrivals.asked_at().value_or(now);
  if (now - silent_since >= kPageIsLost) return drop_arrivals(peer, now);
  if (const Page* const page = arrivals.page()) {
    if (peer.request && peer.request->id == page->id) peer.request->silent_since = silent_since;
    else arrivals.drop_page();
  }

  const auto error = attempt([&] {
    while (const auto complete = arrivals.take_complete(copy_, limits_))
      take_arrival(member, peer, *complete, now);
    if (!disk_writes_.takes_page()) return;
    if (auto fetch = arrivals.ask(++row_requests_, now)) peers_.send(member, *std::move(fetch));
  });
  if (error) drop_arrivals(peer, now);
}

// ---- the changes of others -------------------------------------------------------------------

bool Replica::apply(const Change& change) {
  if (!copy_.apply(change)) return false;
  recent_.raise(change.dot);
  return true;
}

// Such a change is fetched instead, because pages are checked for late writes.
bool Replica::may_be_late(const Peer& peer, const Change& change) const {
  return change.version && change.version->epoch < header().fence.epoch &&
         copy_.has_left_behind(peer.status->fence, peer.clock);
}

// Returns true if it has applied a change, for which that of another member may have waited.
bool Replica::apply_inbox(Peer& peer, Instant now) {
  // A first copy begins with a snapshot, and the clock stays empty until that is complete.
  const bool may_apply = header().copy_state != CopyState::partial && !is_congested() &&
                         (!clock().empty() || peer.at_first.empty());
  bool has_applied = false;
  for (; !peer.inbox.empty(); peer.drop_first_change()) {
    const Change& change = peer.inbox.front();
    if (!clock().covers(change.dot)) {
      const bool is_ready = may_apply && copy_.is_ready(change);
      bool is_applied = false;
      if (is_ready && !may_be_late(peer, change)) attempt([&] { is_applied = apply(change); });
      if (!is_applied && (is_ready || clock().of(change.dot.writer) < change.dot.sequence - 1))
        fetch_now(peer, now);
      if (!is_applied && peer.inbox_bytes <= limits_.inbox_bytes) break;
      has_applied = has_applied || is_applied;
    }
  }
  return has_applied;
}

void Replica::apply_inboxes(Instant now) {
  for (bool again = true; std::exchange(again, false);)
    for (auto& [member, peer] : peers_.all) again = apply_inbox(peer, now) || again;
  if (std::exchange(is_hurried_, false)) disk_writes_.hurry();
}

// A congested member confirms no message, which stops its sender.
void Replica::acknowledge(const Member& member, Peer& peer, Instant now) {
  const Writer writer = peer.writer();
  const Ack& last = peer.last_ack;
  Ack ack{writer, group_.view, is_congested() ? last.round : peer.received,
          disk_writes_.synced().of(writer)};
  if (peer.ack_by && now < *peer.ack_by && ack.synced == last.synced) return;
  peer.ack_by.reset();
  if (ack.round == last.round && ack.synced == last.synced &&
      clock().of(writer) == last.recent.of(writer))
    return;
  ack.recent = recent_.meet(clock());
  ack.recent.raise(Dot{writer, clock().of(writer)});
  // If this member hangs next, a barrier would wait in vain for a write that it has not sent.
  ack.recent.raise(Dot{writer_, outbox_.committed()});
  peers_.send(member, peer.last_ack = std::move(ack));
}

// ---- time ------------------------------------------------------------------------------------

void Replica::written(const std::optional<DiskError>& error, Instant now) {
  if (error && error->is_corrupt && !corruption_) corruption_ = error->text;
  disk_writes_.written(error, now);
}

// Once every member has synced the changes of a departed writer, no delta needs them any more.
void Replica::move_horizon() {
  copy_.table().count_tick();
  if (header().ticks_since_aging >=
      (group_.has_absentees ? limits_.ticks_per_age_with_absentees : limits_.ticks_per_age))
    copy_.age();
  const auto is_heard = [this](const Member& member) { return peers_.heard(member) != nullptr; };
  if (group_.view == ViewId::none || group_.has_absentees ||
      !std::ranges::all_of(group_.others, is_heard))
    return;
  Clock departed = disk_writes_.synced();
  departed.erase_covered_by(header().history.horizon);
  departed.erase_if([this](const Dot& dot) { return dot.writer == writer_ || is_on_its_way(dot); });
  if (departed.dots().size() < kRetiredAtOnce) return;
  for (const auto& [member, peer] : peers_.all)
    departed = peer.status ? departed.meet(peer.status->synced) : Clock{};
  if (!header().history.horizon.covers(departed)) copy_.retire(departed);
}

void Replica::tick(Instant now, Serves serves) {
  ++ticks_;
  const bool lacks_source = header().copy_state == CopyState::partial && !catch_up_.is_fetching();
  const bool is_stuck =
      std::exchange(written_at_tick_, outbox_.last()) > outbox_.committed() || lacks_source;
  for (auto& [member, peer] : peers_.all)
    if (!peer.status || is_stuck || peer.told < outbox_.last() || ticks_ % kTicksPerStatus == 0)
      send_status(member, peer, Asks{!peer.status || is_stuck});
  outbox_.remind(now);
  for (auto& [member, peer] : peers_.all) peer.loans.tick(peer.clock, now);
  copy_.tick();
  if (header().copy_state != CopyState::whole) return;
  for (auto& [member, peer] : peers_.all)
    if (const auto fetch = peer.unanswered) handle(member, peer, *fetch, now);
  if (serves == Serves::yes) move_horizon();
  attempt([&] { copy_.scrub(); });
  attempt([&] { repairs_.tick(now); });
}

Effects Replica::step(Instant now) {
  stepped_at_ = now;
  for (auto& [member, peer] : peers_.all)
    if (!peer.arrivals.empty()) fetch_rows(member, peer, now);
  apply_inboxes(now);
  catch_up_.step(now);
  Effects effects{{}, copy_.take_changed(), {}};
  attempt([&] {
    for (const Key& key : effects.changed) repairs_.changed(key);
    repairs_.step(now);
  });
  attempt([&] {
    if (copy_.table().collect_garbage()) disk_writes_.hurry();
  });
  const std::pair state(header().copy_state, disk_state());
  if (std::exchange(announced_, state) != state)
    for (auto& [member, peer] : peers_.all) send_status(member, peer, Asks::no);
  outbox_.step(clock(), now);
  disk_writes_.step(now);
  for (auto& [member, peer] : peers_.all)
    if (peer.status) acknowledge(member, peer, now);
  effects.sends = std::exchange(peers_.sends, {});
  effects.repairs = repairs_.take_ended();
  return effects;
}

std::optional<Instant> Replica::next_timeout() const {
  if (copy_.table().branches().has_garbage()) return stepped_at_;
  std::optional<Instant> next;
  for (const auto& each :
       {outbox_.next_timeout(), catch_up_.next_timeout(), disk_writes_.next_timeout()})
    if (each && (!next || *each < *next)) next = each;
  for (const auto& [member, peer] : peers_.all)
    if (peer.ack_by && (!next || *peer.ack_by < *next)) next = peer.ack_by;
  return next;
}

}  // namespace supervisorring::store
