// Which nodes may connect, which may ask for what operators do, and who is refused for a while.
#include "node_pair.h"
#include "node_peer.h"
#include "otp/node/login_limit.h"

namespace supervisorring {
namespace {

NodeList list_of(const std::vector<std::string>& entries) {
  return NodeList::parse(entries).value();
}

TEST(NodeList, HasNamesHostsAndWhatStandsBeforeTheAt) {
  const NodeList list = list_of({"dev1@h1", "h2", "ops@"});
  EXPECT_TRUE(list.has("dev1@h1", "10.0.0.9"));
  EXPECT_TRUE(list.has("any@h2", "10.0.0.9"));
  EXPECT_TRUE(list.has("ops@h3", "10.0.0.9"));
  EXPECT_FALSE(list.has("dev2@h1", "10.0.0.9"));
  EXPECT_FALSE(list.has("h2@h1", "10.0.0.9"));
  EXPECT_FALSE(list.has("dev1@h1.example", "10.0.0.9"));
}

// A name is what a node says; where it connects from is not.
TEST(NodeList, AnAddressIsWhereANodeConnectsFrom) {
  const NodeList list = list_of({"10.0.0.5", "10.1.16.0/20", "fd00::/9"});
  EXPECT_TRUE(list.has("a@h", "10.0.0.5"));
  EXPECT_FALSE(list.has("a@10.0.0.5", "10.0.0.6"));
  EXPECT_TRUE(list.has("a@h", "10.1.31.255"));
  EXPECT_FALSE(list.has("a@h", "10.1.32.0"));
  EXPECT_TRUE(list.has("a@h", "fd7f::1%eth0"));
  EXPECT_FALSE(list.has("a@h", "fd80::1"));
  EXPECT_TRUE(list.has("a@h", "::ffff:10.0.0.5")) << "as a socket for both says it";
  EXPECT_TRUE(list_of({"0.0.0.0/0"}).has("a@h", "192.0.2.1"));
}

TEST(NodeList, HasWhoeverIsOnThisHost) {
  EXPECT_TRUE(list_of({"dev1@h1"}).has("ringnode_1@127.0.0.1", kThisHost));
}

TEST(NodeList, RefusesWhatIsNoEntry) {
  for (const char* wrong : {"", "@", "a b", "a@b@c", "10.0.0.0/33", "10.0.0.0/x", "10.0.0.0/",
                            "10.0.0.0/8,", "::/129", "host/8"}) {
    const auto list = NodeList::parse({"dev1@h1", wrong});
    ASSERT_FALSE(list.ok()) << wrong;
    EXPECT_EQ(list.error(), "'" + std::string(wrong) +
                                "': expected NAME@HOST, HOST, NAME@, or an address or network as "
                                "10.1.0.0/16");
  }
}

class WhoMay : public NodePair {
 protected:
  static constexpr const char* kC = "c@h3";

