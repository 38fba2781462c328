#include "storage/checkpoints/backup.h"

#include "storage/checkpoints/frozen_copy.h"
#include "storage/checkpoints/whole_version.h"
#include "storage/interface/record_pieces.h"
#include "storage/specs/replicated_lists.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr std::size_t kExportedBytes = 1 << 20;
constexpr std::size_t kMaxExports = 8;
constexpr Duration kExportIsKept = std::chrono::seconds(60);
// It is below the timeouts of those who ask.
constexpr Duration kScanPatience = std::chrono::seconds(3);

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
  // What has been read, with the next record last, and what is ready for the page.
  std::vector<store::Record> records = {};
  std::vector<Term> page = {};
  // These are set while the side rows of that record go out in pieces.
  store::HeldRowsPtr held = {};
  std::string next_row = {};
  store::Key repaired = {};
  std::int64_t pages = 0;  // It is raised when a page begins, so none is asked for twice.

  Term cursor() const { return tuple(atom("snapshot"), integer(id), integer(pages)); }
  bool has_states() const { return !records.empty() || !states.is_read(); }
};

void Backup::open_snapshot(ProcessContext& context, Reads reads, Answer then) {
  if (reads == Reads::local) return then(context, freeze(context));
  if (const auto why = why_no_backup(ring_, views_)) return then(context, *why);
  queue_.when_readable(
      context, {}, ReadQueue::Barrier::yes, kScanPatience, std::move(then),
      [this](ProcessContext& in, const Answer& answer) { answer(in, freeze(in)); });
}

void Backup::open_state(ProcessContext& context, const ChildKey& child, Answer then) {
  const store::Key key{stored_name(child), {}};
  const auto open = [this, key](ProcessContext& in, const Answer& answer) {
    const ExportPtr job = begin_export(in);
    job->states.skip_all();
    job->records = {replica().load(*replica().find(key), store::Loads::one_page)};
    answer(in, StoreResult::ok(job->cursor()));
  };
  queue_.when_readable(context, key.name, ReadQueue::Barrier::yes, kReadTimeout, std::move(then),
                       open);
}

Backup::ExportPtr Backup::begin_export(ProcessContext& context) {
  const store::Header& header = replica().header();
  if (exports_.size() == kMaxExports)
    exports_.erase(
        std::ranges::min_element(exports_, {}, [](const auto& each) { return each.second->used; }));
  const bool had_voters = !views_.view() && header.fence.epoch != Epoch::none;
  const auto job = std::make_shared<Export>(
      Export{static_cast<std::int64_t>(context.random() >> 8), FrozenCopy(replica()), header.clock,
             had_voters ? Consistency::fenced : consistency_in(views_.view()), context.time().now,
             header.records + lists_.size()});
  return exports_[job->id] = job;
}

StoreResult Backup::freeze(ProcessContext& context) {
  if (replica().header().copy_state != store::CopyState::whole)
    return StoreResult::permanent("the node has not copied the store: ask a member that has");
  const ExportPtr job = begin_export(context);
  for (std::size_t i = 0; i < lists_.size(); ++i)
    if (Term entry = lists_.record_at(i); !entry.is_nil()) job->specs.push_back(std::move(entry));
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
        context, Reads::committed,
        [this, cursor, then = std::move(then)](ProcessContext& in, const StoreResult& opened) {
          if (!opened) return then(in, opened);
          exports_.at(opened.value()[1].to_int64())->lists_keys = cursor.is_atom("keys");
          export_page(in, opened.value(), then);
        });
  if (!cursor.is_tagged("snapshot", 3) || !cursor[1].is_int64())
    return then(context, StoreResult::permanent("no cursor: " + to_text(cursor, 100)));
  const auto found = exports_.find(cursor[1].to_int64());
  const ExportPtr job = found == exports_.end() ? nullptr : found->second;
  if (!job || job->cursor() != cursor)
    return then(context, StoreResult::permanent("the snapshot has ended: run the backup again"));
  job->used = context.time().now;
  ++job->pages;
  if (!job->has_states()) return then(context, export_specs(*job));

  if (job->records.empty()) {
    auto records = job->states.next_page(replica());
    if (!records) return then(context, abandon(*job, StoreResult::permanent(records.error())));
    job->records = std::move(records).value();
    std::ranges::reverse(job->records);
  }
  export_states(context, job, then);
}

