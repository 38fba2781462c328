#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <set>

#include "otp/util/shared_function.h"
#include "placement/manager/child_manager.h"
#include "term_test_kit.h"

namespace supervisorring::sup_test {

using test::T;

// ChildManagerCluster: members without a network, each with a local supervisor and a child manager.
// Their children are a pid and a number, which is the state.
class ChildManagerCluster : public testing::Test {
 protected:
  struct Candidate {
    handoff::Ticket ticket;
    SharedSpec spec;
    Term pid;
  };
  struct Member {
    Term name;
    std::unique_ptr<Supervisor> sup;
    std::unique_ptr<ChildManager> manager;
    // The states of children that run or are paused here, by id as text.
    std::map<std::string, int> state;
    std::map<std::string, Candidate> candidates;  // by id
    std::set<std::string> paused;                 // ids
    std::vector<std::string> dropped;             // ids of the children whose state was dropped
    std::map<CallId, SharedFunction<void(const Term&)>> calls;
    std::vector<std::string> reports;
    int fresh_starts = 0;
    bool fail_starts = false, fail_migrate = false, no_pause = false, slow_candidates = false;
    bool alive = true, slow_starts = false, ignores_starts = false;
    std::vector<StartToken> starts;         // the slow ones
    std::optional<handoff::Verb> withheld;  // commands of this kind wait for run_withheld()
    std::vector<handoff::Command> commands;
  };
  struct Message {
    Term from, to;
    std::variant<PeerBody, handoff::Message> body;
  };

  Member& add(std::string_view name) {
    Member& m = members[std::string(name)];
    m.name = atom(name);
    m.alive = true;
    m.sup = std::make_unique<Supervisor>(atom("Elixir.S"), flags);
    m.manager =
        std::make_unique<ChildManager>(atom("Elixir.S"), m.name, 1000 * (1 + members.size()));
    if (with_views) m.manager->await_view(now);
    m.manager->attach(m.sup.get(), now);
    m.manager->set_children(specs, now);
    return m;
  }
  Member& at(std::string_view name) { return members.at(std::string(name)); }
  // Shows a ring to one member alone.
  void sees(std::string_view name, const std::vector<std::string>& up, bool leaving = false,
            bool settled = true) {
    std::vector<Term> names;
    for (const auto& n : up) names.push_back(atom(n));
    const auto ring = Ring::make(names);
    at(name).manager->ring_changed(ring, ring->without(atom(drained)), HashFormat::minor_version_1,
                                   settled, leaving, now);
  }
  void ring(std::vector<std::string> up, bool settled = true) {
    for (const auto& n : up) {
      Member& m = at(n);
      for (const auto& other : up)
        if (other != n)
          m.manager->peer_is(atom(other), kinds.contains(other) ? kinds[other] : PeerKind::runs_it,
                             now);
      if (with_views) m.manager->await_view(now);
      sees(n, up, false, settled);
    }
    if (with_views) activate(up);
    drive();
  }
  // Activates the next view on all of its members.
  void activate(const std::vector<std::string>& runners) {
    NodeSet nodes;
    for (const auto& n : runners) nodes.insert(atom(n));
    last_view = last_view + 1;
    for (const auto& n : runners) at(n).manager->view_activated(last_view, nodes, now);
  }
  void with_children(int count) {
    specs.clear();
    for (int i = 0; i < count; ++i)
      specs.push_back(std::get<ChildSpec>(
          check_child_spec(T("{c" + std::to_string(i) + ",{m,f,[]},permanent,5000,worker,[m]}"),
                           AutoShutdown::never)));
  }

  void start(int children, const std::vector<std::string>& names) {
    with_children(children);
    for (const auto& name : names) add(name);
    ring(names);
  }

