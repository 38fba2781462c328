// What those who connect cannot do to a node: without the cookie, and with it.
#include <algorithm>

#include "node_peer.h"
#include "otp/node/limits.h"
#include "otp/node/log_limit.h"

namespace supervisorring {
namespace {

class NodeHostile : public NodePeer {
 protected:
  // Notes its messages, links and monitors to whom a test says.
  struct Noting : Process {
    explicit Noting(std::vector<std::string>& mail) : mail(mail) {}
    void handle_message(ProcessContext&, const Term& message) override {
      mail.push_back(to_text(message));
    }
    std::vector<std::string>& mail;
  };
  Term spawn(SpawnOptions options = {}) {
    Term pid;
    run([&](ProcessContext& context) {
      pid = *context.spawn(std::make_unique<Noting>(mail), options);
    });
    return pid;
  }
  void in(const Term& pid, ProcessWork work) {
    run([&](ProcessContext& context) { context.run_in(pid, std::move(work)); });
  }
  // Somebody without the cookie connects as `name` and goes.
  void visit(ConnectionId id, const std::string& name, const std::string& address = "10.0.0.9:1") {
    begin_visit(id, name, address);
    node.connection_closed(id, "closed by the peer", now);
    exchange();
  }
  void begin_visit(ConnectionId id, const std::string& name,
                   const std::string& address = "10.0.0.9:1") {
    Connection stranger(caller(name, "wrong"), now.now);
    node.connection_accepted(id, address, now);
    node.bytes_received(id, stranger.take_output(now.now), now);
    exchange();
  }
  // A node that can dial `peer` without asking epmd.
  static NodeConfig knowing(const std::string& peer) {
    NodeConfig with_port = config();
    with_port.static_ports[peer] = 4711;
    return with_port;
  }
  std::size_t lines(const std::string& part) const {
    std::size_t found = 0;
    for (auto at = log.find(part); at != std::string::npos; at = log.find(part, at + 1)) ++found;
    return found;
  }

