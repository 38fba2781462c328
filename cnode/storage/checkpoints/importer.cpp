#include "storage/checkpoints/importer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "storage/checkpoints/drafts.h"
#include "storage/checkpoints/versions.h"
#include "storage/interface/blank_record.h"
#include "storage/specs/replicated_lists.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// Tells whether an import that does not overwrite has to skip the record.
bool stays_against(store::Replica& replica, const store::Record& record,
                   const BackupRecord& imported) {
  if (!has_state(record)) return false;
  if (record.lost || !may_replace_blank(imported) ||
      std::ranges::any_of(record.versions, &store::Version::is_unmarked))
    return true;

  const auto is_dispensable = [](const store::Version& version) {
    if (version.damaged || !version.value) return !version.damaged;
    const store::SideRows& rows = version.side_rows;
    if (rows.exist() && !rows.all) return false;
    return has_only_replies(*version.value->bytes,
                            rows.all ? *rows.all : std::span<const store::SideRow>());
  };
  const store::Record loaded = replica.load(record, store::Loads::eager_rows);
  return loaded.lost || !std::ranges::all_of(loaded.versions, is_dispensable);
}

}  // namespace

void Importer::reserve_epochs(ProcessContext& context, Epoch epoch, Answer then) {
  if (const auto why = why_no_backup(ring_, views_)) return then(context, *why);
  if (views_.view()->number > view_of(epoch))
    return then(context, StoreResult(atom(views_.is_active() ? "ok" : "wait")));
  epochs_.reserve(epoch);
  views_.renew(context);
  then(context, StoreResult(atom("wait")));
}

void Importer::import(ProcessContext& context, std::span<const BackupRecord> records,
                      Overwrite overwrite, Answer then) {
  struct Progress {
    std::size_t open;
    std::vector<Term> skipped = {};
    std::optional<StoreResult> failure = {};
  };
  const auto progress = std::make_shared<Progress>(Progress{records.size() + 1});
  // The other records of the page wait behind a large one.
  const Instant until =
      context.time().now +
      (std::ranges::any_of(records, is_large) ? kLargeImportTimeout : Duration::zero());
  const auto count_down = [progress, then = std::move(then)](ProcessContext& in) {
    auto& [open, skipped, failure] = *progress;
    if (--open == 0) then(in, failure.value_or(StoreResult::ok(Term::list(std::move(skipped)))));
  };

  for (std::size_t at = 0; at < records.size(); ++at) {
    const auto written = [progress, count_down, at](ProcessContext& in, const StoreResult& result) {
      if (!result) progress->failure = result;
      else if (result.to_term().is_atom("skipped"))
        progress->skipped.push_back(Term::unsigned_integer(at));
      count_down(in);
    };
    const BackupRecord& record = records[at];
    const auto& [supervisor, id] = record.child;
    if (record.kind != BackupRecord::Kind::spec)
      import_state(context, {record, overwrite, until}, written);
    else if (lists_.keeps(supervisor, id)) written(context, StoreResult(atom("skipped")));
    else lists_.write(context, supervisor, id, *decode_whole(*record.value.bytes), written);
  }
  count_down(context);
}

void Importer::begin_import(ProcessContext& context, ImportId id, const BackupRecord& state,
                            Overwrite overwrite, Answer then) {
  const store::Key key = state.key();
  const auto begin = [=, this](ProcessContext& in, const Answer& answer) {
    if (overwrite == Overwrite::no && stays_against(replica(), *replica().find(key), state))
      return answer(in, StoreResult(atom("skipped")));
    in_pieces_.insert(
        {id, {state, overwrite, in.time().now + kLargeImportTimeout, replica().begin_draft(key)}});
    answer(in, StoreResult::ok());
  };
  queue_.when_readable(context, key.name, ReadQueue::Barrier::yes, kStoreTimeout, std::move(then),
                       begin);
}

void Importer::import_rows(ProcessContext& context, ImportId id, const store::RowsPage& page,
                           Answer then) {
  const auto found = in_pieces_.extract(id);
  if (!found) return then(context, import_has_ended());
  StateImport& job = found.mapped();
  job.until = context.time().now + kLargeImportTimeout;

  const auto go_on = [=, this, is_last = !page.next](ProcessContext& in,
                                                     const StoreResult& appended) {
    if (!appended) return then(in, appended);
    // The command has given up by then, and no import may take effect after that.
    if (in.time().now >= job.until) return then(in, import_has_ended());
    if (is_last) return import_state(in, job, then);
    in_pieces_.insert({id, job});
    then(in, appended);
  };
  append_to_draft(context, records_, job.draft, page, go_on);
}

void Importer::expire(Instant now) {
  std::erase_if(in_pieces_, [now](const auto& each) { return now >= each.second.until; });
}

// The floor voids what the holder writes at the same time.
void Importer::import_state(ProcessContext& context, StateImport job, Answer then) {
  BackupRecord& state = job.state;
  const store::Key key = state.key();
  // A version without a value stays, since that is what makes the holder stale.
  const auto value =
      state.kind == BackupRecord::Kind::state ? std::optional(state.value) : std::nullopt;
  // The function is copied several times, and the rows may be many.
  const auto rows = std::make_shared<std::vector<store::SideRow>>(std::move(state.side_rows));

  const auto write = [=, this, overwrite = job.overwrite, until = job.until, draft = job.draft](
                         ProcessContext& in, const Answer& answer) {
    const View* const view = views_.view();
    if (!view) return answer(in, StoreError::no_quorum);
    const store::RecordPtr record = replica().find(key);
    if (overwrite == Overwrite::no && stays_against(replica(), *record, state))
      return answer(in, StoreResult(atom("skipped")));
    // Without `overwrite`, a first write at the same time outranks the import.
    Epoch epoch = std::max(epochs_.least_for(*record), epoch_of_claims(view->number));
    if (overwrite == Overwrite::yes)
      epoch = std::max(
          epoch, next(std::max(highest_epoch(record->versions), epoch_of_writes(view->number))));
    // A blank record of this view has the epoch of such a write, so the number has to decide.
    const bool shares_epoch =
        overwrite == Overwrite::no && has_state(*record) && epoch >= epoch_of_writes(view->number);
    const bool counts_writes =
        overwrite == Overwrite::no && consistency_in(view) == Consistency::branching;
    const std::int64_t number = counts_writes
                                    ? next_in_history(record->versions) - 1
                                    : next_number(record->versions, epoch) - (shares_epoch ? 1 : 0);

    const auto dot =
        records_.write_for_holder(in, {.key = key,
                                       .state = {{epoch, number, value}},
                                       .floor = overwrite == Overwrite::yes ? epoch : Epoch::none,
                                       .edits = {.put = std::move(*rows)},
                                       .draft = draft});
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
void Importer::await_import(ProcessContext& context, const store::Dot& dot, Instant until,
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
