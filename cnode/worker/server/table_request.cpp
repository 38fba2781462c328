#include "worker/server/table_request.h"

namespace supervisorring {
namespace table {
namespace {

constexpr const char* kTag = "$messages";

// ---- parsing ---------------------------------------------------------------------------------

// Takes {Tag, Number, Id, ...}.
RowRef ref_in(const Term& term) { return {term[1].to_int64(), RowId::from(term[2])}; }
WallMs time_in(const Term& term) { return WallMs{term.to_int64()}; }

TableOperation operation_in(const Term& term) {
  if (term.is_tagged("append", 4)) return Append{RowQueue(term[1]), time_in(term[2]), term[3]};
  if (term.is_tagged("set", 4)) return Set{RowQueue(term[1]), time_in(term[2]), term[3]};
  if (term.is_tagged("clear", 2)) return Clear{RowQueue(term[1])};
  if (term.is_atom("purge")) return Purge{};
  if (term.is_tagged("erase", 3)) return Erase{ref_in(term)};
  return Update{ref_in(term), time_in(term[3]), term[4]};
}

TableGuard guard_in(const Term& term) {
  if (term.is_atom("always")) return Always{};
  if (term.is_atom("delivered")) return Delivered{};
  if (term.is_tagged("next", 5))
    return Next{RowQueue(term[1]), term[2].to_int64(), term[3].to_int64(), time_in(term[4])};
  if (!term.is_list()) return Has{ref_in(term)};

  HasAll all;
  for (const Term& each : term.elements()) all.rows.push_back(ref_in(each));
  return all;
}

std::optional<TableJob> job_in(const Term& term) {
  if (term.is_nil()) return std::nullopt;
  if (term.is_atom("delete")) return DeleteServer{};
  return RunHandler{term[0], term[1]};
}

// ---- encoding --------------------------------------------------------------------------------

Term about(const char* tag, const RowRef& row, const auto&... more) {
  return tuple(atom(tag), integer(row.number), row.id.term(), more...);
}

Term encoded(const Append& it) {
  return tuple(atom("append"), it.queue.term(), to_term(it.due), it.body);
}
Term encoded(const Set& it) {
  return tuple(atom("set"), it.queue.term(), to_term(it.due), it.body);
}
Term encoded(const Clear& it) { return tuple(atom("clear"), it.queue.term()); }
Term encoded(Purge) { return atom("purge"); }
Term encoded(const Erase& it) { return about("erase", it.row); }
Term encoded(const Update& it) { return about("update", it.row, to_term(it.due), it.body); }

Term encoded(Always) { return atom("always"); }
Term encoded(Delivered) { return atom("delivered"); }
Term encoded(const Has& it) { return about("has", it.row); }
Term encoded(const HasAll& it) {
  std::vector<Term> guards;
  for (const RowRef& row : it.rows) guards.push_back(about("has", row));
  return Term::list(std::move(guards));
}
Term encoded(const Next& it) {
  return tuple(atom("next"), it.receipt.term(), integer(it.previous), integer(it.counter),
               to_term(it.due));
}

Term encoded(const RunHandler& it) { return tuple(it.callback, it.bytes); }
Term encoded(DeleteServer) { return atom("delete"); }

Term term_of(const auto& variant) {
  return std::visit([](const auto& each) { return encoded(each); }, variant);
}

}  // namespace
}  // namespace table

// ---- whole requests --------------------------------------------------------------------------

bool TableChange::is_one(const Term& term) { return term.is_tagged(table::kTag, 4); }
bool TableChange::is_delivery(const Term& term) {
  return is_one(term) && term[1].is_tagged("next", 5);
}

TableChange TableChange::from(const Term& term) {
  TableChange change{.guard = table::guard_in(term[1]), .job = table::job_in(term[3])};
  for (const Term& each : term[2].elements())
    change.operations.push_back(table::operation_in(each));
  return change;
}

Term TableChange::term() const {
  std::vector<Term> terms;
  terms.reserve(operations.size());
  for (const TableOperation& each : operations) terms.push_back(table::term_of(each));
  return tuple(atom(table::kTag), table::term_of(guard), Term::list(std::move(terms)),
               job ? table::term_of(*job) : Term());
}

bool TableQuery::is_one(const Term& term) { return term.is_tagged(table::kTag, 2); }

TableQuery TableQuery::from(const Term& term) {
  const auto queues = term[1].elements();
  return {{queues.begin(), queues.end()}};
}

Term TableQuery::term() const { return tuple(atom(table::kTag), Term::list(busy)); }

TableListing TableListing::from(const Term& term) {
  if (!term.is_tuple(2)) throw BadTerm("expected a listing, got " + to_text(term, 100));

  TableListing listing;
  for (const Term& listed : term[0].elements()) {
    const RowQueue name(listed[0]);
    DueQueue queue{{}, static_cast<std::size_t>(listed[1].to_int64())};
    for (const Term& row : listed[2].elements())
      queue.rows.push_back(MessageRow::from_listing(name, row));
    if (!queue.rows.empty()) listing.queues.push_back(std::move(queue));
  }
  if (term[1].is_int64()) listing.next_due = table::time_in(term[1]);
  return listing;
}

Term TableListing::term() const {
  std::vector<Term> listed;
  for (const DueQueue& queue : queues) {
    std::vector<Term> rows;
    for (const MessageRow& row : queue.rows) rows.push_back(row.listed());
    listed.push_back(tuple(queue.rows.front().queue.term(), Term::unsigned_integer(queue.length),
                           Term::list(std::move(rows))));
  }
  return tuple(Term::list(std::move(listed)), next_due ? to_term(*next_due) : atom("none"));
}

}  // namespace supervisorring
