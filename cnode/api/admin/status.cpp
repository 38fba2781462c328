#include "api/admin/status.h"

#include <algorithm>
#include <iterator>

#include "api/health/health.h"
#include "api/health/missing_code.h"
#include "otp/term/failure_summary.h"
#include "supervision/member/shared_state.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/local_sup.h"
#include "supervisorring/version.h"

namespace supervisorring {

namespace {

const char* phase_name(SupervisorPhase phase) {
  switch (phase) {
    case SupervisorPhase::reading: return "reading";
    case SupervisorPhase::running: return "running";
    case SupervisorPhase::restarting: return "restarting";
    case SupervisorPhase::down: return "down";
  }
  return "down";
}

Term pending_of(const SupervisorState& sup) {
  std::vector<Term> out;
  if (sup.manager)
    for (const auto& [id, what] : sup.manager->report().pending(kMaxPendingInStatus))
      out.push_back(tuple(id, Term::binary(what)));
  return Term::list(std::move(out));
}

Term durations_term(const Durations& durations) {
  std::vector<Term> within;
  std::uint64_t so_far = 0;
  const auto& counts = durations.counts();
  for (std::size_t i = 0; i < Durations::kBounds.size(); ++i)
    within.push_back(
        tuple(integer(Durations::kBounds[i].count()), Term::unsigned_integer(so_far += counts[i])));
  return Term::map(
      {{atom("count"), Term::unsigned_integer(so_far + counts.back())},
       {atom("seconds"), Term::real(std::chrono::duration<double>(durations.sum()).count())},
       {atom("within"), Term::list(std::move(within))}});
}

Term history_of(ChildManager* manager) {
  const Durations none;
  return Term::map(
      {{atom("failed_starts"),
        Term::unsigned_integer(manager ? manager->starts().failure_count() : 0)},
       {atom("starts"), durations_term(manager ? manager->starts().durations() : none)},
       {atom("moves"), durations_term(manager ? manager->handoffs().durations() : none)}});
}

Term servers_of(const SupervisionState& state, const SupervisorState& sup, Instant now) {
  if (!sup.flags.on_demand) return atom("false");
  std::vector<Term::Pair> figures = sup.servers->figures(now);
  figures.emplace_back(atom("saves"), durations_term(sup.servers->saves()));
  std::ranges::move(sup.servers->loads().figures(now), std::back_inserter(figures));
  std::ranges::move(sup.servers->failures().figures(now), std::back_inserter(figures));
  // A member that is cut off from the store has only old counts.
  if (state.availability.why_not(now).empty())
    std::ranges::move(state.dispatcher.figures(sup.name), std::back_inserter(figures));
  return Term::map(std::move(figures));
}

// Like `voters`, it describes the old set during a change.
Term tie_breaker_of(const Voters& voters) {
  const NodeSet& set = voters.changing() ? voters.previous : voters.current;
  const Term& named = voters.changing() ? voters.previous_tie_breaker : voters.tie_breaker;
  return set.empty() ? atom("none") : tie_holder(set, named);
}

Term sent_back_of(const SupervisionState& state, const SupervisorState& sup) {
  const auto crashes = sup.manager ? sup.manager->fallbacks().crashes() : Fallbacks::Crashes{};
  if (crashes.children == 0) return atom("false");
  return Term::map({{atom("children"), Term::unsigned_integer(crashes.children)},
                    {atom("id"), crashes.id},
                    {atom("owner"), crashes.owner.is_nil() ? state.ring.self() : crashes.owner},
                    {atom("text"), crashes.text}});
}

Term servers_sent_back_of(const SupervisorState& sup, Instant now) {
  const auto last =
      sup.local_process ? sup.local_process->takeovers().sent_back(now) : std::nullopt;
  if (!last) return atom("false");
  return Term::map({{atom("id"), last->id}, {atom("text"), binary(failure_summary(last->reason))}});
}

// The list is empty or has one id, since any term may be an id.
Term refused_of(const SupervisorState& sup) {
  const auto id = sup.manager ? sup.manager->handoffs().refused_child() : std::nullopt;
  return id ? list({*id}) : Term::nil();
}

// Beside a member that stops or is drained, this one may be the only one that is ready.
bool tries_first_child(const SupervisionState& state, const SupervisorState& sup) {
  const auto is_leaving = [](const auto& peer) { return peer.second.leaving; };
  return !sup.flags.on_demand && sup.local && !sup.local->has_run_plain_child() &&
         state.draining.in_effect().empty() &&
         std::ranges::none_of(state.peers.connected, is_leaving);
}

Term status_of(const SupervisionState& state, const SupervisorState& sup, Instant now) {
  const auto count = [](std::size_t n) { return Term::unsigned_integer(n); };
  const PlacementReport::Status moves =
      sup.manager ? sup.manager->report().status() : PlacementReport::Status{};
  Failures failures = failures_of(state.faults, sup, kMaxPendingInStatus, now);
  return Term::map(
      {{atom("name"), sup.name},
       {atom("state"), atom(phase_name(sup.phase))},
       {atom("why"), Term::binary(sup.why)},
       {atom("children"), count(sup.local ? sup.local->size() : 0)},
       {atom("active"), count(sup.local ? sup.local->active() : 0)},
       {atom("known"), count(sup.manager ? sup.manager->report().known_children() : 0)},
       {atom("waiting_to_start"), count(moves.waiting_to_start)},
       {atom("starting"), count(moves.starting)},
       {atom("asked_for"), count(moves.asked_for)},
       {atom("waiting_to_move"), count(moves.waiting_to_move)},
       {atom("moving"), count(moves.moving)},
       {atom("arriving"), count(moves.arriving)},
       {atom("members"), to_term(sup.flags.members)},
       {atom("members_note"), Term::binary(sup.owners.note)},
       {atom("only_here"),
        Term::boolean(state.resolver.only_here(sup, OwnerResolver::Without::left))},
       {atom("progress"), Term::binary(sup.progress.now_left(now))},
       {atom("history"), history_of(sup.manager.get())},
       {atom("servers"), servers_of(state, sup, now)},
       {atom("failing_work"), sup.servers->failures().failing_work(now)},
       {atom("near_limits"), sup.servers->limits().figures(now)},
       {atom("retrying"), count(sup.manager ? sup.manager->report().failing(now) : 0)},
       {atom("restarting"), count(failures.restarting)},
       {atom("quarantined"), count(failures.quarantined)},
       {atom("failures"), Term::list(std::move(failures.listed))},
       {atom("refused"), refused_of(sup)},
       {atom("tries_first_child"),
        Term::boolean(moves.arriving > 0 && tries_first_child(state, sup))},
       {atom("sent_back"), sent_back_of(state, sup)},
       {atom("servers_sent_back"), servers_sent_back_of(sup, now)},
       {atom("missing_code"), sup.missing_code},
       {atom("checks_code"), Term::boolean(awaits_code_check(sup))},
       {atom("pending"), pending_of(sup)}});
}

Term stuck_of(const SupervisionState& state, Instant now) {
  std::vector<Term> out;
  for (const StuckChild& stuck : state.native.stuck_children(now)) {
    const auto seconds =
        std::chrono::duration_cast<std::chrono::seconds>(now - stuck.since).count();
    out.push_back(Term::map({{atom("pid"), stuck.pid},
                             {atom("name"), stuck.name},
                             {atom("module"), stuck.module},
                             {atom("reason"), stuck.reason},
                             {atom("supervisor"), stuck.supervisor},
                             {atom("id"), stuck.id},
                             {atom("callback"), binary(stuck.callback)},
                             {atom("os_pid"), integer(stuck.os_pid)},
                             {atom("seconds"), integer(seconds)}}));
  }
  return Term::list(std::move(out));
}

// Up members with another policy for partitions. Legacy members keep all.
Term other_partitions(const SupervisionState& state) {
  std::vector<Term> out;
  for (const Term& node : state.ring.up()) {
    const PeerInfo* peer = state.peer(node);
    if (!peer || (!peer->hello && !peer->legacy)) continue;
    const Term policy = peer->hello ? peer->hello->partitions : atom("keep_all");
    if (policy != atom(name_of(state.identity.policy()))) out.push_back(node);
  }
  return Term::list(std::move(out));
}

Term saved_of(const Stores& stores) {
  const store::Replica& replica = stores.records.replica();
  const std::size_t damaged =
      stores.database ? stores.database->store.damaged_rows() : replica.repairs().damaged();
  const std::string damage =
      damaged == 0
          ? ""
          : "records without a good copy: " + std::to_string(damaged) + ". The log names them";
  return Term::map({{atom("states"), Term::unsigned_integer(replica.header().records)},
                    {atom("bytes"), Term::unsigned_integer(replica.header().bytes)},
                    {atom("damaged"), Term::unsigned_integer(damaged)},
                    {atom("repaired"), Term::unsigned_integer(replica.repairs().repaired())},
                    {atom("damage"), binary(replica.corruption().value_or(damage))}});
}

Term database_of(const SupervisionState& state) {
  if (!state.database_watch) return atom("false");
  std::vector<Term> strangers;
  for (const std::string& node : state.database_watch->strangers())
    strangers.push_back(binary(node));
  return Term::map({{atom("pooled"), Term::boolean(state.stores.database->session.is_pooled())},
                    {atom("rewinds"), Term::unsigned_integer(state.stores.database->rewinds())},
                    {atom("strangers"), Term::list(std::move(strangers))}});
}

// It is text, since JSON numbers have only 53 bits.
std::string cluster_text(ClusterId cluster) {
  return cluster == ClusterId::none ? "" : std::to_string(static_cast<std::int64_t>(cluster));
}

Term catching_up(const SupervisionState& state) {
  if (!state.views.is_catching_up()) return atom("false");
  const auto progress = state.stores.records.progress();
  const auto [source, copied, total] = progress.value_or(store::CopyProgress{});
  const std::string set_aside = state.stores.records.set_aside().note();
  const std::string note = state.stores.lists.lacks_source() ? set_aside + kNoListRemedy
                           : !progress      ? "it compares its data with that of the other members"
                           : source.empty() ? set_aside + kNoSourceRemedy
                                            : "it has copied " + std::to_string(copied) + " of " +
                                                  std::to_string(total) + " records from " + source;
  return Term::map({{atom("copied"), Term::unsigned_integer(copied)},
                    {atom("total"), Term::unsigned_integer(total)},
                    {atom("note"), binary(note)}});
}

}  // namespace

Term unrelated_cluster_term(const SupervisionState& state) {
  NodeSet members = state.views.claims().unrelated();
  if (members.empty()) return Term::nil();

  const ClusterId own = state.views.claims().own().cluster;
  const ClusterId other = state.views.claims().of(*members.begin()).cluster;
  std::erase_if(members,
                [&](const Term& node) { return state.views.claims().of(node).cluster != other; });
  return Term::map({{atom("members"), to_term(members)},
                    {atom("is_older"), Term::boolean(other < own)},
                    {atom("birth_ms"), integer(birth_of(other).count())},
                    {atom("own_birth_ms"), integer(birth_of(own).count())}});
}

Term status_term(ProcessContext& context, const SupervisionState& state) {
  std::vector<Term> supervisors;
  for (const auto& [name, sup] : state.supervisors)
    supervisors.push_back(status_of(state, *sup, context.time().now));
  std::vector<Term::Pair> peers;
  for (const auto& [node, peer] : state.peers.connected)
    peers.emplace_back(node,
                       peer.hello ? peer.hello->kind : atom(peer.legacy ? "legacy" : "unknown"));
  std::vector<Term> left;
  for (const Term& node : state.ring.nodes())
    if (!state.ring.is_up(node) && node != state.ring.self() &&
        (state.peers.stops_gracefully(node) ||
         state.identity.voters().marks.stopped.contains(node)))
      left.push_back(node);
  std::vector<Term> drained, cordoned;
  for (const Term& node : state.draining.in_effect())
    (state.draining.is_cordoned(node) ? cordoned : drained).push_back(node);
  const bool is_cordoned = state.draining.is_cordoned(context.node_name());
  std::size_t kept = 0;
  for (const auto& [name, sup] : state.supervisors)
    if (is_cordoned && sup->local) kept += sup->local->size();
  return Term::map(
      {{atom("node"), context.node_name()},
       {atom("up"), Term::list(state.ring.up())},
       {atom("left"), Term::list(std::move(left))},
       {atom("members"), Term::list(state.ring.nodes())},
       {atom("settled"), Term::boolean(state.ring.settled())},
       {atom("booting"), Term::boolean(state.settings.host->vm_resources().is_booting)},
       {atom("leaving"), Term::boolean(state.ring.leaving())},
       {atom("drained"), Term::list(std::move(drained))},
       {atom("cordoned"), Term::list(std::move(cordoned))},
       {atom("cordon"), Term::map({{atom("self"), Term::boolean(is_cordoned)},
                                   {atom("children"), Term::unsigned_integer(kept)},
                                   {atom("note"), Term::binary(state.draining.note())}})},
       {atom("drain"),
        Term::map({{atom("self"), Term::boolean(state.draining.self_drained())},
                   {atom("rate"), state.move_rate.limited() ? integer(*state.move_rate.a_second())
                                                            : atom("none")},
                   {atom("note"), Term::binary(state.draining.note())}})},
       {atom("partitions"), atom(name_of(state.identity.policy()))},
       {atom("partitions_setting"),
        atom(name_of(state.settings.partitions_setting.value_or(state.identity.policy())))},
       {atom("minority"), Term::boolean(state.ring.minority())},
       {atom("broken_links"), binary(state.links.note())},
       {atom("cut_off"), Term::list(state.ring.hidden())},
       {atom("other_partitions"), other_partitions(state)},
       {atom("other_cluster"), to_term(state.identity.state() == ClusterIdentity::State::undecided
                                           ? NodeSet()
                                           : state.views.claims().foreign())},
       {atom("guarantees"), atom(state.views.view()                ? "fenced"
                                 : state.views.has_older_members() ? "older"
                                                                   : "pending")},
       {atom("view"), to_term(state.views.view() ? state.views.view()->number : ViewNumber::none)},
       {atom("voters"),
        to_term(state.identity.voters().changing() ? state.identity.voters().previous
                                                   : state.identity.voters().current)},
       {atom("tie_breaker"), tie_breaker_of(state.identity.voters())},
       {atom("cluster"), binary(cluster_text(state.views.claims().own().cluster))},
       {atom("awaits_vote"), Term::boolean(state.views.majorities().awaits_vote())},
       {atom("displaced"), Term::boolean(state.merge.states().has_displaced())},
       {atom("unavailable"), binary(state.availability.why_not(context.time().now))},
       {atom("store"), atom(state.stores.database             ? "postgres"
                            : state.stores.records.has_disk() ? "embedded"
                                                              : "memory")},
       {atom("database"), database_of(state)},
       {atom("clock_offset_ms"), integer(state.clocks.offset() / std::chrono::milliseconds(1))},
       {atom("wrong_clock"), binary(state.clocks.why_not_ready())},
       {atom("states_dropped"), Term::unsigned_integer(state.dropped.count())},
       {atom("otp"), integer(otp_of_hash_format(state.ring.format()))},
       {atom("supervisors"), Term::list(std::move(supervisors))},
       {atom("saved"), saved_of(state.stores)},
       {atom("catching_up"), catching_up(state)},
       {atom("stuck"), stuck_of(state, context.time().now)},
       {atom("calls"), durations_term(state.native.calls())},
       {atom("peers"), Term::map(std::move(peers))}});
}

// ---- what the program knows ------------------------------------------------------------------

namespace {

// What part of all keys each member of the ring owns.
Term shares_of(const Ring& ring) {
  // A point owns the keys after its predecessor, up to itself. The subtraction wraps with the ring.
  std::vector<double> shares(ring.size());
  const std::size_t points = ring.point_count();
  for (std::size_t i = 0; i < points; ++i) {
    const std::uint64_t before = ring.position(i == 0 ? points - 1 : i - 1);
    shares[ring.member_at(i)] += static_cast<double>(ring.position(i) - before) / 0x1p64;
  }
  std::vector<Term::Pair> pairs;
  for (std::size_t i = 0; i < ring.size(); ++i)
    pairs.emplace_back(ring.members()[i], Term::real(shares[i]));
  return Term::map(std::move(pairs));
}

Term disk_status(const DiskHealth& disk) {
  return Term::map(
      {{atom("slow"), Term::boolean(disk.state != DiskHealth::State::ok)},
       {atom("hangs"), Term::boolean(disk.state == DiskHealth::State::hangs)},
       {atom("seconds"), Term::real(std::chrono::duration<double>(disk.latency).count())},
       {atom("note"), binary(disk.note)}});
}

Term unwritten(const Node& node, const ProgramStatus& program) {
  const Instant now = program.now;
  std::vector<UnwrittenFile> all = node.unwritten_files();
  all.insert(all.end(), program.unwritten.begin(), program.unwritten.end());
  std::vector<Term> files;
  for (const UnwrittenFile& file : all) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now - file.since).count();
    files.push_back(Term::map({{atom("file"), binary(file.name)},
                               {atom("why"), binary(file.why)},
                               {atom("seconds"), integer(seconds)}}));
  }
  return Term::list(std::move(files));
}

}  // namespace

