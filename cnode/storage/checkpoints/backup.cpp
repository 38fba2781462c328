#include "storage/checkpoints/backup.h"

#include "storage/checkpoints/frozen_copy.h"
#include "storage/checkpoints/scan_cursor.h"
#include "storage/checkpoints/whole_version.h"
#include "storage/interface/backup_record.h"
#include "storage/specs/replicated_lists.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr std::size_t kExportedBytes = 1 << 20;
constexpr std::size_t kMaxExports = 8;
constexpr Duration kExportIsKept = std::chrono::seconds(60);

}  // namespace

struct Backup::Export {
  std::int64_t id;
  FrozenCopy states;
  store::Clock clock;
  Consistency consistency;
  Instant used;
  std::size_t total, done = 0;
  bool lists_keys = false;
  std::vector<Term> specs = {};
  // The page under way: what has been read, and what is ready.
  std::vector<store::Record> records = {};
  std::vector<Term> page = {};

  Term cursor() const { return tuple(atom("snapshot"), integer(id), Term::unsigned_integer(done)); }
};

void Backup::open_snapshot(ProcessContext& context, Store::Reads reads, Answer then) {
  if (reads == Store::Reads::local) return then(context, freeze(context));
  if (const auto why = why_no_backup(ring_, views_)) return then(context, *why);
  queue_.when_readable(
      context, {}, ReadQueue::Barrier::yes, kScanPatience, std::move(then),
      [this](ProcessContext& in, const Answer& answer) { answer(in, freeze(in)); });
}

StoreResult Backup::freeze(ProcessContext& context) {
  const store::Header& header = replica().header();
  if (header.copy_state != store::CopyState::whole)
    return StoreResult::permanent("the node has not copied the store: ask a member that has");
  if (exports_.size() == kMaxExports)
    exports_.erase(
        std::ranges::min_element(exports_, {}, [](const auto& each) { return each.second->used; }));
  const bool had_voters = !views_.view() && header.fence.epoch != Epoch::none;
  const auto job = std::make_shared<Export>(
      Export{static_cast<std::int64_t>(context.random() >> 8), FrozenCopy(replica()), header.clock,
             had_voters ? Consistency::fenced : consistency_in(views_.view()), context.time().now,
             header.records + lists_.size()});
  for (std::size_t i = 0; i < lists_.size(); ++i)
    if (Term entry = lists_.record_at(i); !entry.is_nil()) job->specs.push_back(std::move(entry));
  exports_[job->id] = job;
  replica().before_change([this](const store::Record& record) {
    for (const auto& [id, each] : exports_) each->states.keep(replica(), record);
  });
  return StoreResult::ok(job->cursor());
}

void Backup::expire(Instant now) {
  std::erase_if(exports_,
                [now](const auto& each) { return now - each.second->used > kExportIsKept; });
}

StoreResult Backup::abandon(const Export& job, StoreResult why) {
  exports_.erase(job.id);
  return why;
}

void Backup::export_page(ProcessContext& context, const Term& cursor, Answer then) {
  if (cursor.is_atom("start") || cursor.is_atom("keys"))
    return open_snapshot(
        context, Store::Reads::committed,
        [this, cursor, then = std::move(then)](ProcessContext& in, const StoreResult& opened) {
          if (!opened) return then(in, opened);
          exports_.at(opened.value()[1].to_int64())->lists_keys = cursor.is_atom("keys");
          export_page(in, opened.value(), then);
        });
  if (!cursor.is_tagged("snapshot", 3) || !cursor[1].is_int64())
    return then(context, StoreResult::permanent("no cursor: " + to_text(cursor, 100)));
  const auto found = exports_.find(cursor[1].to_int64());
  const ExportPtr job = found == exports_.end() ? nullptr : found->second;
  if (!job || job->cursor() != cursor || !job->records.empty())
    return then(context, StoreResult::permanent("the snapshot has ended: run the backup again"));
  job->used = context.time().now;
  if (job->states.is_read()) return then(context, export_specs(*job));
  auto records = job->states.next_page(replica());
  if (!records) return then(context, abandon(*job, StoreResult::permanent(records.error())));
  job->records = std::move(records).value();
  std::ranges::reverse(job->records);
  export_states(context, job, then);
}