void Backup::export_states(ProcessContext& context, const ExportPtr& job, const Answer& then) {
  for (; !job->records.empty(); job->records.pop_back()) {
    const Result<bool> is_good = job->held ? true : export_record(*job, job->records.back());
    if (!is_good) return then(context, abandon(*job, StoreResult::permanent(is_good.error())));
    if (!*is_good || (job->held && !export_rows(*job))) return repair(context, job, then);
    if (job->held) break;
  }
  then(context, finish_page(*job));
}

// Of states that have diverged, a backup has the one from which a new instance would start.
Result<bool> Backup::export_record(Export& job, const store::Record& record) {
  if (record.key.part == kEpochPart) return true;
  const store::Version* const version = to_restore(record.versions, {}, job.consistency);
  const bool is_damaged = record.lost || (version && version->damaged);
  if (is_damaged && !job.lists_keys) return false;
  if (!is_damaged && (!version || !version->value)) return true;

  const Term key = key_term(record.key);
  if (key.is_nil()) return Error{"a stored key cannot be read"};
  ++job.done;
  if (job.lists_keys) {
    job.page.push_back(tuple(atom("state"), key));
    return true;
  }

  const Result<store::Version> whole = whole_version(replica(), *version);
  if (!whole) return false;
  if (whole->damaged) return Error{std::string(damaged_splices(record.key).detail().bytes())};
  BackupRecord state{BackupRecord::Kind::state,
                     {key[0], key[1]},
                     key.is_tuple(3) ? key[2] : Term(),
                     *whole->value};
  const store::SideRows& rows = whole->side_rows;
  if (rows.all) state.side_rows = *rows.all;
  if (rows.apart) job.held = rows.apart->held;
  job.page.push_back(rows.apart ? head_piece(state) : to_term(state));
  return true;
}

bool Backup::export_rows(Export& job) {
  const auto page = rows_of_whole_version(replica(), *job.held, std::exchange(job.next_row, {}));
  if (page) job.page.push_back(rows_piece(*page));
  if (page && page->next) job.next_row = *page->next;
  else job.held = nullptr;
  return static_cast<bool>(page);
}

// A record is repaired only once, so that rows which can never be read end the backup.
void Backup::repair(ProcessContext& context, const ExportPtr& job, const Answer& then) {
  const store::Key key = job->records.back().key;
  const bool is_first = std::exchange(job->repaired, key) != key;
  records_.repair(context, key, [=, this](ProcessContext& in, const StoreResult& result) {
    if (!result) return then(in, abandon(*job, result));
    const store::Record record = replica().load(*replica().find(key), store::Loads::few_rows);
    if (is_first && job->clock.covers(record.seen) && !job->records.empty()) {
      job->records.back() = record;
      return export_states(in, job, then);
    }
    const std::string why = describe_key(key) + " had to be repaired: run the backup again";
    then(in, abandon(*job, StoreResult::permanent(why)));
  });
}

StoreResult Backup::export_specs(Export& job) {
  for (std::size_t bytes = 0;
       !job.specs.empty() && bytes < kExportedBytes && job.page.size() < store::kScannedRecords;
       job.specs.pop_back()) {
    const Term& entry = job.specs.back();
    const BackupRecord spec{BackupRecord::Kind::spec,
                            {entry[1], entry[2]},
                            Term(),
                            store::Value::of(external_form(entry[3]))};
    job.page.push_back(to_term(spec));
    bytes += spec.value.size;
    ++job.done;
  }
  return finish_page(job);
}

StoreResult Backup::finish_page(Export& job) {
  const bool is_last = !job.has_states() && job.specs.empty();
  if (is_last) exports_.erase(job.id);
  return StoreResult::ok(Term::list(std::exchange(job.page, {})),
                         is_last ? tuple(atom("done"), to_term(epochs_.highest())) : job.cursor(),
                         Term::unsigned_integer(job.done),
                         Term::unsigned_integer(std::max(job.done, job.total)));
}

}  // namespace supervisorring