Term resources_term(const SupervisionState& state, const SystemResources& system) {
  std::vector<Term::Pair> resources;
  const auto add = [&](const char* name, ResourceUsage usage) {
    if (usage.limit == 0) return;
    resources.emplace_back(atom(name),
                           Term::map({{atom("used"), Term::unsigned_integer(usage.used)},
                                      {atom("limit"), Term::unsigned_integer(usage.limit)}}));
  };
  const VmResources vm = state.settings.host->vm_resources();
  add("processes", state.process_budget.usage());
  add("atoms", vm.atoms);
  add("ports", vm.ports);
  add("descriptors", system.descriptors);
  add("disk_bytes", system.disk_bytes);
  add("memory_bytes", system.memory_bytes);
  return Term::map(std::move(resources));
}

std::vector<UnwrittenFile> unwritten_maps(const SupervisionState& state) {
  std::vector<UnwrittenFile> files;
  if (const auto& failure = state.stores.lists.disk_failure())
    files.push_back({"children.db", failure->why, failure->since});
  if (const auto& failure = state.stores.records.replica().disk().failure())
    files.push_back({"states.db", failure->error.text, failure->since});
  const Database* const database = state.stores.database.get();
  if (database == nullptr) return files;
  const auto& stall =
      database->session.stall() ? database->session.stall() : database->scans.stall();
  // Before the founding there is nothing to write, and `unavailable` has the remedy.
  if (database->session.lacks_tables() && !state.identity.may_found()) return files;
  if (const auto& outage = database->session.outage())
    files.push_back({"PostgreSQL", "PostgreSQL is not available: " + outage->why, outage->since});
  else if (stall) files.push_back({"PostgreSQL", stall->why, stall->since});
  return files;
}

