#include "api/backup.h"

#include "api/backup_database.h"
#include "cluster/nano_ring.h"
#include "ring/ring_message.h"

namespace supervisorring {
namespace {

constexpr std::size_t kExportBytes = 1 << 20, kExportRecords = 2'000;

Term not_done(const std::string& text) { return error_answer(Term::binary(text)); }

std::optional<Term> not_ready(const SupervisionState& all) {
  if (all.views.has_older_members())
    return not_done("members of an older release are up: upgrade them first");
  if (all.ring.minority() || !all.views.view())
    return not_done("the node is in no view: ringnode status says why");
  return std::nullopt;
}

// Entries are read from the last to the first. When one is erased the last takes its place, so no
// entry is missed. The numbers are those that are left, and `life` tells a restart.
struct ExportCursor {
  std::int64_t life;
  std::size_t states, children;
};

std::optional<ExportCursor> read_cursor(const SupervisionState& all, const Term& term) {
  const std::int64_t life = all.checkpoints.life() ^ all.lists.life();
  const std::size_t states = all.checkpoints.states(), children = all.lists.size();
  if (term.is_atom("start")) return ExportCursor{life, states, children};
  if (!term.is_tuple(3) || term[0] != integer(life)) return std::nullopt;
  const auto at_most = [](const Term& number, std::size_t most) {
    return std::min(static_cast<std::size_t>(number.as_int64().value_or(0)), most);
  };
  return ExportCursor{life, at_most(term[1], states), at_most(term[2], children)};
}

Term export_records(const SupervisionState& all, const Term& position) {
  if (const auto why = not_ready(all)) return *why;
  auto cursor = read_cursor(all, position);
  if (!cursor) return not_done("the node has restarted during the backup");
  std::vector<Term> records;
  for (std::size_t bytes = 0, looked = 0;
       bytes < kExportBytes && looked < kExportRecords && cursor->states + cursor->children > 0;
       ++looked) {
    const Result<Term> record = cursor->states > 0 ? all.checkpoints.record_at(--cursor->states)
                                                   : all.lists.record_at(--cursor->children);
    if (!record) return not_done(record.error());
    if (record->is_nil()) continue;
    bytes += replica::external_size(*record);
    records.push_back(*record);
  }
  const std::size_t left = cursor->states + cursor->children;
  const std::size_t total = all.checkpoints.states() + all.lists.size();
  const Term next = left == 0 ? tuple(atom("done"), to_term(first_epoch(all.views.promised() + 1)))
                              : tuple(integer(cursor->life), Term::unsigned_integer(cursor->states),
                                      Term::unsigned_integer(cursor->children));
  return tuple(atom("ok"), Term::list(std::move(records)), next,
               Term::unsigned_integer(total - left), Term::unsigned_integer(total));
}

Term reserve_in_views(ProcessContext& context, SupervisionState& all, Epoch epoch) {
  if (const auto why = not_ready(all)) return *why;
  if (all.views.view()->number > view_of(epoch)) return atom(all.views.is_active() ? "ok" : "wait");
  all.checkpoints.raise_highest(epoch);
  all.views.renew(context);
  return atom("wait");
}

void reserve_epochs(ProcessContext& context, SupervisionState& all, const Term& number,
                    const RpcDone& done) {
  const Epoch epoch{number.as_int64().value_or(-1)};
  if (epoch < Epoch::none || view_of(epoch) >= ViewNumber{kMaxViewNumber / 2})
    return done(not_done("expected an epoch, got " + to_text(number, 100)));
  if (all.database) reserve_in_database(context, *all.database, epoch, done);
  else done(reserve_in_views(context, all, epoch));
}

bool is_record(const Term& record) {
  if (record.is_tagged("child", 4))
    return record[1].is_atom() &&
           std::holds_alternative<ChildSpec>(check_child_spec(record[3], std::nullopt));
  return record.is_tagged("state", 3) && (record[1].is_tuple(2) || record[1].is_tuple(3)) &&
         record[1][0].is_atom();
}

void import_records(ProcessContext& context, SupervisionState& all, const Term& records,
                    bool overwrite, const RpcDone& done) {
  if (const auto why = not_ready(all)) return done(*why);
  for (const Term& record : records.elements())
    if (!is_record(record)) return done(not_done("no record: " + to_text(record, 200)));
  if (all.database) return import_into_database(context, *all.database, records, overwrite, done);
  struct Import {
    std::size_t open = 1, skipped = 0;
    Term failure = {};
  };
  const auto import = std::make_shared<Import>();
  const auto written = [import, done](ProcessContext&, const Term& result) {
    if (result.is_tagged("error", 2)) import->failure = result;
    if (--import->open > 0) return;
    done(import->failure.is_nil() ? ok_answer(Term::unsigned_integer(import->skipped))
                                  : import->failure);
  };
  for (const Term& record : records.elements()) {
    const bool is_state = record.is_tuple(3);
    // The spec of a child that exists stays, since its instance runs by it.
    if (is_state ? !overwrite && all.checkpoints.has_state(record[1])
                 : all.lists.keeps(record[1], record[2])) {
      ++import->skipped;
      continue;
    }
    ++import->open;
    if (is_state) all.checkpoints.import(context, record[1], record[2], written);
    else all.lists.write(context, record[1], record[2], record[3], written);
  }
  written(context, atom("ok"));
}

Term remove_by_force(ProcessContext& context, SupervisionState& all, const Term& node) {
  if (!is_member_name(node)) return not_done("expected a node, got " + to_text(node, 100));
  if (all.ring.is_up(node)) return not_done(to_text(node) + " is up");
  all.views.remove_voter(context, node);
  all.nano_ring->remove_by_force(context, node);
  return atom("ok");
}

}  // namespace

void define_backup(Node& node, const std::shared_ptr<SupervisionState>& state) {
  const auto store = [state](ProcessContext& context, const std::vector<Term>& arguments,
                             const RpcDone& done) {
    const Term& request = arguments[0];
    if (request.is_tagged("export", 2) && state->database)
      return export_from_database(context, *state->database, request[1], done);
    if (request.is_tagged("export", 2)) return done(export_records(*state, request[1]));
    if (request.is_tagged("reserve", 2)) return reserve_epochs(context, *state, request[1], done);
    if (request.is_tagged("import", 3) && request[1].is_proper_list())
      return import_records(context, *state, request[1], request[2].is_atom("true"), done);
    if (request.is_atom("restart_stale")) return state->views.renew(context), done(atom("ok"));
    if (request.is_tagged("remove", 2)) return done(remove_by_force(context, *state, request[1]));
    done(RpcError{atom("error"), atom("badarg")});
  };
  node.define_function("supervisorring", "store", 1, store, Callers::operators);
}

}  // namespace supervisorring
