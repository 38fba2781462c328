// The requests to Checkpoints that are about many children: lists of ids, and backups.
#include "persistence/checkpoints.h"
#include "term/answer.h"

namespace supervisorring {

namespace {

constexpr std::size_t kScannedRecords = 2'000, kExportedBytes = 1 << 20;
// It is below the timeouts of those who ask.
constexpr Duration kScanPatience = std::chrono::seconds(3);

// A cursor is `start`, or the next key. Any member can go on from it.
Term cursor_at(const store::Key& key) { return tuple(binary(key.name), binary(key.part)); }

std::optional<store::Key> key_at(const Term& cursor) {
  if (cursor.is_atom("start")) return store::Key{};
  if (!cursor.is_tuple(2) || !cursor[0].is_binary() || !cursor[1].is_binary()) return std::nullopt;
  return store::Key{std::string(cursor[0].bytes()), std::string(cursor[1].bytes())};
}

}  // namespace

std::unordered_set<Term> Checkpoints::ids_of(const Term& supervisor) const {
  const std::string prefix = stored_prefix(supervisor);
  std::unordered_set<Term> ids;
  for (store::Key first{prefix, {}};;) {
    const auto records = replica().scan(first, kScannedRecords);
    if (!records) return ids;
    for (const store::RecordPtr& record : *records) {
      if (!record->key.name.starts_with(prefix)) return ids;
      const auto child = child_named(record->key.name);
      if (child && (record->lost || !record->versions.empty())) ids.insert(child->id);
    }
    if (records->size() < kScannedRecords) return ids;
    first = records->back()->key;
  }
}

void Checkpoints::list_ids(ProcessContext& context, const Term& supervisor, const Term& cursor,
                           Answer then) {
  const auto first = key_at(cursor);
  if (!first) return then(context, error_answer(atom("member_restarted")));
  const auto list = [this, first, prefix = stored_prefix(supervisor)](ProcessContext& in,
                                                                      const Answer& answer) {
    auto records = replica().scan(std::max(*first, store::Key{prefix, {}}), kScannedRecords + 1);
    if (!records) return answer(in, error_answer(binary(records.error())));
    std::erase_if(*records, [&](const auto& each) { return !each->key.name.starts_with(prefix); });
    Term next = atom("done");
    if (records->size() > kScannedRecords)
      next = cursor_at(records->back()->key), records->pop_back();
    std::vector<Term> ids;
    for (const store::RecordPtr& record : *records)
      if (record->key.part.empty() && has_state(*record))
        if (const auto child = child_named(record->key.name)) ids.push_back(child->id);
    answer(in, tuple(atom("ok"), Term::list(std::move(ids)), next));
  };
  when_readable(context, {}, Barrier::yes, kScanPatience, std::move(then), list);
}

void Checkpoints::export_states(ProcessContext& context, const Term& cursor, Answer then) {
  const auto first = key_at(cursor);
  if (!first) return then(context, error_answer(binary("no cursor: " + to_text(cursor, 100))));
  when_readable(
      context, {}, Barrier::yes, kScanPatience, std::move(then),
      [this, first](ProcessContext& in, const Answer& answer) { export_now(in, *first, answer); });
}

// Of states that have diverged, a backup has the one from which a new instance would start.
void Checkpoints::export_now(ProcessContext& context, const store::Key& first, const Answer& then) {
  const auto records = replica().scan(first, kScannedRecords + 1);
  if (!records) return then(context, error_answer(binary(records.error())));
  std::vector<Term> states;
  std::size_t bytes = 0, looked = 0;
  for (; looked < std::min(records->size(), kScannedRecords) && bytes < kExportedBytes; ++looked) {
    const store::Record record = replica().load(*(*records)[looked]);
    if (record.key.part == kEpochPart) continue;
    const store::Version* const version = to_restore(record.versions, {}, consistency());
    if (record.lost || (version && version->damaged))
      return records_.repair(context, record.key, [=, this](ProcessContext& in, const Term& done) {
        if (done.is_atom("ok")) export_now(in, first, then);
        else then(in, done);
      });
    const Result<Term> state = state_of(version);
    if (!state)
      return then(context, error_answer(binary(describe_key(record.key) + ": " + state.error())));
    if (!version || state->is_nil()) continue;
    states.push_back(tuple(atom("state"), key_term(record.key), (*state)[0]));
    bytes += record.key.name.size() + version->value->size;
  }
  const Term next = looked < records->size() ? cursor_at((*records)[looked]->key) : atom("done");
  then(context, tuple(atom("ok"), Term::list(std::move(states)), next));
}

// The floor voids what the holder writes at the same time.
void Checkpoints::import(ProcessContext& context, const store::Key& key, store::Value value,
                         Overwrite overwrite, Answer then) {
  const auto write = [=, this, value = std::move(value)](ProcessContext& in, const Answer& answer) {
    const View* const view = views_.view();
    if (!view) return answer(in, error_answer(atom("no_quorum")));
    const store::RecordPtr record = replica().find(key);
    if (overwrite == Overwrite::no && has_state(*record)) return answer(in, atom("skipped"));
    // Without `overwrite`, a first write at the same time outranks the import.
    Epoch epoch = std::max(least_epoch(*record), epoch_of_claims(view->number));
    if (overwrite == Overwrite::yes)
      epoch = std::max(
          epoch, next(std::max(highest_epoch(record->versions), epoch_of_writes(view->number))));
    const auto dot =
        records_.write(in, {.key = key,
                            .state = {{epoch, next_number(record->versions, epoch), value}},
                            .floor = overwrite == Overwrite::yes ? epoch : Epoch::none});
    if (!dot) return answer(in, error_answer(binary(describe_key(key) + ": " + dot.error())));
    changed(key);
    records_.await(in, dot->sequence, answer);
  };
  when_readable(context, key.name, Barrier::yes, kStoreTimeout, std::move(then), write);
}

}  // namespace supervisorring
