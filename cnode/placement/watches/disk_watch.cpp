#include "placement/watches/disk_watch.h"

#include "cluster/member/requests.h"
#include "cluster/views/disk_marks.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

// A disk is slow when two writes in a row take so long. A sound one takes milliseconds.
constexpr Duration kSlowWrite = std::chrono::milliseconds(250);
// It stalls while a write fails, or has been open for so long.
constexpr Duration kStalledWrite = std::chrono::seconds(1);

}  // namespace

DiskWatch::DiskWatch(Term self, ViewDriver& views, Stores& stores, Options options)
    : self_(std::move(self)),
      views_(views),
      stores_(stores),
      options_(options),
      has_file_(options.was_behind) {
  if (has_file_) views_.disk().watched.behind.insert(self_);
}

DiskHealth DiskWatch::health(Instant now) const {
  using enum DiskHealth::State;
  DiskHealth worst;
  const auto consider = [&](const char* file, Duration usual, Duration open) {
    DiskHealth own{usual >= kSlowWrite ? slow : ok, std::max(usual, open)};
    if (open >= store::kDiskHangs) own.state = hangs;
    if (std::pair(own.state, own.latency) <= std::pair(worst.state, worst.latency)) return;
    if (own.state != ok)
      own.note = "the disk of " + std::string(self_.atom_name()) +
                 (own.state == hangs ? " hangs" : " is slow") + ": a write of " + file +
                 " has taken " + std::to_string(own.latency / std::chrono::milliseconds(1)) + " ms";
    worst = std::move(own);
  };
  const store::WriteTimer& states = stores_.records.replica().disk().timer();
  const store::WriteTimer& specs = stores_.lists.timer();
  consider("states.db", states.usual(now), states.open_for(now));
  if (!stores_.lists.disk_failure()) consider("children.db", specs.usual(now), specs.open_for(now));
  // A write of this file takes two syncs, and may wait for other files.
  consider(kViewFileName, {}, views_.disk().file.timer().open_for(now) / 2);
  return worst;
}

bool DiskWatch::checkpoints_stall(Instant now) const {
  const store::GroupCommit& disk = stores_.records.replica().disk();
  return disk.failure() || disk.timer().open_for(now) >= kStalledWrite ||
         (disk.is_paused() && views_.disk().file.is_down(now));
}

bool DiskWatch::specs_stall(Instant now) const {
  return stores_.lists.disk_failure() || stores_.lists.timer().open_for(now) >= kStalledWrite;
}

void DiskWatch::update_file(ProcessContext& context) {
  const Instant now = context.time().now;
  NodeSet& behind = views_.disk().watched.behind;
  const bool has_synced = views_.is_active() && !views_.disk().unsynced;
  if (has_synced && behind.erase(self_) > 0) context.send(kPeerName, atom("$announce"));
  if (views_.identity().voters().exist() &&
      ((!options_.syncs_checkpoints && checkpoints_stall(now)) ||
       (!options_.syncs_specs && specs_stall(now))))
    backlog_ = stores_.begin_sync();
  if (backlog_ && stores_.has_synced(*backlog_)) backlog_.reset();
  const bool is_behind = backlog_ || behind.contains(self_);
  if (std::exchange(has_file_, is_behind) == is_behind) return;
  if (is_behind) context.persist(kBehindFileName, {});
  else context.remove_file(kBehindFileName);
}

void DiskWatch::announce_failure(ProcessContext& context) {
  NodeSet& failing = views_.disk().watched.failing;
  const bool fails = views_.disk().watched.is_down || stores_.records.replica().disk().failure();
  if (fails == failing.contains(self_)) return;
  if (fails) failing.insert(self_);
  else failing.erase(self_);
  context.send(kPeerName, atom("$announce"));
}

void DiskWatch::after_sync(ProcessContext& context, ProcessWork then) {
  awaited_ = stores_.begin_sync();
  after_sync_ = std::move(then);
  written(context);
}

void DiskWatch::written(ProcessContext& context) {
  update_file(context);
  if (after_sync_ && stores_.has_synced(awaited_)) std::exchange(after_sync_, nullptr)(context);
}

void DiskWatch::tick(ProcessContext& context) {
  using enum DiskHealth::State;
  const Instant now = context.time().now;
  const DiskHealth current = health(now);
  views_.disk().watched.is_down = current.state == hangs || views_.disk().file.is_down(now);
  announce_failure(context);
  if (current.state > logged_) context.log(LogLevel::warning, current.note);
  if (current.state == ok && logged_ != ok)
    context.log(LogLevel::notice, "the disk keeps up again");
  logged_ = current.state == ok ? ok : std::max(logged_, current.state);
  written(context);
  // The file has had a tick to get to the disk.
  const bool stalls = checkpoints_stall(now) || specs_stall(now);
  if (std::exchange(has_stalled_, stalls) && stalls && after_sync_)
    std::exchange(after_sync_, nullptr)(context);
}

// Data depends on `behind`, and only availability on `fails`.
std::optional<Term::Pair> DiskWatch::entry() const {
  if (views_.disk().watched.behind.contains(self_)) return Term::Pair{atom("disk"), atom("behind")};
  return Term::Pair{atom("disk"),
                    atom(views_.disk().watched.failing.contains(self_) ? "fails" : "ok")};
}

Result<bool> DiskWatch::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  gone(context, node);
  const Term* const disk = entries.find("disk");
  if (disk != nullptr && disk->is_atom("behind")) views_.disk().watched.behind.insert(node);
  // A disk that is behind has failed, and has not shown yet that it works again.
  if (disk != nullptr && !disk->is_atom("ok")) views_.disk().watched.failing.insert(node);
  return true;
}

void DiskWatch::gone(ProcessContext& /*context*/, const Term& node) {
  views_.disk().watched.behind.erase(node);
  views_.disk().watched.failing.erase(node);
}

}  // namespace supervisorring
