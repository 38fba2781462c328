#include "cluster/member/peer_messages.h"

#include <gtest/gtest.h>

#include <array>

#include "term_test_kit.h"

namespace supervisorring {
namespace {

using test::T;

const Term kFrom = Term::pid(atom("a@h"), 5, 0, 1);
const std::uint32_t kWords[] = {1, 2, 3};
const Term kKey = Term::reference(atom("a@h"), 1, kWords);
Term message(std::string_view body) { return tuple(atom("supervisorring_peer"), kFrom, T(body)); }

TEST(PeerMessages, WhatIsEncodedIsDecodedAgain) {
  const PeerBody bodies[] = {PeerHello{true, 1, atom("cnode"), {atom("Elixir.S")}, 26},
                             PeerLeaving{kKey},
                             PeerAsk{atom("Elixir.S"), {atom("a"), integer(1)}},
                             PeerAnswer{atom("Elixir.S"), {atom("a")}, {}},
                             PeerHello{false, 1, atom("cnode"), {}, 25},
                             PeerOther{T("{news, [], []}")}};
  for (const PeerBody& body : bodies) {
    const Term term = encode_peer_message({kFrom, body});
    const auto decoded = decode_peer_message(term);
    ASSERT_TRUE(decoded) << decoded.error();
    EXPECT_EQ(encode_peer_message(*decoded), term);
  }
}

TEST(PeerMessages, WhatDoesNotFollowTheGrammarIsRefusedWithWhatCame) {
  const char* bodies[] = {"x",
                          "{hello, 0, #{}}",
                          "{hello, 1, #{}}",
                          "{hello, 1, []}",
                          "{hello, 1, #{kind => cnode, format => 25, supervisors => [1]}}",
                          "{hello, 1, #{kind => cnode, format => 24}}",
                          "{ask, \"S\", []}",
                          "{ask, s, [a|b]}",
                          "{answer, s, [], x}",
                          "{leaving, now}"};
  for (const char* body : bodies) {
    const auto decoded = decode_peer_message(message(body));
    ASSERT_FALSE(decoded) << body;
    EXPECT_NE(decoded.error().find("expected"), std::string::npos);
  }
  EXPECT_FALSE(decode_peer_message(T("{supervisorring_peer, me, {leaving}}")));
}

TEST(PeerMessages, UnknownCapabilitiesAreIgnored) {
  EXPECT_TRUE(
      decode_peer_message(message("{hello, 9, #{kind => cnode, format => 26, supervisors => [], "
                                  "later => [x], more => 1}}")));
}

TEST(PeerMessages, AnAskForTooManyIdsIsRefused) {
  std::vector<Term> ids(kMaxIdsInAMessage + 1, atom("x"));
  EXPECT_FALSE(decode_peer_message(
      tuple(atom("supervisorring_peer"), kFrom, tuple(atom("ask"), atom("s"), Term::list(ids)))));
}

}  // namespace
}  // namespace supervisorring