  std::vector<std::string> mail;
};

// ---- without the cookie ---------------------------------------------------------------------

// Anybody who connected with a member's name and closed made the node tell its processes that this
// member was down, and look at each of 100,000 processes for that.
TEST_F(NodeHostile, AStrangerWhoGoesIsNoNodeThatWentDown) {
  const Term pid = spawn();
  in(pid, [](ProcessContext& context) { context.monitor_nodes(); });
  visit(10, "member@h");
  EXPECT_EQ(mail, std::vector<std::string>());
  EXPECT_EQ(lines("no connection to"), 0u);
  EXPECT_EQ(lines("a connection from 10.0.0.9:1 failed: closed by the peer"), 1u);
}

// A stranger with a member's name ended the node's own attempt to connect to that member, and with
// it what was linked to it.
TEST_F(NodeHostile, AStrangerEndsNoAttemptOfOurs) {
  Node dialling(knowing("zoe@h"), nullptr);
  dialling.start(now);
  ConnectionId opened = 0;
  std::vector<ConnectionId> gone;
  const auto effects = [&] {
    for (const Effect& effect : dialling.take_effects()) {
      if (const auto* open = std::get_if<OpenConnection>(&effect)) opened = open->id;
      if (const auto* close = std::get_if<CloseConnection>(&effect)) gone.push_back(close->id);
    }
  };
  dialling.run(
      [&](ProcessContext& context) {
        context.spawn(std::make_unique<Noting>(mail), SpawnOptions{atom("noting")});
        context.run_in(*context.whereis(atom("noting")), [](ProcessContext& own) {
          own.monitor(tuple(atom("somebody"), atom("zoe@h")));
        });
      },
      now);
  effects();
  ASSERT_NE(opened, 0u);
  // "zoe@h" sorts behind "node@h", so by OTP's rule its own connection would go on
  Connection stranger(caller("zoe@h", "wrong"), now.now);
  dialling.connection_accepted(10, "10.0.0.9:1", now);
  dialling.bytes_received(10, stranger.take_output(now.now), now);
  effects();
  dialling.connection_closed(10, "closed by the peer", now);
  effects();
  EXPECT_EQ(gone, std::vector<ConnectionId>());
  EXPECT_EQ(mail, std::vector<std::string>());
}

// A node waited for as long as a stranger with the name of its peer pleased.
TEST_F(NodeHostile, AStrangerWhoStallsHoldsUpOurAttemptForAMomentOnly) {
  Node dialling(knowing("zoe@h"), nullptr);
  dialling.start(now);
  Connection stranger(caller("zoe@h", "wrong"), now.now);
  dialling.connection_accepted(10, "10.0.0.9:1", now);
  dialling.bytes_received(10, stranger.take_output(now.now), now);
  dialling.run([](ProcessContext& context) { context.connect(atom("zoe@h")); }, now);
  const auto opens = [&] {
    const Effects effects = dialling.take_effects();
    return std::any_of(effects.begin(), effects.end(), [](const Effect& effect) {
      return std::holds_alternative<OpenConnection>(effect);
    });
  };
  EXPECT_FALSE(opens());
  now.now += kYield;
  dialling.timeout(now);
  EXPECT_TRUE(opens());
}

// Whoever had taken the name of an absent member sent the node its own challenge, and was logged in
// with its answer.
TEST_F(NodeHostile, TheNodeDoesNotAnswerItsOwnChallenge) {
  Node victim(knowing("absent@h"), nullptr);
  victim.start(now);
  std::map<ConnectionId, Bytes> sent;
  ConnectionId dialled = 0;
  std::string said;
  const auto effects = [&] {
    for (const Effect& effect : victim.take_effects()) {
      if (const auto* open = std::get_if<OpenConnection>(&effect)) dialled = open->id;
      if (const auto* line = std::get_if<LogLine>(&effect)) said += line->text + "\n";
      if (const auto* bytes = std::get_if<SendBytes>(&effect)) sent[bytes->id] += bytes->bytes;
    }
  };
  const auto packet = [](const Bytes& body) {
    return Bytes{static_cast<char>(body.size() >> 8), static_cast<char>(body.size())} + body;
  };
  Connection thief(caller("thief@h", ""), now.now);
  victim.connection_accepted(10, "127.0.0.1:1", now);
  victim.bytes_received(10, thief.take_output(now.now), now);
  effects();
  const std::size_t posed = sent[10].find("N");  // behind "sok"
  ASSERT_NE(posed, Bytes::npos);
  const Bytes challenge = sent[10].substr(posed + 9, 4);

  victim.run([](ProcessContext& context) { context.connect(atom("absent@h")); }, now);
  effects();
  victim.connection_opened(dialled, "h:1", now);
  effects();
  sent.clear();
  Bytes relayed = "N";
  for (int shift = 56; shift >= 0; shift -= 8)
    relayed += static_cast<char>(static_cast<std::uint64_t>(kOurFlags) >> shift);
  relayed += challenge + Bytes("\0\0\0\7\0\10", 6) + "absent@h";
  victim.bytes_received(dialled, packet("sok") + packet(relayed), now);
  effects();
  EXPECT_EQ(sent[dialled], "");
  EXPECT_NE(said.find("handshake with absent@h: it posed a challenge that we have posed"),
            std::string::npos)
      << said;
}

// Strangers who gave a name wrote 7,100 lines a second, none with an address.
TEST_F(NodeHostile, LinesAboutStrangersAreFewForEachAddressAndSayIt) {
  for (ConnectionId id = 10; id < 1010; id += 2) visit(id, "m" + std::to_string(id) + "@h");
  EXPECT_EQ(lines("a connection from 10.0.0.9:1 failed"), LogLimit::kLinesOfOne);
  visit(2000, "other@h", "10.0.0.7:5");
  EXPECT_EQ(lines("a connection from 10.0.0.7:5 failed"), 1u) << "a flood hides nobody else";
  now.now += LogLimit::kWindow;
  visit(2002, "other@h", "10.0.0.7:5");
  EXPECT_EQ(lines("490 more such lines were left out, 490 of them about 10.0.0.9"), 1u) << log;
}

// Whoever held 512 handshakes ended those of all others.
TEST_F(NodeHostile, AFloodFromOneAddressEndsItsOwnHandshakesFirst) {
  node.connection_accepted(10, "10.0.0.7:5", now);
  for (std::size_t i = 0; i < 2 * kMaxPendingHandshakes; ++i)
    node.connection_accepted(100 + 2 * i, "10.0.0.9:" + std::to_string(i), now);
  exchange();
  EXPECT_EQ(closed.size(), kMaxPendingHandshakes + 1);
  EXPECT_EQ(std::count(closed.begin(), closed.end(), ConnectionId{10}), 0);
}

// ---- with the cookie ------------------------------------------------------------------------

// exit(NanoRingPid, kill) ended the membership without a word, while the program went on.
TEST_F(NodeHostile, WhatTheNodeCannotLiveWithoutIsNotEndedFromOutside) {
  SpawnOptions options;
  options.name = atom("ring");
  options.of_the_node = true;
  const Term pid = spawn(options);
  send(Exit2{peer_pid(1), pid, atom("kill")});
  send(Exit2{peer_pid(1), pid, atom("boom")});
  send(Exit2{peer_pid(1), pid, atom("normal")});
  send(Link{peer_pid(2), pid});
  send(Exit{peer_pid(2), pid, atom("boom")});
  run([&](ProcessContext& context) { EXPECT_EQ(context.whereis(atom("ring")), pid); });
  EXPECT_EQ(lines("refused to end ring, without which this node cannot live"), 2u) << log;
  EXPECT_EQ(lines("of peer@h sent it the exit signal kill"), 1u);
}

// {nodedown, X} from anybody had the node take X for dead.
TEST_F(NodeHostile, WhatOnlyTheNodeSaysIsNotTakenFromAnother) {
  SpawnOptions of_the_node;
  of_the_node.of_the_node = true;
  const Term own = spawn(of_the_node), worker = spawn();
  for (const char* text :
       {"{nodedown,a@h}", "'$peer_tick'", "{'$gone',boom}", "{'$gen_cast',1}", "hello", "{}"})
    for (const Term& pid : {own, worker}) send(Send{pid, parse_term(text).value()});
  const std::vector<std::string> expected = {"{nodedown,a@h}",
                                             "'$peer_tick'",
                                             "{'$gone',boom}",
                                             "{'$gen_cast',1}",
                                             "{'$gen_cast',1}",
                                             "hello",
                                             "hello",
                                             "{}",
                                             "{}"};
  EXPECT_EQ(mail, expected);
  EXPECT_EQ(lines("which only this node itself may say: refused"), 3u) << log;
}

// Any peer could tell a process that its parent had ended: nobody looked whose process that was.
TEST_F(NodeHostile, APeerTellsTheEndOfItsOwnProcessesOnly) {
  const Term parent = spawn();
  SpawnOptions options;
  options.link_to = parent;
  const Term child = spawn(options);
  send(Exit{parent, child, atom("boom")});
  run([&](ProcessContext& context) { EXPECT_TRUE(context.is_alive(child)); });
  EXPECT_EQ(lines("EXIT from peer@h for a process of another node"), 1u) << log;
}

// One frame of 60 MB of [] took 1.9 GB and stopped the node for 3 s.
TEST_F(NodeHostile, AFrameOfTooManyElementsIsRefusedWithOneLine) {
  const auto frame = [&](std::uint32_t elements) {
    Bytes list = {static_cast<char>(131), 108};
    for (int shift = 24; shift >= 0; shift -= 8) list += static_cast<char>(elements >> shift);
    list += Bytes(elements + std::size_t{1}, 106);
    Bytes all;
    encode_control(RegSend{peer_pid(1), atom("nobody"), Term()}, all);
    all.resize(all.size() - 2);  // the message [], as 131 and 106
    all += list;
    const std::size_t body = all.size() - 4;
    for (int i = 0; i < 4; ++i) all[3 - i] = static_cast<char>(body >> 8 * i);
    return all;
  };
  node.bytes_received(kConnection, frame(1'000'000), now);
  exchange();
  EXPECT_TRUE(closed.empty()) << log;
  node.bytes_received(kConnection, frame(60'000'000), now);
  exchange();
  EXPECT_TRUE(closed.empty());
  EXPECT_EQ(lines("refused a message from peer@h: it has more than 8388608 elements"), 1u) << log;
}

}  // namespace
}  // namespace supervisorring