  void drive() {
    for (int rounds = 0; rounds < 100000; ++rounds) {
      bool idle = true;
      for (auto& [name, m] : members) {
        if (!m.alive) continue;
        for (auto& e : m.manager->take_effects()) {
          idle = false;
          std::visit([&](auto& x) { perform(m, x); }, e);
        }
        for (auto& e : m.sup->take_effects()) {
          idle = false;
          std::visit([&](auto& x) { perform(m, x); }, e);
          if (m.manager->watches_table()) m.manager->table_changed(now);
        }
      }
      if (!messages.empty() && messages_left != 0) {
        --messages_left;
        idle = false;
        Message message = std::move(messages.front());
        messages.pop_front();
        if (kinds.contains(to_text(message.to)) && kinds[to_text(message.to)] == PeerKind::legacy)
          answer_as_legacy(message);
        else if (at(message.to.atom_name()).alive && !lost(message)) deliver(message);
      }
      if (idle) return;
    }
    FAIL() << "never idle";
  }
  // Every message is encoded and decoded, as on the wire.
  void deliver(const Message& message) {
    ChildManager& to = *at(message.to.atom_name()).manager;
    if (const auto* const step = std::get_if<handoff::Message>(&message.body)) {
      const handoff::Message decoded = handoff::read_message(to_term(*step));
      return to.received(message.from, {&decoded, 1}, now);
    }
    const auto decoded = decode_peer_message(
        encode_peer_message({Term::pid(message.from, 1, 0, 1), std::get<PeerBody>(message.body)}));
    ASSERT_TRUE(decoded) << decoded.error();
    to.received(message.from, decoded->body, now);
  }
  // Stands for the adapter in placement/legacy/older_members.h.
  void answer_as_legacy(const Message& message) {
    const auto* const asked = std::get_if<handoff::Message>(&message.body);
    const auto answer = [&](handoff::Step step) {
      messages.push_back(
          {message.to, message.from, handoff::Message{asked->id, asked->number, std::move(step)}});
    };
    if (is_step<handoff::Commit>(message)) answer(handoff::Taken{});
    if (!is_step<handoff::Offer>(message)) return;
    handed.push_back(to_text(asked->id));
    if (legacy_answer) answer(*legacy_answer);
  }
  void wait(Duration time) {
    const Instant end = now + time;
    while (now < end) {
      now += std::chrono::milliseconds(50);
      for (auto& [name, m] : members) {
        if (!m.alive) continue;
        if (auto at = m.manager->next_timeout(); at && *at <= now) m.manager->timeout(now);
        m.sup->timeout(now);
      }
      drive();
    }
  }
  template <class Step>
  static bool is_step(const Message& message) {
    const auto* const step = std::get_if<handoff::Message>(&message.body);
    return step && std::holds_alternative<Step>(step->step);
  }
  static bool nothing(const Message&) { return false; }
  SharedFunction<bool(const Message&)> lost = nothing;
  std::string drained = "nobody";  // this member owns no children

  void call(Member& m, const Term& request, SharedFunction<void(const Term&)> then) {
    m.calls[++last_call] = std::move(then);
    m.sup->call(last_call, request, now);
  }
  Term new_pid(Member& m) { return Term::pid(m.name, ++last_pid, 0, 1); }

  void perform(Member&, SupEndedForGood&) {}
  void perform(Member&, SupFailing&) {}

