#include "supervision/servers/committer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "otp/term/failure_summary.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/spliced_state.h"
#include "supervision/supervisor/local_sup.h"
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
      stats->failures().not_saved(id, own_failure_summary(result.reason()), 1, now);
    }
    then(in, result);
  };
}

std::optional<spliced::Update> spliced_update(const ServerWrite::Record& record) {
  if (const auto* const base = std::get_if<ServerWrite::Base>(&record))
    return spliced::with_base(base->bytes.bytes());
  if (const auto* const splice = std::get_if<ServerWrite::Splice>(&record))
    return spliced::with_delta(splice->head.bytes(), splice->delta.bytes());
  return std::nullopt;
}

}  // namespace

void Committer::commit(ProcessContext& context, Source source, const ChildKey& child, Role role,
                       const Term& part, Commit change, Store::Answer then) {
  const std::size_t size = change.state.size;
  submit(context, source, child, role, part, std::move(change), size, std::move(then));
}

void Committer::save(ProcessContext& context, Source source, const ChildKey& child, Role role,
                     const Term& part, ServerWrite write, Store::Answer then) {
  // A candidate's write is answered before it is made, so it must not depend on what is stored.
  auto update = role == Role::holder ? spliced_update(write.record) : std::nullopt;
  if (!update) {
    const Term* const whole = write.whole_bytes();
    if (whole == nullptr) return then(context, StoreError::needs_whole);
    return commit(context, source, child, role, part,
                  commit_of(whole->bytes(), std::move(write.edits)), std::move(then));
  }

  const Term head = binary(*update->head.bytes);
  std::ranges::move(update->rows, std::back_inserter(write.edits.put));
  submit(context, source, child, role, part, commit_of(head.bytes(), std::move(write.edits)),
         update->state_size,
         // The server gets the new head, on which its next splice builds.
         [head, then = std::move(then)](ProcessContext& in, const StoreResult& result) {
           then(in, result ? StoreResult::ok(head) : result);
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
    const auto* const entry = sup->local_process->parts().table.candidate(child.id);
    if (entry != nullptr && entry->phase() == InstanceTable::Phase::adopting)
      return entry->candidacy()->when_adopted.push_back(as_holder);
  }
  store_.commit(context, child, role, part, std::move(change), std::move(then));
}

}  // namespace supervisorring
