#include "program/cli/restore_command.h"

#include <algorithm>
#include <functional>
#include <iostream>
#include <unordered_set>
#include <vector>

#include "api/admin/id_readings.h"
#include "api/health/phrases.h"
#include "program/cli/backup_commands.h"
#include "program/cli/backup_file.h"
#include "program/cli/child_commands.h"
#include "program/cli/rename.h"
#include "program/cli/restore_index.h"
#include "program/cli/store_client.h"
#include "storage/interface/backup_record.h"
#include "storage/interface/blank_record.h"

namespace supervisorring {
namespace {

constexpr std::size_t kErasedAtOnce = 500;

template <class T>
T readable(Result<T> result) {
  return admin::value_or_refuse(ExitStatus::bad_input, std::move(result));
}

Term child_of_record(const Term& name) {
  return tuple(atom("child"), tuple(name[1][0], name[1][1]));
}

// Takes a state's key, which may end with a part.
std::string describe_skipped(const Term& key) {
  const Term &supervisor = key[0], &id = key[1];
  return (key.is_tuple(3) ? "the part " + to_text(key[2]) + " of " : "") + to_text(id) + " of " +
         to_text(supervisor);
}

std::optional<Error> check_backup_header(const InputFile& file) {
  const Result<BackupReader> reader = BackupReader::open(file);
  return reader ? std::nullopt : std::optional(Error{reader.error()});
}

class Restore {
 public:
  explicit Restore(const RestoreOptions& options)
      : options_(options),
        file_(readable(open_rereadable(options.path, check_backup_header))),
        store_(options.node, std::cout) {}

  void run();

 private:
  // What the cluster has and the backup lacks. That includes a child with another spec.
  struct Surplus {
    std::int64_t states = 0, children = 0;
  };

  bool overwrites() const { return options_.overwrite || options_.exact; }
  bool covers(const Term& name) const;
  RestoreIndex::Wanted as_wanted(const Term& record) const;
  // Returns the record as it is to be restored, or nullopt if it is to be left out.
  std::optional<Term> as_restored(const Term& record) const;
  void read_names();
  // Returns the backup's epoch.
  std::int64_t read_file();
  void choose_id(const std::unordered_set<Term>& in_file);
  // Returns the number of records that the cluster has skipped.
  std::size_t import_records(const std::function<bool(const Term& name)>& takes);
  Surplus find_surplus();
  // Prints the skipped states that the cluster has in another version, and returns their number.
  std::size_t report_conflicts();
  void found_cluster();
  // These return what the command prints.
  std::string remove_surplus();
  std::string count_surplus();
  std::string change_store();

