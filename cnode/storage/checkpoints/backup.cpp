#include "storage/checkpoints/backup.h"

#include "storage/checkpoints/scan_cursor.h"
#include "storage/interface/backup_record.h"
#include "storage/specs/replicated_lists.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr std::size_t kExportedBytes = 1 << 20;

}  // namespace

// After `start`, the cursor is {states, Key, Done} and then {children, {Life, Left}, Done}.
void Backup::export_page(ProcessContext& context, const Term& cursor, Answer then) {
  if (const auto why = why_no_backup(ring_, views_)) return then(context, *why);
  const bool goes_on = cursor.is_tuple(3);
  const auto done = static_cast<std::size_t>(goes_on ? cursor[2].as_int64().value_or(0) : 0);
  if (cursor.is_tagged("children", 3)) return then(context, export_specs(cursor[1], done));
  const auto first = key_at(goes_on ? cursor[1] : cursor);
  if (!first) return then(context, StoreResult::permanent("no cursor: " + to_text(cursor, 100)));
  queue_.when_readable(context, {}, ReadQueue::Barrier::yes, kScanPatience, std::move(then),
                       [=, this](ProcessContext& in, const Answer& answer) {
                         export_states(in, *first, done, answer);
                       });
}

StoreResult Backup::exported(std::vector<Term> records, const Term& next, std::size_t done) const {
  const std::size_t total = replica().header().records + lists_.size();
  return StoreResult::ok(Term::list(std::move(records)), next, Term::unsigned_integer(done),
                         Term::unsigned_integer(std::max(done, total)));
}

// Of states that have diverged, a backup has the one from which a new instance would start.
void Backup::export_states(ProcessContext& context, const store::Key& first, std::size_t before,
                           const Answer& then) {
  const auto records = replica().scan(first, kScannedRecords + 1);
  if (!records) return then(context, StoreResult::permanent(records.error()));
  std::vector<Term> states;
  std::size_t bytes = 0, looked = 0;
  for (; looked < std::min(records->size(), kScannedRecords) && bytes < kExportedBytes; ++looked) {
    const store::Record record = replica().load(*(*records)[looked]);
    if (record.key.part == kEpochPart) continue;
    const store::Version* const version =
        to_restore(record.versions, {}, consistency_in(views_.view()));
    if (record.lost || (version && version->damaged))
      return records_.repair(context, record.key,
                             [=, this](ProcessContext& in, const StoreResult& done) {
                               if (done) export_states(in, first, before, then);
                               else then(in, done);
                             });
    if (!version || !version->value) continue;
    const Term key = key_term(record.key);
    if (key.is_nil()) return then(context, StoreResult::permanent("a stored key cannot be read"));
    BackupRecord state{BackupRecord::Kind::state,
                       {key[0], key[1]},
                       key.is_tuple(3) ? key[2] : Term(),
                       *version->value};
    if (version->side_rows.all) state.side_rows = *version->side_rows.all;
    states.push_back(to_term(state));
    bytes += record.key.name.size() + version->value->size + version->side_rows.bytes;
  }
  const std::size_t done = before + states.size();
  const Term next =
      looked < records->size()
          ? tuple(atom("states"), cursor_at((*records)[looked]->key), Term::unsigned_integer(done))
          : specs_cursor(lists_.size(), done);
  then(context, exported(std::move(states), next, done));
}

Term Backup::specs_cursor(std::size_t left, std::size_t done) const {
  if (left == 0) return tuple(atom("done"), to_term(epochs_.highest()));
  return tuple(atom("children"), tuple(integer(lists_.life()), Term::unsigned_integer(left)),
               Term::unsigned_integer(done));
}

// The list is read from its last entry to the first. When one is erased the last takes its place,
// so none is missed.
StoreResult Backup::export_specs(const Term& position, std::size_t done) const {
  if (!position.is_tuple(2) || position[0] != integer(lists_.life()))
    return StoreResult::permanent("the node has restarted during the backup");
  std::size_t left =
      std::min(static_cast<std::size_t>(position[1].as_int64().value_or(0)), lists_.size());
  std::vector<Term> specs;
  for (std::size_t bytes = 0;
       left > 0 && bytes < kExportedBytes && specs.size() < kScannedRecords;) {
    const Term entry = lists_.record_at(--left);
    if (entry.is_nil()) continue;
    const BackupRecord spec{BackupRecord::Kind::spec,
                            {entry[1], entry[2]},
                            Term(),
                            store::Value::of(external_form(entry[3]))};
    specs.push_back(to_term(spec));
    bytes += spec.value.size;
  }
  done += specs.size();
  return exported(std::move(specs), specs_cursor(left, done), done);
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
  const auto written = [progress, then = std::move(then)](ProcessContext& in,
                                                          const StoreResult& result) {
    auto& [open, skipped, failure] = *progress;
    if (!result) failure = result;
    else if (result.to_term().is_atom("skipped")) ++skipped;
    if (--open == 0) then(in, failure.value_or(StoreResult::ok(Term::unsigned_integer(skipped))));
  };
  for (const BackupRecord& record : records) {
    const auto& [supervisor, id] = record.child;
    if (record.kind == BackupRecord::Kind::state) import_state(context, record, overwrite, written);
    else if (lists_.keeps(supervisor, id)) written(context, StoreResult(atom("skipped")));
    else lists_.write(context, supervisor, id, *decode_whole(*record.value.bytes), written);
  }
  written(context, StoreResult::ok());
}

// The floor voids what the holder writes at the same time.
void Backup::import_state(ProcessContext& context, const BackupRecord& state, Overwrite overwrite,
                          Answer then) {
  const store::Key key = state.key();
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
             .state = {{epoch, next_number(record->versions, epoch), state.value}},
             .floor = overwrite == Overwrite::yes ? epoch : Epoch::none,
             .edits = {.put = state.side_rows}});
    if (!dot) return answer(in, StoreResult::permanent(describe_key(key) + ": " + dot.error()));
    records_.await(in, dot->sequence, answer);
  };
  queue_.when_readable(context, key.name, ReadQueue::Barrier::yes, kStoreTimeout, std::move(then),
                       write);
}

}  // namespace supervisorring