  // ---- effects of the manager
  void perform(Member& m, MgrStart& e) {
    const Term id = e.spec->id;
    call(m,
         e.is_there ? tuple(atom("restart_child"), id)
                    : tuple(atom("start_child"), to_wire(*e.spec)),
         [this, &m, id](const Term& result) { m.manager->start_done(id, result, now); });
  }
  void perform(Member& m, MgrDelete& e) {
    call(m, tuple(atom("delete_child"), e.id), [](const Term&) {});
  }
  void perform(Member& m, MgrStop& e) {
    const Term id = e.id;
    call(m, tuple(atom("terminate_child"), id), [](const Term&) {});
    call(m, tuple(atom("delete_child"), id),
         [this, &m, id](const Term&) { m.manager->stopped(id, now); });
  }
  void perform(Member&, MgrPinned&) {}
  void perform(Member&, MgrPassivate&) { ADD_FAILURE() << "no child here is on demand"; }
  void perform(Member&, handoff::Record&) {}
  void perform(Member& m, handoff::Dropped& e) { m.dropped.push_back(to_text(e.id)); }
  void perform(Member& m, handoff::Send& e) {
    messages.push_back({m.name, e.node, std::move(e.message)});
  }
  void perform(Member& m, handoff::Command& e) {
    if (m.withheld && m.withheld->index() == e.verb.index()) return m.commands.push_back(e);
    const auto done = std::visit([&](const auto& verb) { return run(m, e.ticket, verb); }, e.verb);
    if (done) m.manager->command_done(e.ticket, *done, now);
    else m.manager->table_changed(now);
  }
  void run_withheld(Member& m) {
    m.withheld.reset();
    for (handoff::Command& command : std::exchange(m.commands, {})) perform(m, command);
    drive();
  }
  void perform(Member& m, MgrSend& e) { messages.push_back({m.name, e.node, std::move(e.body)}); }
  void perform(Member&, MgrFailing&) {}
  void perform(Member& m, MgrReport& e) { m.reports.push_back(e.text); }