Term with_program_status(const Term& supervision, const Node& node, const Ring& ring,
                         const ProgramStatus& program) {
  const auto pairs = supervision.pairs();
  std::vector<Term::Pair> all(pairs.begin(), pairs.end());
  all.emplace_back(atom("version"), binary(kVersion));
  all.emplace_back(
      atom("uptime"),
      integer(std::chrono::duration_cast<std::chrono::seconds>(program.uptime).count()));
  if (!program.beside_beam) {  // that is a node of its own, known to epmd by itself
    const bool registered = node.registered_with_epmd();
    all.emplace_back(atom("epmd"),
                     registered || node.needs_epmd() ? Term::boolean(registered) : atom("none"));
    all.emplace_back(atom("published"), Term::boolean(program.published));
  }
  all.emplace_back(atom("forced"), Term::boolean(program.forced));
  all.emplace_back(atom("cannot_run"), binary(program.cannot_run));
  std::vector<Term> unserved;
  for (const std::string& line : program.unserved) unserved.push_back(binary(line));
  all.emplace_back(atom("unserved"), Term::list(std::move(unserved)));
  all.emplace_back(atom("unwritten"), unwritten(node, program));
  all.emplace_back(atom("disk"), disk_status(program.disk));
  all.emplace_back(atom("other_format"), Term::list(program.other_format));
  all.emplace_back(atom("connected"), Term::list(node.connected_nodes()));
  std::vector<Term::Pair> links;
  for (const Traffic& link : node.traffic())
    links.emplace_back(link.node,
                       Term::map({{atom("received"), Term::unsigned_integer(link.received)},
                                  {atom("sent"), Term::unsigned_integer(link.sent)},
                                  {atom("waiting"), Term::unsigned_integer(link.waiting)}}));
  all.emplace_back(atom("links"), Term::map(std::move(links)));
  all.emplace_back(atom("shares"), shares_of(ring));
  return Term::map(std::move(all));
}

Term complete_status(const Term& status, Term rings) {
  const auto pairs = status.pairs();
  std::vector<Term::Pair> all(pairs.begin(), pairs.end());
  all.emplace_back(atom("serverrings"), std::move(rings));
  all.emplace_back(atom("health"), assess_health(status).term());
  return Term::map(std::move(all));
}

}  // namespace supervisorring
