#include "api/backup.h"

#include "api/backup_database.h"
#include "member/nano_ring.h"
#include "ring/ring_message.h"

namespace supervisorring {
namespace {

constexpr std::size_t kExportBytes = 1 << 20, kExportRecords = 2'000;

Term not_done(const std::string& text) { return error_answer(Term::binary(text)); }

std::optional<Term> not_ready(const BackupParts& parts) {
  if (parts.views.has_older_members())
    return not_done("members of an older release are up: upgrade them first");
  if (parts.ring.minority() || !parts.views.view())
    return not_done("the node is in no view: ringnode status says why");
  return std::nullopt;
}

Term exported(const BackupParts& parts, const Term& records, const Term& next, std::size_t done) {
  const std::size_t total =
      parts.stores.records.replica().header().records + parts.stores.lists.size();
  return tuple(atom("ok"), records, next, Term::unsigned_integer(done),
               Term::unsigned_integer(std::max(done, total)));
}

// The list is read from its last entry to the first. When one is erased the last takes its place,
// so none is missed. The cursor is {children, {Life, Left}, Done}, where Life tells a restart.
Term children_cursor(const BackupParts& parts, std::size_t left, std::size_t done) {
  if (left == 0) return tuple(atom("done"), to_term(first_epoch(parts.views.promised() + 1)));
  return tuple(atom("children"),
               tuple(integer(parts.stores.lists.life()), Term::unsigned_integer(left)),
               Term::unsigned_integer(done));
}

Term export_children(const BackupParts& parts, const Term& cursor, std::size_t done) {
  if (!cursor.is_tuple(2) || cursor[0] != integer(parts.stores.lists.life()))
    return not_done("the node has restarted during the backup");
  std::size_t left = std::min(static_cast<std::size_t>(cursor[1].as_int64().value_or(0)),
                              parts.stores.lists.size());
  std::vector<Term> records;
  for (std::size_t bytes = 0;
       left > 0 && bytes < kExportBytes && records.size() < kExportRecords;) {
    const Term record = parts.stores.lists.record_at(--left);
    if (!record.is_nil()) bytes += replica::external_size(records.emplace_back(record));
  }
  done += records.size();
  return exported(parts, Term::list(std::move(records)), children_cursor(parts, left, done), done);
}

// Until the children begin, the cursor is {states, Key, Done}.
void export_records(ProcessContext& context, const BackupParts& parts, const Term& position,
                    const RpcDone& done) {
  if (const auto why = not_ready(parts)) return done(*why);
  const bool goes_on = position.is_tuple(3);
  const auto before = static_cast<std::size_t>(goes_on ? position[2].as_int64().value_or(0) : 0);
  if (position.is_tagged("children", 3)) return done(export_children(parts, position[1], before));
  parts.stores.checkpoints.export_states(
      context, goes_on ? position[1] : position,
      [parts, before, done](ProcessContext&, const Term& page) {
        if (!page.is_tagged("ok", 3)) return done(page);
        const std::size_t count = before + page[1].size();
        const Term next = page[2].is_atom("done")
                              ? children_cursor(parts, parts.stores.lists.size(), count)
                              : tuple(atom("states"), page[2], Term::unsigned_integer(count));
        done(exported(parts, page[1], next, count));
      });
}

Term reserve_in_views(ProcessContext& context, const BackupParts& parts, Epoch epoch) {
  if (const auto why = not_ready(parts)) return *why;
  if (parts.views.view()->number > view_of(epoch))
    return atom(parts.views.is_active() ? "ok" : "wait");
  parts.stores.checkpoints.raise_highest(epoch);
  parts.views.renew(context);
  return atom("wait");
}

void reserve_epochs(ProcessContext& context, const BackupParts& parts, const Term& number,
                    const RpcDone& done) {
  const Epoch epoch{number.as_int64().value_or(-1)};
  if (epoch < Epoch::none || view_of(epoch) >= ViewNumber{kMaxViewNumber / 2})
    return done(not_done("expected an epoch, got " + to_text(number, 100)));
  if (parts.stores.database) reserve_in_database(context, *parts.stores.database, epoch, done);
  else done(reserve_in_views(context, parts, epoch));
}

bool is_record(const Term& record) {
  if (record.is_tagged("child", 4))
    return record[1].is_atom() &&
           std::holds_alternative<ChildSpec>(check_child_spec(record[3], std::nullopt));
  return record.is_tagged("state", 3) && (record[1].is_tuple(2) || record[1].is_tuple(3)) &&
         record[1][0].is_atom();
}

void import_records(ProcessContext& context, const BackupParts& parts, const Term& records,
                    bool overwrite, const RpcDone& done) {
  if (const auto why = not_ready(parts)) return done(*why);
  for (const Term& record : records.elements())
    if (!is_record(record)) return done(not_done("no record: " + to_text(record, 200)));
  if (parts.stores.database)
    return import_into_database(context, *parts.stores.database, records, overwrite, done);
  struct Import {
    std::size_t open = 1, skipped = 0;
    Term failure = {};
  };
  const auto import = std::make_shared<Import>();
  const auto written = [import, done](ProcessContext&, const Term& result) {
    if (result.is_tagged("error", 2)) import->failure = result;
    if (result.is_atom("skipped")) ++import->skipped;
    if (--import->open > 0) return;
    done(import->failure.is_nil() ? ok_answer(Term::unsigned_integer(import->skipped))
                                  : import->failure);
  };
  for (const Term& record : records.elements()) {
    ++import->open;
    if (record.is_tuple(3))
      parts.stores.checkpoints.import(context, *stored_key(record[1]),
                                      store::Value::of(external_form(record[2])),
                                      Checkpoints::Overwrite{overwrite}, written);
    // The spec of a child that exists stays, since its instance runs by it.
    else if (parts.stores.lists.keeps(record[1], record[2])) written(context, atom("skipped"));
    else parts.stores.lists.write(context, record[1], record[2], record[3], written);
  }
  written(context, atom("ok"));
}

Term remove_by_force(ProcessContext& context, const BackupParts& parts, const Term& node) {
  if (!is_member_name(node)) return not_done("expected a node, got " + to_text(node, 100));
  if (parts.ring.is_up(node)) return not_done(to_text(node) + " is up");
  parts.views.remove_voter(context, node);
  parts.settings.nano_ring->remove_by_force(context, node);
  return atom("ok");
}

}  // namespace

void define_backup(Node& node, const BackupParts& parts) {
  const auto store = [parts](ProcessContext& context, const std::vector<Term>& arguments,
                             const RpcDone& done) {
    const Term& request = arguments[0];
    if (request.is_tagged("export", 2) && parts.stores.database)
      return export_from_database(context, *parts.stores.database, request[1], done);
    if (request.is_tagged("export", 2)) return export_records(context, parts, request[1], done);
    if (request.is_tagged("reserve", 2)) return reserve_epochs(context, parts, request[1], done);
    if (request.is_tagged("import", 3) && request[1].is_proper_list())
      return import_records(context, parts, request[1], request[2].is_atom("true"), done);
    if (request.is_atom("restart_stale")) return parts.views.renew(context), done(atom("ok"));
    if (request.is_tagged("remove", 2)) return done(remove_by_force(context, parts, request[1]));
    done(RpcError{atom("error"), atom("badarg")});
  };
  node.define_function("supervisorring", "store", 1, store, Callers::operators);
}

}  // namespace supervisorring