  // ---- commands of handoffs, as supervision/supervisor/handoff_commands.h executes them
  using Ticket = handoff::Ticket;
  using Done = handoff::Done;
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Pause& pause) {
    if (m.no_pause || m.sup->id_of(pause.pid) != ticket.id) return Done{.error = "busy"};
    m.sup->set_handing_off(pause.pid, true);
    m.paused.insert(to_text(ticket.id));
    return Done{.instance = {pause.pid, pause.pid, true}};
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Transfer& transfer) {
    if (!m.sup->id_of(transfer.from.pid)) return Done{.error = "gone"};
    if (!transfer.to.native) return Done{.callback = transfer.callback};
    return Done{.state = tuple(integer(m.state.at(to_text(ticket.id))))};
  }
  // Its children are no servers, and their states are small.
  std::optional<Done> run(Member&, const Ticket&, const auto& /*verb*/) { return Done{}; }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Stop&) {
    m.sup->moved_away(ticket.id, now);
    return Done{.state = tuple(integer(m.state.extract(to_text(ticket.id)).mapped()))};
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Resume& resume) {
    m.sup->set_handing_off(resume.pid, false);
    m.paused.erase(to_text(ticket.id));
    return std::nullopt;
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Retire& retire) {
    m.paused.erase(to_text(ticket.id));
    if (m.sup->id_of(retire.instance.pid)) m.sup->moved_away(ticket.id, now);
    if (!m.sup->find(ticket.id)) m.state.erase(to_text(ticket.id));
    return Done{};
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Start& start) {
    if (m.fail_starts) return Done{.error = "broken"};
    const Term pid = new_pid(m);
    const SharedSpec spec = std::get<ChildSpec>(check_child_spec(start.offer.spec, std::nullopt));
    m.candidates.insert_or_assign(to_text(ticket.id), Candidate{ticket, spec, pid});
    if (m.slow_candidates) return std::nullopt;
    return Done{.instance = {pid, pid, true}};
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Adopt& adopt) {
    if (m.fail_migrate) return Done{.error = "migrate raised"};
    if (m.sup->find(ticket.id)) return Done{.error = "another instance has been started here"};
    const Candidate next = m.candidates.extract(to_text(ticket.id)).mapped();
    m.state[to_text(ticket.id)] =
        adopt.state.is_nil() ? 0 : static_cast<int>(adopt.state[0].to_int64());
    m.sup->adopt(next.spec, next.pid, m.sup->reserve_place());
    return Done{};
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Absorb& absorb) {
    if (m.sup->id_of(absorb.pid) != ticket.id) return Done{.error = "gone"};
    m.state[to_text(ticket.id)] = static_cast<int>(absorb.state[0].to_int64());
    return Done{.callback = handoff::Callback::conflict};
  }
  std::optional<Done> run(Member& m, const Ticket& ticket, const handoff::Discard&) {
    m.candidates.erase(to_text(ticket.id));
    return std::nullopt;
  }

  // ---- effects of the supervisor
  void perform(Member& m, SupStart& e) {
    const std::string id = to_text(e.spec->id);
    if (m.slow_starts) return m.starts.push_back(e.token);
    if (m.fail_starts) return m.sup->start_failed(e.token, atom("broken"), now);
    if (m.ignores_starts) return m.sup->started(e.token, atom("undefined"), now);
    ++m.fresh_starts;
    m.state[id] = 0;
    m.sup->started(e.token, new_pid(m), now);
  }
  void perform(Member&, SupAbandon&) {}
  void perform(Member& m, SupExitChild& e) {
    if (auto id = m.sup->id_of(e.pid)) m.state.erase(to_text(*id));
    m.sup->exited(e.pid, e.reason, now);
  }
  void perform(Member& m, SupReply& e) {
    auto then = std::move(m.calls.at(e.call));
    m.calls.erase(e.call);
    then(e.value);
  }
  void perform(Member& m, SupReport& e) { m.reports.push_back(e.text); }
  void perform(Member&, SupEnd&) {}
  void perform(Member&, MgrRenewView&) { ADD_FAILURE() << "these members have no fallbacks"; }

  // ---- checks
  void kill(std::string_view name) { at(name).alive = false; }
  void down(std::string_view name, std::vector<std::string> survivors) {
    for (const auto& n : survivors) at(n).manager->peer_gone(atom(name), now);
    ring(survivors);
  }
  void expect_each_once_where_it_belongs(const std::vector<std::string>& up) {
    for (const auto& spec : specs) {
      std::vector<std::string> where;
      for (const auto& n : up)
        if (auto view = at(n).sup->find(spec.id);
            view && view->state == Supervisor::ChildState::running)
          where.push_back(n);
      ASSERT_EQ(where.size(), 1u) << to_text(spec.id);
      EXPECT_EQ(where[0], std::string(at(up[0]).manager->routes().owner_of(spec.id)->atom_name()))
          << to_text(spec.id);
    }
  }
  void set_states() {
    for (auto& [name, m] : members)
      for (auto& [id, state] : m.state) state = 7;
  }
  int states_of_7() {
    int n = 0;
    for (auto& [name, m] : members)
      if (m.alive)
        for (auto& [id, state] : m.state) n += state == 7;
    return n;
  }
  int fresh_starts() {
    int n = 0;
    for (auto& [name, m] : members) n += m.fresh_starts;
    return n;
  }

  std::map<std::string, Member> members;
  std::map<std::string, PeerKind> kinds;
  std::vector<ChildSpec> specs;
  SupervisorFlags flags{100, 5};  // of members that are added from now on
  std::deque<Message> messages;
  int messages_left = -1;                      // so many more are delivered; negative: all
  std::vector<std::string> handed;             // ids that were offered to a legacy member
  std::optional<handoff::Step> legacy_answer;  // to an offer
  bool with_views = false;                     // false: ownership is inferred
  ViewNumber last_view = ViewNumber::none;
  Instant now{std::chrono::seconds(100)};
  CallId last_call = 0;
  std::uint32_t last_pid = 0;
};

// Its tests run with views, and without them as beside a legacy member.
class ClusterInBothModes : public ChildManagerCluster, public testing::WithParamInterface<bool> {
 public:
  static std::string mode(const testing::TestParamInfo<bool>& info) {
    return info.param ? "Recorded" : "Inferred";
  }

 protected:
  ClusterInBothModes() { with_views = GetParam(); }
};

}  // namespace supervisorring::sup_test