// Of states that have diverged, a backup has the one from which a new instance would start.
void Backup::export_states(ProcessContext& context, const ExportPtr& job, const Answer& then) {
  const auto repaired = [=, this](ProcessContext& in, const StoreResult& result) {
    if (!result) return then(in, abandon(*job, result));
    store::Record& record = job->records.back();
    record = replica().load(*replica().find(record.key));
    if (job->clock.covers(record.seen)) return export_states(in, job, then);
    const std::string why = describe_key(record.key) + " had to be repaired: run the backup again";
    then(in, abandon(*job, StoreResult::permanent(why)));
  };
  for (; !job->records.empty(); job->records.pop_back()) {
    const store::Record& record = job->records.back();
    if (record.key.part == kEpochPart) continue;
    const store::Version* const version = to_restore(record.versions, {}, job->consistency);
    const bool is_damaged = record.lost || (version && version->damaged);
    if (is_damaged && !job->lists_keys) return records_.repair(context, record.key, repaired);
    if (!is_damaged && (!version || !version->value)) continue;
    const Term key = key_term(record.key);
    if (key.is_nil())
      return then(context, abandon(*job, StoreResult::permanent("a stored key cannot be read")));
    if (job->lists_keys) {
      job->page.push_back(tuple(atom("state"), key));
      continue;
    }
    BackupRecord state{BackupRecord::Kind::state,
                       {key[0], key[1]},
                       key.is_tuple(3) ? key[2] : Term(),
                       *version->value};
    if (version->side_rows.all) state.side_rows = *version->side_rows.all;
    if (!spliced::make_whole(state.value, state.side_rows))
      return then(context, abandon(*job, damaged_splices(record.key)));
    job->page.push_back(to_term(state));
  }
  then(context, finish_page(*job));
}

StoreResult Backup::export_specs(Export& job) {
  for (std::size_t bytes = 0;
       !job.specs.empty() && bytes < kExportedBytes && job.page.size() < kScannedRecords;
       job.specs.pop_back()) {
    const Term& entry = job.specs.back();
    const BackupRecord spec{BackupRecord::Kind::spec,
                            {entry[1], entry[2]},
                            Term(),
                            store::Value::of(external_form(entry[3]))};
    job.page.push_back(to_term(spec));
    bytes += spec.value.size;
  }
  return finish_page(job);
}

StoreResult Backup::finish_page(Export& job) {
  job.done += job.page.size();
  const bool is_last = job.states.is_read() && job.specs.empty();
  if (is_last) exports_.erase(job.id);
  return StoreResult::ok(Term::list(std::exchange(job.page, {})),
                         is_last ? tuple(atom("done"), to_term(epochs_.highest())) : job.cursor(),
                         Term::unsigned_integer(job.done),
                         Term::unsigned_integer(std::max(job.done, job.total)));
}

void Backup::reserve_epochs(ProcessContext& context, Epoch epoch, Answer then) {
  if (const auto why = why_no_backup(ring_, views_)) return then(context, *why);
  if (views_.view()->number > view_of(epoch))
    return then(context, StoreResult(atom(views_.is_active() ? "ok" : "wait")));
  epochs_.reserve(epoch);
  views_.renew(context);
  then(context, StoreResult(atom("wait")));
}

