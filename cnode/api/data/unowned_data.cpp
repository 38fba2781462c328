#include "api/data/unowned_data.h"

#include <algorithm>
#include <chrono>
#include <unordered_set>
#include <utility>

#include "api/rpc/answers.h"
#include "storage/interface/backup_record.h"
#include "supervision/timers/due_scanner.h"
#include "supervisorring/external_format.h"
#include "worker/server/message_table.h"

namespace supervisorring {
namespace {

// An application starts its supervisors one after another.
constexpr Duration kUnownedAfter = std::chrono::seconds(3);
constexpr Duration kShortestRecountPause = std::chrono::seconds(2);
constexpr Duration kLongestRecountPause = std::chrono::seconds(60);
constexpr std::size_t kUnownedRowsInPage = 2'000;

StoreResult not_unowned() {
  return StoreResult::permanent("a member may run the supervisor now: try again");
}

Term unowned_edit_failure(const StoreResult& result) {
  return tuple(atom(result.is_temporary() ? "error" : "failed"), result.reason());
}

// `saved` is {Bytes, [SideRow]}.
BackupRecord with_rows_of(const MessageTable& table, const ChildKey& child, const Term& saved) {
  std::vector<store::SideRow> rows = side_rows_in(saved[1]).value();
  std::erase_if(rows, [](const store::SideRow& row) { return kind_of_row(row.name).has_value(); });
  const std::vector<store::SideRow> edited = table.side_rows();
  rows.insert(rows.end(), edited.begin(), edited.end());
  return {BackupRecord::Kind::state, child, Term(), store::Value::of(Bytes(saved[0].bytes())),
          std::move(rows)};
}

void erase_stored_child(ProcessContext& context, Stores& stores, const ChildKey& child,
                        const StoreAnswer& then) {
  stores.store.remove(context, child, [=, &stores](ProcessContext& in, const StoreResult& result) {
    if (!result || !stores.children.keeps(child.supervisor, child.id)) return then(in, result);
    stores.children.write(in, child.supervisor, child.id, std::nullopt, then);
  });
}

void clear_supervisor(ProcessContext& context, const RingView& ring, const CurrentView& views,
                      ConnectedNodes& connected, Stores& stores, const Term& supervisor,
                      const Term& static_ids, const RpcDone& done) {
  connected.supervisor_starts(context.time().now);
  if (views.has_older_members()) return done(atom("ok"));
  if (!views.is_active() || !stores.children.is_complete()) return done(atom("wait"));
  NodeSet runners = views.view()->runners(supervisor);
  runners.erase(ring.self());
  if (!runners.empty()) return done(atom("ok"));

  std::unordered_set<Term> ids = stores.checkpoints.ids_of(supervisor);
  ids.insert(static_ids.elements().begin(), static_ids.elements().end());
  for (const SharedSpec& child : stores.children.children(supervisor)) ids.insert(child->id);
  const auto cleared = after_all(ids.size() + 1, to_store_answer(done));
  for (const Term& id : ids) erase_stored_child(context, stores, {supervisor, id}, cleared);
  cleared(context, StoreResult::ok());
}

}  // namespace

// Names such as '$displaced' are the store's own.
bool UnownedData::is_unowned(const Term& supervisor) const {
  const View* const view = views_.view();
  if (view == nullptr || !supervisor.is_atom() || supervisor.atom_name().starts_with('$'))
    return false;
  const SupervisorState* const own = supervisors_.find(supervisor);
  if (own && !own->gone && (own->runs() || own->phase == SupervisorPhase::restarting)) return false;
  return view->runners(supervisor).empty();
}

bool UnownedData::may_have_states(const Term& supervisor) const {
  return is_unowned(supervisor) &&
         (found_.contains(supervisor) || counted_in_ != views_.view()->number);
}

Term UnownedData::status(Instant now) const {
  std::vector<Term> entries;
  for (const auto& [supervisor, found] : found_) {
    if (now < found.since + kUnownedAfter || !is_unowned(supervisor)) continue;
    std::vector<Term::Pair> fields{{atom("supervisor"), supervisor}};
    if (found.counts) {
      fields.emplace_back(atom("states"), Term::unsigned_integer(found.counts->states));
      fields.emplace_back(atom("timers"), Term::unsigned_integer(found.counts->timers));
    }
    entries.push_back(Term::map(std::move(fields)));
  }
  return Term::list(std::move(entries));
}

// ---- counting --------------------------------------------------------------------------------

void UnownedData::tick(ProcessContext& context) {
  const View* const view = views_.view();
  if (is_reading_ || view == nullptr || !views_.is_active()) return;
  const Database* const database = stores_.database.get();
  if (database && (database->session.outage() || database->session.identity().empty())) return;
  const Instant now = context.time().now;
  const bool is_new_view = view->number != (pass_ ? pass_->view : counted_in_);
  if (is_new_view || (!pass_ && !found_.empty() && now >= next_pass_))
    pass_ = Pass{view->number, now};
  if (!pass_) return;
  is_reading_ = true;
  if (pass_->cursor.is_atom("done")) count_timers(context);
  else count_states(context);
}

void UnownedData::count_states(ProcessContext& context) {
  const auto take = [this](ProcessContext& in, const StoreResult& page) {
    is_reading_ = false;
    if (!page) return;
    for (const Term& supervisor : page.value().elements())
      if (pass_->counts[supervisor].states++ == 0) found_.emplace(supervisor, Found{in.time().now});
    pass_->cursor = page.to_term()[2];
    if (pass_->cursor.is_atom("done") && pass_->counts.empty()) finish_pass(in.time().now);
  };
  const auto is_wanted = [this](const Term& supervisor) { return is_unowned(supervisor); };
  scan_.list_owners(context, is_wanted, pass_->cursor, take);
}

void UnownedData::count_timers(ProcessContext& context) {
  const auto take = [this](ProcessContext& in, const Result<std::vector<Store::Due>>& page) {
    is_reading_ = false;
    if (!page) return;
    for (const auto& [row, child] : *page) {
      const auto counts = pass_->counts.find(child.supervisor);
      const auto kind = kind_of_row(row.name);
      if (counts != pass_->counts.end() && (kind == RowKind::timer || kind == RowKind::message))
        ++counts->second.timers;
    }
    if (page->size() < kUnownedRowsInPage) finish_pass(in.time().now);
    else pass_->last_row = page->back().row;
  };
  stores_.store.due(context, due_time(kSuspended), pass_->last_row, kUnownedRowsInPage, take);
}

void UnownedData::finish_pass(Instant now) {
  std::erase_if(found_, [this](const auto& each) { return !pass_->counts.contains(each.first); });
  for (auto& [supervisor, found] : found_) found.counts = pass_->counts.at(supervisor);
  counted_in_ = pass_->view;
  next_pass_ =
      now + std::clamp<Duration>(now - pass_->began, kShortestRecountPause, kLongestRecountPause);
  pass_.reset();
}

// ---- changing --------------------------------------------------------------------------------

void UnownedData::remove(ProcessContext& context, const ChildKey& child, const StoreAnswer& then) {
  if (!is_unowned(child.supervisor) || !views_.is_active()) return then(context, not_unowned());
  erase_stored_child(context, stores_, child, then);
}

void UnownedData::edit_messages(ProcessContext& context, const ChildKey& child,
                                const TableChange& change, const TermAnswer& then) {
  const auto written = [then](ProcessContext& in, const StoreResult& result) {
    then(in, result ? atom("done") : unowned_edit_failure(result));
  };
  const auto edit = [=, this](ProcessContext& in, const StoreResult& read) {
    if (!read) return written(in, read);
    if (!is_unowned(child.supervisor)) return written(in, not_unowned());
    if (read.value().is_nil()) return then(in, atom("stale"));
    try {
      const Term origin = tuple(in.make_ref(), to_term(wall_ms(in)));
      MessageTable table(binary(external_form(origin)), read_side_rows(read.value()[1]));
      const Term reply = table.serve(change).reply;
      if (!reply.is_atom("done")) return then(in, reply);
      table.commit();
      const BackupRecord record = with_rows_of(table, child, read.value());
      stores_.store.imports().import(in, {&record, 1}, Imports::Overwrite::yes, written);
    } catch (const BadTerm& error) { written(in, StoreResult::permanent(error.what())); }
  };
  // The import replaces all side rows.
  stores_.store.read(context, child, store::WithLazyRows::yes, edit);
}

void define_clear(Node& node, const MemberSettings& settings, const RingView& ring,
                  const CurrentView& views, ConnectedNodes& connected, Stores& stores) {
  const auto clear = [&](ProcessContext& context, const std::vector<Term>& arguments,
                         const RpcDone& done) {
    if (settings.host->kind() != MemberKind::beam || !arguments[1].is_list())
      return done(bad_argument());
    clear_supervisor(context, ring, views, connected, stores, arguments[0], arguments[1], done);
  };
  node.define_function("supervisorring", "clear", 2, clear, Callers::operators);
}

}  // namespace supervisorring
