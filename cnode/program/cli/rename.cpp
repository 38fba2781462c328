#include "program/cli/rename.h"

#include <utility>
#include <vector>

#include "program/cli/backup_commands.h"
#include "storage/interface/blank_record.h"
#include "storage/interface/store.h"
#include "supervisorring/external_format.h"
#include "worker/server/message_rows.h"

namespace supervisorring {
namespace {

constexpr std::size_t kDeletedAtOnce = 500;

std::string describe_child(const Term& supervisor, const Term& id) {
  return to_text(id, 200) + " of " + to_text(supervisor, 200);
}

// Takes a name of RestoreIndex.
ChildKey child_in_name(const Term& name) {
  const Term& key = name[1];
  return {key[0], key[1]};
}

MessageRow message_row_in(const ChildKey& owner, const store::SideRow& row) {
  try {
    return MessageRow::decode(row);
  } catch (const BadTerm& error) {
    throw admin::Refusal{ExitStatus::bad_input, "a saved message of " +
                                                    describe_child(owner.supervisor, owner.id) +
                                                    " cannot be read: " + error.what()};
  }
}

}  // namespace

Rename::Rename(Term from, Term to, StoreClient& store, RestoreIndex& index)
    : from_(std::move(from)), to_(std::move(to)), store_(store), index_(index) {
  if (from_ == to_) throw admin::Refusal{ExitStatus::usage, "the new name is the old one"};
  if (from_.atom_name().starts_with('$') || to_.atom_name().starts_with('$'))
    throw admin::Refusal{ExitStatus::usage, "names that begin with $ are the store's own"};
}

// ---- renaming a record -----------------------------------------------------------------------

std::optional<Term> Rename::apply(const Term& record) const {
  BackupRecord renamed = admin::value_or_refuse(ExitStatus::bad_input, read_backup_record(record));

  // Other supervisors are looked at too, since they may have a message for the old name.
  for (store::SideRow& row : renamed.side_rows) rename_in_row(renamed.child, row);
  if (renamed.child.supervisor != from_) return std::nullopt;

  renamed.child.supervisor = to_;
  if (renamed.kind == BackupRecord::Kind::spec) {
    const Term spec = with_renamed_vias(*decode_whole(*renamed.value.bytes));
    renamed.value = store::Value::of(external_form(spec));
  }
  return to_term(renamed);
}

// A message counts once only while the receipt at its target names its sender. So both ends of a
// pending message have to be renamed, or neither.
void Rename::rename_in_row(const ChildKey& owner, store::SideRow& stored) const {
  const std::optional<RowKind> kind = kind_of_row(stored.name);
  if (kind != RowKind::message && kind != RowKind::receipt) return;
  MessageRow row = message_row_in(owner, stored);
  const bool is_message = row.queue.kind() == RowKind::message;
  const Term peer = is_message ? row.queue.target() : row.queue.receipt().sender;
  const Term &peer_supervisor = peer[0], &peer_id = peer[1];

  const bool renames_owner = owner.supervisor == from_, renames_peer = peer_supervisor == from_;
  if (is_message && renames_owner != renames_peer)
    throw admin::Refusal{
        ExitStatus::usage,
        describe_child(owner.supervisor, owner.id) + " has a pending message for " +
            describe_child(peer_supervisor, peer_id) +
            ", which a rename could lose or deliver twice: let it arrive under the old name, or "
            "drop it with ringnode messages, and take a new backup"};
  if (!renames_owner || !renames_peer) return;

  const Term renamed = tuple(to_, peer_id);
  row.queue = is_message ? RowQueue(tuple(row.queue.kind_name(), renamed))
                         : RowQueue(ReceiptKey{renamed, row.queue.receipt().origin});
  stored = row.encode();
}

// A child that registers itself under the old name would not start. Any other use of that atom may
// mean a module, and stays.
Term Rename::with_renamed_vias(const Term& term) const {
  if (term.is_tagged("via", 3)) {
    const Term &registry = term[1], &name = term[2];
    if ((registry.is_atom("supervisorring") || registry.is_atom("Elixir.Supervisorring")) &&
        name.is_tuple(2) && name[0] == from_)
      return tuple(atom("via"), registry, tuple(to_, name[1]));
  }

  if (term.is_map()) {
    std::vector<Term::Pair> pairs;
    for (const auto& [key, value] : term.pairs()) pairs.emplace_back(key, with_renamed_vias(value));
    return Term::map_as_received(std::move(pairs));
  }
  if (!term.is_tuple() && !term.is_proper_list()) return term;
  std::vector<Term> elements;
  for (const Term& element : term.elements()) elements.push_back(with_renamed_vias(element));
  return term.is_tuple() ? Term::tuple(std::move(elements)) : Term::list(std::move(elements));
}

// ---- checking the cluster --------------------------------------------------------------------

void Rename::check_cluster(Replaces replaces) {
  replaces_ = replaces;
  delete_ids(Term());

  store_.export_pages(atom("start"), [this](const Term& records) {
    for (const Term& record : records.elements()) {
      if (const auto renamed = apply(record)) check_original(*renamed);
      else if (child_in_name(record_name(record)).supervisor == to_) check_target(record);
    }
  });

  // An interrupted rename has deleted originals only after it had imported all records.
  const std::size_t in_file = index_.count_wanted();
  if (originals_ > 0 && originals_ < in_file && targets_ < in_file)
    refuse_old_backup("data of " + to_text(from_, 200) + " has been deleted");
}

void Rename::check_original(const Term& renamed) {
  const Term name = record_name(renamed);
  const auto wanted = index_.wanted(name);
  if (!wanted || wanted->content_hash != content_hash(renamed))
    refuse_old_backup(describe_child(from_, child_in_name(name).id) + " has been saved");
  ++originals_;
}

// A record that equals the renamed one is from an earlier run of this command.
void Rename::check_target(const Term& record) {
  const Term name = record_name(record);
  const auto wanted = index_.wanted(name);
  if (!wanted) return;

  // The import does not skip a server that has only been read under the new name.
  const bool is_spec = is_child_record(record);
  if (const Result<BackupRecord> target = read_backup_record(record);
      target && !is_spec && !wanted->is_blank &&
      has_only_replies(*target->value.bytes, target->side_rows))
    return;

  ++targets_;
  if (wanted->content_hash == content_hash(record)) return;
  if (is_spec ? replaces_.specs : replaces_.states) return;
  throw admin::Refusal{
      ExitStatus::usage,
      describe_child(to_, child_in_name(name).id) + " already has another " +
          (is_spec ? "child spec (--exact replaces it)"
                   : "state, which a call or a message has saved (--overwrite discards that)")};
}

void Rename::refuse_old_backup(const std::string& difference) const {
  throw admin::Refusal{ExitStatus::usage, difference + " since the backup: take a new one"};
}

// ---- deleting the originals ------------------------------------------------------------------

std::string Rename::delete_originals(std::size_t skipped) {
  if (skipped > targets_)
    throw admin::Refusal{ExitStatus::no_answer,
                         "children of " + to_text(to_, 200) +
                             " were saved during the rename, so the old name keeps its data. Stop "
                             "the callers"};
  if (originals_ == 0) return "";

  std::vector<Term> ids;
  std::size_t done = 0;
  const std::string total = std::to_string(index_.count_wanted());
  index_.visit_wanted([&](const Term& name) {
    ids.push_back(child_in_name(name).id);
    if (++done % kDeletedAtOnce != 0) return;
    delete_ids(Term::list(std::exchange(ids, {})));
    store_.tell_progress("deleted " + std::to_string(done), total);
  });
  delete_ids(Term::list(std::move(ids)));
  return "\ndeleted " + std::to_string(originals_) + " records of " + to_text(from_, 200);
}

void Rename::delete_ids(const Term& ids) {
  if (store_.complete(tuple(atom("delete_all"), from_, ids)).is_atom("runs"))
    throw admin::Refusal{ExitStatus::usage,
                         "a member runs " + to_text(from_, 200) +
                             ", whose timers would fire twice: stop it on all members, and take a "
                             "new backup"};
}

}  // namespace supervisorring
