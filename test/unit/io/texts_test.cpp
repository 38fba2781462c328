// What a user writes on the command line: node names, addresses, atoms.
#include "program/net/listen_address.h"
#include "program/net/node_name.h"

namespace supervisorring {
namespace {

TEST(NodeNameText, ANameNeedsBothParts) {
  EXPECT_EQ(parse_node_name("cpp1@127.0.0.1")->whole(), "cpp1@127.0.0.1");
  EXPECT_EQ(parse_node_name("a-b_C9@host.example")->host, "host.example");
  for (const char* bad : {"", "cpp1", "@host", "cpp1@", "a b@host", "a@b@c", "a@ho st", "a.b@host",
                          "\xc3\xa9@host"}) {
    const auto name = parse_node_name(bad);
    ASSERT_FALSE(name) << bad;
    EXPECT_NE(name.error().find("expected name@host"), std::string::npos);
    EXPECT_EQ(name.error().find('\n'), std::string::npos);
  }
  EXPECT_FALSE(parse_node_name(std::string(250, 'a') + "@host12"));
}

TEST(ListenAddressText, TakesAddressesOfBothKindsWithAndWithoutAPort) {
  const auto check = [](const char* text, const char* address, int port) {
    const auto parsed = parse_listen_address(text);
    ASSERT_TRUE(parsed) << text << ": " << parsed.error();
    EXPECT_EQ(parsed->address, address);
    EXPECT_EQ(parsed->port, port);
  };
  check("127.0.0.1", "127.0.0.1", 0);
  check("127.0.0.1:9100", "127.0.0.1", 9100);
  check("0.0.0.0:0", "0.0.0.0", 0);
  check("::1", "::1", 0);
  check("[::1]:9100", "::1", 9100);
  check("[::1]", "::1", 0);
  for (const char* bad :
       {"", "host:1", "127.0.0.1:", "127.0.0.1:x", "127.0.0.1:65536", "[::1", "[::1]9", ":9100"})
    EXPECT_FALSE(parse_listen_address(bad)) << bad;
}

TEST(ListenAddressText, ALoopbackNameListensOnLoopbackOnly) {
  EXPECT_EQ(default_listen_address({"a", "127.0.0.1"}).address, "127.0.0.1");
  EXPECT_EQ(default_listen_address({"a", "localhost"}).address, "127.0.0.1");
  // `x@10.1.2.3` listened on every interface, although the documentation says on the name's
  // address.
  EXPECT_EQ(default_listen_address({"a", "10.1.2.3"}).address, "10.1.2.3");
  EXPECT_EQ(default_listen_address({"a", "db1.example"}).address, "0.0.0.0");
}

}  // namespace
}  // namespace supervisorring
