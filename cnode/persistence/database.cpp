#include "persistence/database.h"

#include "member/requests.h"

namespace supervisorring {

Database::Database(const MemberSettings& settings, const Peers& peers, PostBox& peer_box,
                   CurrentView& views, const ChildTables& tables, ChildHolders& holders,
                   FaultListener& fault_listener, const DatabaseOptions& options)
    : session(*options.connection, options.schema, *this),
      lists(peers, tables, fault_listener, session),
      store(settings, views, tables, holders, session, lists),
      settings_(settings),
      peer_box_(peer_box) {}

// The instances beside a BEAM outlive the port program, and so do their claims.
void Database::started(ProcessContext& context) {
  const Term key = atom("store_member");
  const Term* const kept = settings_.host->kept(key);
  const bool inherits = kept != nullptr && kept->is_int64();
  const auto id = inherits ? kept->to_int64() : static_cast<std::int64_t>(context.random() >> 2);
  settings_.host->keep(key, integer(id));
  session.start(context, postgres::MemberId{id});
  if (inherits) store.inherit(context);
}

void Database::handle_event(ProcessContext& context, const sql::Event& event) {
  const bool was_named = !session.identity().empty(), was_loaded = lists.is_loaded();
  session.handle(context, event);
  if (!was_named && !session.identity().empty()) context.send(kPeerName, atom("$announce"));
  // The peer process then looks whether this member can take part in a view.
  if (was_loaded != lists.is_loaded()) peer_box_.put(context, [](ProcessContext&) {});
}

void Database::sweep(ProcessContext& context) {
  session.sweep(context);
  store.sweep(context);
}

Term Database::name() const {
  return session.identity().empty() ? atom("postgres") : Term::binary(session.identity());
}

void Database::resumed(ProcessContext& context) {
  lists.reload(context);
  store.doubt_claims();
}

void Database::notified(ProcessContext& context, const std::vector<std::string>& payloads) {
  std::vector<postgres::RowKey> keys;
  for (const std::string& payload : payloads)
    if (auto key = postgres::notified_key(payload)) keys.push_back(*std::move(key));
  store.refresh(context, keys);
}

void Database::flush(ProcessContext& context, ProcessWork then) {
  if (session.outage()) return then(context);
  const auto answer = [self = context.self(), then = std::move(then)](
                          ProcessContext& in, const Term&) { in.run_in(self, then); };
  session.submit(context, {.answer = answer, .timeout = std::chrono::seconds(2)});
}

void Database::forget_callers() {
  session.forget_callers();
  lists.forget_callers();
  store.forget_callers();
}

}  // namespace supervisorring