  const RestoreOptions& options_;
  const InputFile file_;
  StoreClient store_;
  std::optional<Term> supervisor_;  // In a rename, this is the new name.
  std::optional<Rename> rename_;
  std::vector<Term> ids_;  // what the typed id can mean
  RestoreIndex index_;     // by record_name()
  std::size_t records_in_file_ = 0;
  bool is_whole_ = false;  // All of a cluster's backup is to be restored.
  // It has the hash of each one's key, and its fingerprint.
  std::vector<std::pair<std::size_t, std::size_t>> skipped_states_;
};

// Two states have the same one if they have the same key, value and rows.
std::size_t state_fingerprint(const Term& record) {
  // The file may have an earlier form of the record.
  return std::hash<Term>()(to_term(readable(read_backup_record(record))));
}

bool Restore::covers(const Term& name) const {
  return (!supervisor_ || name[1][0] == *supervisor_) &&
         (!options_.id || std::ranges::count(ids_, name[1][1]) > 0);
}

// REQUIRES: it is the record that has been read last.
RestoreIndex::Wanted Restore::as_wanted(const Term& record) const {
  if (is_child_record(record)) return {records_in_file_, content_hash(record)};
  if (!rename_) return {records_in_file_};

  const Term& bytes = record[2];
  return {records_in_file_, content_hash(record), is_blank_record(bytes.bytes())};
}

std::optional<Term> Restore::as_restored(const Term& record) const {
  if (rename_) return rename_->apply(record);
  return covers(record_name(record)) ? std::optional(record) : std::nullopt;
}

void Restore::read_names() {
  if (options_.supervisor) supervisor_ = admin::supervisor_named(*options_.supervisor);
  if (options_.id) ids_ = id_readings(*options_.id);
  if (!options_.new_name) return;

  const Term new_name = admin::supervisor_named(*options_.new_name);
  rename_.emplace(supervisor_.value(), new_name, store_, index_);
  supervisor_ = new_name;
}

std::int64_t Restore::read_file() {
  std::unordered_set<Term> ids_in_file;
  BackupReader reader = readable(BackupReader::open(file_));
  while (const auto records = readable(reader.next()))
    for (const Term& found : records->elements()) {
      ++records_in_file_;
      const auto record = as_restored(found);
      if (!record) continue;
      const Term name = record_name(*record);
      index_.want(name, as_wanted(*record));
      if (options_.id) ids_in_file.insert(name[1][1]);
    }
  if (options_.supervisor && index_.count_wanted() == 0)
    throw admin::Refusal{ExitStatus::usage, file_.name + " has no " +
                                                (options_.id ? "id " + *options_.id : "data") +
                                                " of " + *options_.supervisor};
  if (options_.exact && records_in_file_ == 0)
    throw admin::Refusal{ExitStatus::bad_input,
                         file_.name + " is an empty backup, so --exact would remove all data"};
  is_whole_ = !supervisor_ && !reader.kind().is_atom("import");
  if (options_.exact && !supervisor_ && reader.kind().is_atom("import"))
    throw admin::Refusal{ExitStatus::usage,
                         file_.name +
                             " has the imported states of one supervisor, so --exact would remove "
                             "the data of all others: name that supervisor after the file"};
  if (options_.id) choose_id(ids_in_file);
  warn_of_backup_kind(file_.name, reader.kind());
  return reader.epoch();
}

void Restore::choose_id(const std::unordered_set<Term>& in_file) {
  std::erase_if(ids_, [&](const Term& id) { return !in_file.contains(id); });
  if (ids_.size() > 1)
    throw admin::Refusal{ExitStatus::usage,
                         "the id is ambiguous: write " + distinct_spellings(ids_)};
}

std::size_t Restore::import_records(const std::function<bool(const Term&)>& takes) {
  std::size_t position = 0, skipped = 0;
  const auto name_skipped = [this](const Term& record) {
    if (is_child_record(record)) return;
    std::cout << "skipped " << describe_skipped(record[1]) << '\n';
    skipped_states_.emplace_back(std::hash<Term>()(record[1]), state_fingerprint(record));
  };
  const auto send = [&](std::vector<Term> records) {
    if (!records.empty())
      skipped += store_.import(Term::list(std::move(records)), overwrites(), name_skipped);
  };
  BackupReader reader = readable(BackupReader::open(file_));
  while (const auto records = readable(reader.next())) {
    // No child is to start before every member has its state.
    std::vector<Term> states, children;
    for (const Term& found : records->elements()) {
      ++position;
      const auto record = as_restored(found);
      if (!record) continue;
      const Term name = record_name(*record);
      const auto wanted = index_.wanted(name);
      if (wanted && wanted->position == position && takes(name))
        (is_child_record(*record) ? children : states).push_back(*record);
    }
    send(std::move(states));
    send(std::move(children));
    store_.tell_progress(std::to_string(position), std::to_string(records_in_file_));
  }
  return skipped;
}

std::size_t Restore::report_conflicts() {
  // A rename has compared the states before.
  if (skipped_states_.empty() || rename_) return 0;

  std::ranges::sort(skipped_states_);
  std::size_t conflicts = 0;
  store_.export_pages(atom("start"), [&](const Term& records) {
    for (const Term& record : records.elements()) {
      if (is_child_record(record)) continue;
      const std::size_t key = std::hash<Term>()(record[1]);
      const auto skipped = std::ranges::lower_bound(skipped_states_, std::pair(key, 0UZ));
      if (skipped == skipped_states_.end() || skipped->first != key ||
          std::ranges::binary_search(skipped_states_, std::pair(key, state_fingerprint(record))))
        continue;

      ++conflicts;
      std::cout << describe_skipped(record[1]) << " differs from the backup\n";
    }
  });
  return conflicts;
}

// Names such as '$displaced' are the store's own.
Restore::Surplus Restore::find_surplus() {
  Surplus surplus;
  store_.export_pages(atom("keys"), [&](const Term& records) {
    for (const Term& record : records.elements()) {
      const Term name = record.is_tagged("state", 2) ? record : record_name(record);
      if (!covers(name) || name[1][0].atom_name().starts_with('$')) continue;
      const auto wanted = index_.wanted(name);
      if (wanted && (!is_child_record(record) || wanted->content_hash == content_hash(record)))
        continue;
      ++(is_child_record(record) ? surplus.children : surplus.states);
      if (options_.exact) index_.add_surplus(name);
    }
  });
  return surplus;
}

// A child takes its states with it, so those that the backup has are imported again.
std::string Restore::remove_surplus() {
  const Surplus surplus = find_surplus();
  if (surplus.states + surplus.children == 0) return "";

  std::vector<Term> keys;
  const auto erase = [&] { store_.ask(tuple(atom("erase"), Term::list(std::exchange(keys, {})))); };
  const auto goes_with_child = [&](const Term& name) {
    return index_.is_surplus(child_of_record(name));
  };
  index_.visit_surplus([&](const Term& name) {
    const Term& key = name[1];
    if (name[0].is_atom("child")) remove_stored_child(store_.connection(), key[0], key[1]);
    else if (!goes_with_child(name)) keys.push_back(key);
    if (keys.size() == kErasedAtOnce) erase();
  });
  if (!keys.empty()) erase();

  if (surplus.children > 0) import_records(goes_with_child);
  store_.restart_stale();
  return "\nremoved " + phrase::count(surplus.states, "state", "states") + " and " +
         phrase::count(surplus.children, "child", "children") + " that the backup lacks";
}

// The restore is complete by now, so it does not fail if the keys cannot be listed.
std::string Restore::count_surplus() {
  try {
    const Surplus surplus = find_surplus();
    if (surplus.states == 0) return "";
    return "\nkept " + phrase::count(surplus.states, "state", "states") +
           " that the backup lacks (--exact removes them)";
  } catch (const admin::Refusal& refusal) {
    store_.disconnect();
    return "\nkept the states that the backup lacks, which cannot be counted: " + refusal.why;
  }
}

// The surplus is listed last, since until then an instance with an old state can add to it.
std::string Restore::change_store() {
  // A server that has saved nothing yet is in no list, but its handler may be about to save.
  if (options_.exact) {
    std::vector<Term> scope = ids_;
    if (supervisor_) scope.insert(scope.begin(), *supervisor_);
    store_.stop_servers(Term::list(std::move(scope)));
  }

  const std::size_t skipped = import_records([](const Term&) { return true; });
  store_.restart_stale();
  std::string report = "restored " + std::to_string(index_.count_wanted() - skipped) + " records";
  if (skipped > 0)
    report += ", and skipped " + std::to_string(skipped) + " that the cluster has" +
              (overwrites() || rename_ ? "" : " (--overwrite replaces its states)");
  if (options_.exact) report += remove_surplus();
  else if (options_.overwrite && !options_.id) report += count_surplus();
  if (rename_) report += rename_->delete_originals(skipped);
  return report;
}

// A member of release 0.10 does not know the request, and asks for a bootstrap later.
void Restore::found_cluster() {
  const Term request = tuple(atom("restore"), atom("found"));
  const auto first = store_.connection().try_request("store", {request}, store_.patience());
  if (first && !first->is_tagged("badrpc", 2)) store_.complete(request);
}

void Restore::run() {
  read_names();
  const std::int64_t epoch = read_file();
  if (is_whole_) found_cluster();
  // A ring that cannot do all of it refuses here, before anything has changed.
  if (options_.exact) store_.ask(tuple(atom("erase"), Term()));
  if (rename_) rename_->check_cluster({.states = overwrites(), .specs = options_.exact});
  if (options_.paused) store_.ask(tuple(atom("deliveries"), atom("pause")));
  store_.reserve_epochs(epoch);

  store_.complete(tuple(atom("restore"), atom("pause")));
  std::string report;
  std::size_t conflicts = 0;
  try {
    report = change_store();
    conflicts = report_conflicts();
    if (options_.paused) store_.complete(tuple(atom("restore"), atom("quiet")));
    store_.complete(tuple(atom("restore"), atom("resume")));
  } catch (admin::Refusal& refusal) {
    refusal.why +=
        ". The restore is incomplete, and timers and messages may be paused: run it again";
    throw;
  }
  const Term started = store_.poll(tuple(atom("restore"), atom("start")), store_.patience());
  if (started.is_tagged("wait", 2)) std::cerr << "warning: " << started[1].bytes() << '\n';
  std::cout << report << '\n';
  if (options_.paused) std::cout << "timers and messages are paused until ringnode resume\n";

  if (conflicts > 0)
    throw admin::Refusal{
        ExitStatus::bad_input,
        "the cluster has kept " +
            phrase::count(static_cast<std::int64_t>(conflicts), "state that differs",
                          "states that differ") +
            " from the backup. To replace what it has, run the restore again with --overwrite"};
}

}  // namespace

void restore(const RestoreOptions& options) {
  try {
    Restore(options).run();
  } catch (const store::DiskError& error) {
    throw admin::Refusal{ExitStatus::data_dir,
                         error.text + ". Make room, and run the restore again"};
  }
}

}  // namespace supervisorring