  // The third node, with a function for operators.
  Node& add_c(const std::vector<std::string>& allow, const std::vector<std::string>& operators) {
    NodeConfig config;
    config.name = kC;
    config.cookie = "secret";
    config.epmd_host = "h3";
    config.allow = list_of(allow);
    config.operators = list_of(operators);
    Node& node = net.add_node(config);
    node.define_function(
        "m", "stop", 0,
        [this](ProcessContext&, std::vector<Term>, RpcDone done) {
          ++stops;
          done(atom("ok"));
        },
        Callers::operators);
    net.start(kC);
    net.drive();
    return node;
  }
  std::string ping(const char* from, const char* to) {
    return call(from, at("net_kernel", to), tuple(atom("is_auth"), atom(from)));
  }
  int stops = 0;
};

TEST_F(WhoMay, OnlyAllowedNodesConnectAndTheOthersAreToldSo) {
  add_c({"a@"}, {});
  EXPECT_EQ(ping(kA, kC), "ok: yes");
  EXPECT_EQ(ping(kB, kC), "no: noconnection");
  EXPECT_TRUE(net.logged(kC, "handshake with b@h2: refused: it is none of --allow"));
  EXPECT_TRUE(net.logged(kB, "it answered not_allowed"));
}

// Members tell each other who else there is: a node that may not connect would have been called.
TEST_F(WhoMay, ANodeThatMayNotConnectIsNotCalledEither) {
  const Node& c = add_c({"a@"}, {});
  EXPECT_EQ(ping(kC, kB), "no: noconnection");
  EXPECT_TRUE(net.logged(kC, "no connection to b@h2: it is none of --allow"));
  EXPECT_EQ(ping(kC, kA), "ok: yes");
  EXPECT_EQ(c.connected_nodes(), std::vector<Term>{atom(kA)});
}

TEST_F(WhoMay, OnlyOperatorsDoWhatIsForThem) {
  add_c({}, {"a@h1"});
  EXPECT_EQ(erpc(kA, kC, "m", "stop", {}), "ok: ok");
  EXPECT_EQ(erpc(kC, kC, "m", "stop", {}), "ok: ok") << "the node itself may";
  const std::string refused = "refused m:stop/0: b@h2 from b@h2 is none of the --operators of c@h3";
  EXPECT_EQ(erpc(kB, kC, "m", "stop", {}), "ok: {error,<<\"" + refused + "\">>}");
  EXPECT_TRUE(net.logged(kC, refused));
  EXPECT_EQ(erpc(kB, kC, "erlang", "node", {}), "ok: c@h3");
  EXPECT_EQ(stops, 2);
}

// rex is told who wants the answer. That can be another node than the one that asks.
TEST_F(WhoMay, WhoAsksRexIsTheNodeThatSendsIt) {
  add_c({}, {"a@h1"});
  Notes& a = spawn(kA, "a");
  const Term stop = tuple(atom("call"), atom("m"), atom("stop"), Term(), atom("user"));
  send(kB, at("rex", kC), tuple(a.pid, stop));
  send(
      kB, at("rex", kC),
      tuple(atom("$gen_cast"), tuple(atom("cast"), atom("m"), atom("stop"), Term(), atom("user"))));
  EXPECT_EQ(stops, 0);
  send(kA, at("rex", kC), tuple(a.pid, stop));
  EXPECT_EQ(stops, 1);
  EXPECT_EQ(a.mail.back(), "{rex,ok}");
}

// ---- who tries cookies ----------------------------------------------------------------------

class WhoTriesCookies : public NodePeer {
 protected:
  // Whether the node lets it in.
  bool login(const std::string& address, const std::string& cookie) {
    Connection one(caller("x@h", cookie), now.now);
    const ConnectionId id = next_id += 2;
    bool closed = false;
    node.connection_accepted(id, address + ":1", now);
    while (!closed && !one.closed() && one.has_output()) {
      node.bytes_received(id, one.take_output(now.now), now);
      for (const Effect& effect : node.take_effects()) {
        if (const auto* line = std::get_if<LogLine>(&effect)) log += line->text + "\n";
        if (const auto* sent = std::get_if<SendBytes>(&effect))
          one.receive(sent->bytes, now.now, *this);
        closed = closed || std::holds_alternative<CloseConnection>(effect);
      }
    }
    if (one.up()) node.connection_closed(id, "closed by the peer", now);
    return one.up();
  }
  ConnectionId next_id = 100;
};

TEST_F(WhoTriesCookies, IsRefusedUntilTheWindowIsOver) {
  for (std::size_t i = 1; i < LoginLimit::kFailures; ++i) login("10.0.0.9", "guess");
  EXPECT_TRUE(login("10.0.0.9", "secret"))
      << "honest nodes behind the address are not hindered yet";
  login("10.0.0.9", "guess");
  EXPECT_FALSE(login("10.0.0.9", "secret"));
  EXPECT_TRUE(login("10.0.0.7", "secret"));
  EXPECT_NE(log.find("10.0.0.9 came with a wrong cookie 100 times in 10 s"), std::string::npos);
  now.now += LoginLimit::kWindow;
  EXPECT_TRUE(login("10.0.0.9", "secret"));
}

TEST_F(WhoTriesCookies, DoesNotHinderTheCommandsOnThisHost) {
  for (std::size_t i = 0; i < 2 * LoginLimit::kFailures; ++i)
    login(std::string(kThisHost), "guess");
  EXPECT_TRUE(login(std::string(kThisHost), "secret"));
}

}  // namespace
}  // namespace supervisorring
