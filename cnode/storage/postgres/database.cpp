#include "storage/postgres/database.h"

#include "cluster/member/member_event.h"
#include "cluster/member/requests.h"
#include "cluster/views/remedies.h"
#include "storage/postgres/identity_file.h"

namespace supervisorring {
namespace {

// A node that joins has heard from the members within this time.
constexpr Duration kMembersAreHeard = std::chrono::milliseconds(900);
constexpr const char* kKeptMemberId = "store_member";

}  // namespace

Database::Database(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                   PostBox& peer_box, CurrentView& views, const ChildTables& tables,
                   ChildHolders& holders, FaultListener& fault_listener,
                   const DatabaseOptions& options)
    : session(*options.connection, options.session, *this),
      scans(*options.scans, {.schema = options.session.schema, .purpose = postgres::Purpose::scans},
            *this),
      backup(*options.backup,
             {.schema = options.session.schema, .purpose = postgres::Purpose::backup}, *this),
      lists(peers, tables, fault_listener, session),
      store(settings, views, tables, holders, session, scans, backup, lists),
      ring_(ring),
      settings_(settings),
      views_(views),
      peers_(peers),
      peer_box_(peer_box),
      options_(options) {}

// The instances beside a BEAM outlive the port program, and so do their claims.
void Database::started(ProcessContext& context) {
  started_ = context.time().now;
  for (const std::string& parameter : options_.ignored)
    context.log(LogLevel::notice,
                "store: the parameter " + parameter + " is for a client's pool, and is ignored");
  const Term* const kept = settings_.host->kept(atom(kKeptMemberId));
  const bool inherits = kept != nullptr && kept->is_int64();
  const auto id =
      inherits ? postgres::MemberId{kept->to_int64()} : postgres::draw_member_id(context);
  keep_id(id);
  session.start(context, id);
  if (inherits) store.inherit(context);
}

void Database::keep_id(postgres::MemberId id) {
  settings_.host->keep(atom(kKeptMemberId), integer(static_cast<std::int64_t>(id)));
}

void Database::handle_event(ProcessContext& context, postgres::Purpose purpose,
                            const sql::Event& event) {
  if (purpose == postgres::Purpose::scans) return scans.handle(context, event);
  if (purpose == postgres::Purpose::backup) return backup.handle(context, event);
  const bool was_named = !session.identity().empty(), was_loaded = lists.is_loaded();
  const bool was_out = session.outage().has_value();
  session.handle(context, event);
  if (!was_named && !session.identity().empty()) {
    context.persist(postgres::kIdentityFileName,
                    postgres::write_identity_file({options_.location, session.identity()}));
    context.send(kPeerName, atom("$announce"));
  }
  // The peer process then looks whether this member can take part in a view, and has a read lease.
  if (was_loaded != lists.is_loaded() || was_out != session.outage().has_value())
    peer_box_.notify(context, MemberEvent::spec_store_changed);
}

void Database::tick(ProcessContext& context) {
  session.tick(context);
  scans.tick(context);
  backup.tick(context);
  store.tick(context);
}

Term Database::name() const {
  return session.identity().empty() ? atom("postgres") : Term::binary(session.identity());
}

void Database::resumed(ProcessContext& context) {
  lists.reload(context);
  store.doubt_claims();
}

void Database::rewound(ProcessContext& context, postgres::MemberId id) {
  ++rewinds_;
  keep_id(id);
  store.give_up(context, PostgresStore::Which::all, [](const Term&) { return true; });
}

// A new node without a volume must not hide that the tables of its cluster have vanished.
std::string Database::why_not_create(Instant now) const {
  for (const auto& [node, peer] : peers_.connected)
    if (peer.store.is_binary() && (!ring_.settled() || ring_.is_up(node)))
      return "although " + to_text(node) + " has had some. Check the URL, or restore the schema";
  if (!views_.identity().may_found()) return "and " + why_waits(views_.identity());
  const bool may_hear = !ring_.settled() && now - started_ < kMembersAreHeard;
  return may_hear ? "and the node does not know its ring yet" : "";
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
                          ProcessContext& in, const StoreResult&) { in.run_in(self, then); };
  session.submit(context, {.answer = answer, .timeout = std::chrono::seconds(2)});
}

// One transaction brings the notifications, the next reads their rows, and the third checks the
// claims that those put in doubt.
void Database::catch_up(ProcessContext& context, ProcessWork then) {
  session.poll_soon();
  flush(context, [this, then = std::move(then)](ProcessContext& notified) {
    flush(notified, [this, then](ProcessContext& refreshed) { flush(refreshed, then); });
  });
}

void Database::forget_callers() {
  session.forget_callers();
  scans.forget_callers();
  backup.forget_callers();
  lists.forget_callers();
  store.forget_callers();
}

}  // namespace supervisorring
