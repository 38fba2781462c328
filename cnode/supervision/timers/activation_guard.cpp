#include "supervision/timers/activation_guard.h"
#include "otp/supervisor/lost_child.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

namespace supervisorring {
namespace {

constexpr std::int64_t kActivationMarkVersion = 1;
constexpr std::size_t kMaxRememberedServers = 100'000;
// The mark of a member has this in place of a server.
const Term kAnyServer = tuple(Term(), Term());

void remember_server(std::unordered_set<Term>& servers, const Term& server) {
  if (servers.size() == kMaxRememberedServers) servers.clear();
  servers.insert(server);
}

// No member has this incarnation, so such a mark counts at once.
const Term kDeadWorkerProcess = atom("worker_process");

// A fault with a culprit leads to a quarantine instead. So this is what remains of repeated deaths
// without one.
bool has_killed_workers(const ServerAnswer& answer) {
  return answer.kind == ServerAnswer::Kind::failed && lost::is_own_fault(answer.value);
}

// An activation that hangs has not killed its node either.
bool has_survived(const ServerAnswer& answer) {
  if (has_killed_workers(answer)) return false;
  return answer.kind != ServerAnswer::Kind::unavailable || answer.value.is_atom("timeout");
}

}  // namespace

Term ActivationMark::name(const Term& server) const {
  return tuple(server[0], server[1], tuple(integer(count), incarnation));
}

Term ActivationMark::value() const {
  return tuple(integer(kActivationMarkVersion), atom("activating"), node);
}

std::optional<ActivationMark> ActivationMark::from(const Term& name, const Term& value) {
  if (!name.is_tuple(3) || !name[2].is_tuple(2) || !value.is_tuple(3)) return std::nullopt;
  const ActivationMark mark{name[2][0].as_int64().value_or(0), value[2], name[2][1]};
  if (mark.count < 1 || !mark.node.is_atom() || mark.value() != value) return std::nullopt;
  return mark;
}

// ---- activations -----------------------------------------------------------------------------

void ActivationGuard::suspect(const Term& server) { remember_server(suspected_, server); }

void ActivationGuard::activate(ProcessContext& context, const Term& server, const Then& done) {
  const Then then = [this, server, done](ProcessContext& own, const ServerAnswer& answer) {
    if (!has_killed_workers(answer)) return done(own, answer);
    cleared_.erase(server);
    save(own, server, {deaths_of(server) + 1, own.node_name(), kDeadWorkerProcess},
         [done, answer](ProcessContext& in) { done(in, answer); });
  };
  if (!suspected_.contains(server) && !marks_.contains(server))
    return access_.activate(context, server, then);
  const Then conclude = [this, server, then](ProcessContext& own, const ServerAnswer& answer) {
    if (has_survived(answer)) suspected_.erase(server);
    then(own, answer);
  };
  access_.find_owner(context, server, [=, this](ProcessContext& own, const ServerAnswer& owner) {
    if (owner.kind != ServerAnswer::Kind::replied) conclude(own, owner);
    else activate_suspect(own, owner.value, server, conclude);
  });
}

void ActivationGuard::activate_suspect(ProcessContext& context, const Term& node,
                                       const Term& server, const Then& then) {
  const ProcessWork unmarked = [=, this](ProcessContext& own) {
    access_.activate_on(own, node, server, then);
  };
  if (last_death_ != suspects_.last_death()) cleared_.clear();
  last_death_ = suspects_.last_death();
  if (cleared_.contains(server) || faults_.quarantine(key_of_server(server)))
    return unmarked(context);
  const ActivationMark mark{deaths_of(server) + 1, node, views_.peers().incarnation_of(node)};
  // The owner may be a member that has died already.
  if (mark.incarnation.is_nil() || !views_.is_active()) then(context, {.value = atom("not_ready")});
  else if (!marks_.contains(server) && deaths_of(kAnyServer) == 0)
    save(context, kAnyServer, mark, unmarked);
  else if (mark.count == 1) attempt(context, server, mark, then);
  else if (mark.count <= Suspects::kMaxMarks) attempt_in_turn(context, server, mark, then);
  else quarantine(context, node, server, then);
}

void ActivationGuard::attempt_in_turn(ProcessContext& context, const Term& server,
                                      const ActivationMark& mark, const Then& then) {
  const auto granted = [=, this](ProcessContext& own, Suspects::Turn turn) {
    const Then end_turn = [=, this](ProcessContext& in, const ServerAnswer& answer) {
      suspects_.end_turn(in, mark.node, turn);
      then(in, answer);
    };
    if (turn == Suspects::Turn::none || has_died(mark) || deaths_of(server) + 1 != mark.count)
      end_turn(own, {.value = atom("no_turn")});
    else attempt(own, server, mark, end_turn);
  };
  suspects_.await_turn(context, mark.node, mark.count, granted);
}

void ActivationGuard::attempt(ProcessContext& context, const Term& server,
                              const ActivationMark& mark, const Then& then) {
  const Then ended = [=, this](ProcessContext& own, const ServerAnswer& answer) {
    if (answer.has_died) return then(own, answer);
    const bool is_cleared = has_survived(answer);
    if (is_cleared) remember_server(cleared_, server);
    unmark(own, server, is_cleared ? 1 : mark.count, [=](ProcessContext& in) { then(in, answer); });
  };
  save(context, server, mark,
       [=, this](ProcessContext& own) { access_.activate_on(own, mark.node, server, ended); });
}

void ActivationGuard::quarantine(ProcessContext& context, const Term& node, const Term& server,
                                 const Then& then) {
  const bool is_of_workers = std::ranges::any_of(marks_of(server), [](const Known& known) {
    return known.mark.incarnation == kDeadWorkerProcess;
  });
  // No member knows the build of another.
  const Build build = node == context.node_name() ? faults_.build() : Build::any;
  // One record of this kind is enough for a quarantine.
  const ChildFault fault{key_of_server(server), ChildFault::new_token(build, context.random()),
                         ChildFault::Kind::killed_in_first_start,
                         is_of_workers ? "its activation keeps killing its worker process"
                                       : ChildFault::kActivationKillsNode};
  context.log(
      LogLevel::error,
      server_text(server) + " is quarantined until it is restarted or deleted: " + fault.text);
  faults_.record(context, fault, [](ProcessContext&, const StoreResult&) {});
  // The marks go at once, since they would undo a release.
  unmark(context, server, 1, [](ProcessContext&) {});
  then(context, {ServerAnswer::Kind::failed, tuple(atom("quarantined"), binary(fault.text))});
}

// ---- marks -----------------------------------------------------------------------------------

std::span<const ActivationGuard::Known> ActivationGuard::marks_of(const Term& server) const {
  const auto found = marks_.find(server);
  return found != marks_.end() ? found->second : std::span<const Known>();
}

bool ActivationGuard::has_died(const ActivationMark& mark) const {
  if (mark.incarnation == kDeadWorkerProcess) return true;
  const Term current = views_.peers().incarnation_of(mark.node);
  if (!current.is_nil()) return current != mark.incarnation;
  return !peers_.ring.is_up(mark.node) && !peers_.has_left(mark.node);
}

std::int64_t ActivationGuard::deaths_of(const Term& server) const {
  std::int64_t deaths = 0;
  for (const Known& known : marks_of(server))
    if (has_died(known.mark)) deaths = std::max(deaths, known.mark.count);
  return deaths;
}

void ActivationGuard::save(ProcessContext& context, const Term& server, const ActivationMark& mark,
                           ProcessWork then) {
  const Term name = mark.name(server);
  const auto is_it = [&](const Known& known) { return known.mark.name(server) == name; };
  if (!saving_.contains(name) && std::ranges::any_of(marks_of(server), is_it)) return then(context);
  auto& waiting = saving_[name];
  waiting.push_back(std::move(then));
  if (waiting.size() > 1) return;
  faults_.write(context, name, mark.value(),
                [this, name, self = context.self()](ProcessContext& in, const StoreResult&) {
                  const auto saved = saving_.extract(name);
                  for (ProcessWork& each : saved.mapped()) in.run_in(self, std::move(each));
                });
}

void ActivationGuard::unmark(ProcessContext& context, const Term& server, std::int64_t from,
                             const ProcessWork& then) {
  std::vector<Term> names;
  for (const Known& known : marks_of(server))
    if (known.mark.count >= from) names.push_back(known.mark.name(server));
  if (names.empty()) return then(context);
  const auto open = std::make_shared<std::size_t>(names.size());
  const auto erased = [=, self = context.self()](ProcessContext& in, const StoreResult&) {
    if (--*open == 0) in.run_in(self, then);
  };
  for (const Term& name : names) faults_.erase(context, name, erased);
}

void ActivationGuard::changed(const Term& name, const std::optional<Term>& value) {
  const Term server = tuple(name[0], name[1]);
  std::vector<Known>& marks = marks_[server];
  std::erase_if(marks, [&](const Known& known) { return known.mark.name(server) == name; });
  if (const auto mark = ActivationMark::from(name, value.value_or(Term())))
    marks.push_back({*mark});
  if (marks.empty()) marks_.erase(server);
}

// A mark expires when this member has known it for kRecovered.
void ActivationGuard::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  std::vector<Term> expired;
  for (auto& [server, marks] : marks_) {
    for (Known& known : marks) {
      if (!known.seen_at) known.seen_at = now;
      if (now - *known.seen_at < kRecovered) continue;
      known.seen_at = now;
      expired.push_back(known.mark.name(server));
    }
  }
  for (const Term& name : expired)
    faults_.erase(context, name, [](ProcessContext&, const StoreResult&) {});
  if (!expired.empty()) cleared_ = decltype(cleared_)();
}

}  // namespace supervisorring
