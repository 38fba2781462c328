#include "supervision/processes/committer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "otp/term/failure_summary.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/spliced_state.h"
#include "supervision/processes/local_sup.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {

namespace {

enum class OfServer : bool { no, yes };

Store::Answer counting_save(ProcessContext& context, const SupervisorState& sup, const Term& id,
                            const Term& part, OfServer of_server, std::size_t bytes,
                            Store::Answer then) {
  return [=, stats = sup.servers, began = context.time().now, then = std::move(then)](
             ProcessContext& in, const StoreResult& result) {
    const Instant now = in.time().now;
    if (result) {
      stats->failures().saved(id, now);
      stats->limits().state_saved(id, part, bytes, now);
      if (of_server == OfServer::yes) stats->saved(id, bytes, now - began, now);
    } else if (!result.is(StoreError::needs_whole)) {
      stats->failures().not_saved(id, failure_summary(result.reason()), 1, now);
    }
    then(in, result);
  };
}

}  // namespace

void Committer::commit(ProcessContext& context, Source source, const ChildKey& child, Role role,
                       const Term& part, Commit change, Store::Answer then) {
  const std::size_t size = change.state.size;
  submit(context, source, child, role, part, std::move(change), size, std::move(then));
}

// A candidate's write is answered before it is made, so it must not depend on what is stored.
void Committer::save(ProcessContext& context, Source source, const ChildKey& child, Role role,
                     const Term& part, const Term& record, const Term& edits, Store::Answer then) {
  const bool is_base = record.is_tagged("base", 2) && record[1].is_binary();
  const bool is_splice =
      record.is_tagged("splice", 3) && record[1].is_binary() && record[2].is_binary();
  std::optional<spliced::Update> update;
  if ((is_base || is_splice) && role == Role::holder)
    update = is_base ? spliced::with_base(record[1].bytes())
                     : spliced::with_delta(record[1].bytes(), record[2].bytes());
  if (is_splice && !update) return then(context, StoreError::needs_whole);

  const Term& whole = is_base ? record[1] : record;
  const Term value = update ? binary(*update->head.bytes) : whole;
  auto change = commit_in(value, edits);
  if (!change) return then(context, StoreResult::permanent("the server's record is malformed"));
  if (!update)
    return commit(context, source, child, role, part, *std::move(change), std::move(then));
  std::ranges::move(update->rows, std::back_inserter(change->edits.put));
  submit(context, source, child, role, part, *std::move(change), update->state_size,
         // The server gets the new head, on which its next splice builds.
         [value, then = std::move(then)](ProcessContext& in, const StoreResult& result) {
           then(in, result ? StoreResult::ok(value) : result);
         });
}

void Committer::read_rows(ProcessContext& context, const ChildKey& child, Role role,
                          const Term& query, Store::Answer then) {
  const auto parsed = row_query_in(query);
  if (!parsed) return then(context, StoreResult::permanent("the query for rows is malformed"));
  store_.read_rows(context, child, role, *parsed, std::move(then));
}

void Committer::submit(ProcessContext& context, Source source, const ChildKey& child, Role role,
                       const Term& part, Commit change, std::size_t state_size,
                       Store::Answer then) {
  const SupervisorState* const sup = supervisors_.find(child.supervisor);
  if (sup) {
    const OfServer of_server{sup->flags.on_demand && source != Source::beam_checkpoint};
    then = counting_save(context, *sup, child.id, part, of_server, state_size, std::move(then));
  }
  then = dispatcher_.watching(context, child, role, change, std::move(then));
  // A C++ candidate that has its state serves the callers that have found it by its registered
  // name. Their replies must wait for a real write.
  if (sup && source == Source::native && role == Role::candidate) {
    const auto as_holder = [this, child, part, change, then](ProcessContext& in) {
      store_.commit(in, child, Role::holder, part, change, then);
    };
    if (sup->local_process->instances().run_when_adopted(child.id, as_holder)) return;
  }
  store_.commit(context, child, role, part, std::move(change), std::move(then));
}

}  // namespace supervisorring