void Backup::import(ProcessContext& context, std::span<const BackupRecord> records,
                    Overwrite overwrite, Answer then) {
  struct Progress {
    std::size_t open, skipped = 0;
    std::optional<StoreResult> failure = {};
  };
  const auto progress = std::make_shared<Progress>(Progress{records.size() + 1});
  // The other records of the page wait behind a large one.
  const Instant until =
      context.time().now +
      (std::ranges::any_of(records, is_large) ? kLargeImportTimeout : Duration::zero());
  const auto written = [progress, then = std::move(then)](ProcessContext& in,
                                                          const StoreResult& result) {
    auto& [open, skipped, failure] = *progress;
    if (!result) failure = result;
    else if (result.to_term().is_atom("skipped")) ++skipped;
    if (--open == 0) then(in, failure.value_or(StoreResult::ok(Term::unsigned_integer(skipped))));
  };
  for (const BackupRecord& record : records) {
    const auto& [supervisor, id] = record.child;
    if (record.kind != BackupRecord::Kind::spec)
      import_state(context, record, overwrite, until, written);
    else if (lists_.keeps(supervisor, id)) written(context, StoreResult(atom("skipped")));
    else lists_.write(context, supervisor, id, *decode_whole(*record.value.bytes), written);
  }
  written(context, StoreResult::ok());
}

// The floor voids what the holder writes at the same time.
void Backup::import_state(ProcessContext& context, const BackupRecord& state, Overwrite overwrite,
                          Instant until, Answer then) {
  const store::Key key = state.key();
  // A version without a value stays, since that is what makes the holder stale.
  const auto value =
      state.kind == BackupRecord::Kind::state ? std::optional(state.value) : std::nullopt;
  // The function is copied several times, and the rows may be many.
  const auto rows = std::make_shared<std::vector<store::SideRow>>(state.side_rows);

  const auto write = [=, this](ProcessContext& in, const Answer& answer) {
    const View* const view = views_.view();
    if (!view) return answer(in, StoreError::no_quorum);
    const store::RecordPtr record = replica().find(key);
    if (overwrite == Overwrite::no && has_state(*record))
      return answer(in, StoreResult(atom("skipped")));
    // Without `overwrite`, a first write at the same time outranks the import.
    Epoch epoch = std::max(epochs_.least_for(*record), epoch_of_claims(view->number));
    if (overwrite == Overwrite::yes)
      epoch = std::max(
          epoch, next(std::max(highest_epoch(record->versions), epoch_of_writes(view->number))));
    const auto dot = records_.write_for_holder(
        in, {.key = key,
             .state = {{epoch, next_number(record->versions, epoch), value}},
             .floor = overwrite == Overwrite::yes ? epoch : Epoch::none,
             .edits = {.put = std::move(*rows)}});
    if (!dot) return answer(in, StoreResult::permanent(describe_key(key) + ": " + dot.error()));

    // A claim in a new view may have voided a write that has taken long.
    const auto verify = [=, this](ProcessContext& later, const StoreResult& result) {
      const store::RecordPtr now = replica().find(key);
      const bool is_void = now->floor > epoch || now->find(*dot) == nullptr;
      answer(later, result && is_void ? StoreError::not_replicated : result);
    };
    records_.await(in, dot->sequence, [=, this](ProcessContext& later, const StoreResult& result) {
      if (result) answer(later, result);
      else await_import(later, *dot, until, verify);
    });
  };
  queue_.when_readable(context, key.name, ReadQueue::Barrier::yes, kStoreTimeout, std::move(then),
                       write);
}

// A write that has timed out is still being replicated. The barrier after its commit brings the
// claims of a view that has begun meanwhile.
void Backup::await_import(ProcessContext& context, const store::Dot& dot, Instant until,
                          const Answer& then) {
  if (context.time().now >= until || replica().next_dot().writer != dot.writer)
    return then(context, StoreError::not_replicated);

  const bool is_committed = dot.sequence <= replica().outbox().committed();
  records_.after_barrier(context, [=, this](ProcessContext& in, const StoreResult& passed) {
    if (passed && is_committed) return then(in, passed);
    records_.await(in, dot.sequence, [=, this](ProcessContext& later, const StoreResult&) {
      await_import(later, dot, until, then);
    });
  });
}

}  // namespace supervisorring
