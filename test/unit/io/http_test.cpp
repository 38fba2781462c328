// The HTTP server as clients meet it, on real sockets.
#include "program/net/http_server.h"

#include <future>

#include "raw_socket.h"

namespace supervisorring {
namespace {

using testing::RawSocket;

Term calm() { return parse_term("#{settled => true, supervisors => []}").value(); }

std::string ask(std::uint16_t port, const std::string& request) {
  RawSocket socket(port);
  socket.send(request);
  return socket.read_all();
}

constexpr const char* kEnd = " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

TEST(HttpServer, AnswersEachRequestAndRefusesTheOthers) {
  const auto server = HttpServer::start(
      "127.0.0.1", 0, [](const NodeCall&, const HttpServer::Then& then) { then(calm()); });
  ASSERT_TRUE(server) << server.error();
  const std::uint16_t port = (*server)->port();
  const auto ready = ask(port, std::string("GET /health/ready") + kEnd);
  EXPECT_TRUE(ready.starts_with("HTTP/1.1 200 OK\r\n")) << ready;
  EXPECT_TRUE(ready.ends_with("\r\n\r\nready\n")) << ready;
  const auto head = ask(port, std::string("HEAD /health/ready") + kEnd);
  EXPECT_TRUE(head.ends_with("\r\n\r\n")) << head;
  EXPECT_TRUE(ask(port, std::string("POST /status") + kEnd).starts_with("HTTP/1.1 405 "));
  EXPECT_TRUE(ask(port, "GET /" + std::string(100'000, 'a') + kEnd).starts_with("HTTP/1.1 431 "));
  const std::string endless = "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n";
  EXPECT_TRUE(ask(port, endless + "800\r\n" + std::string(2048, 'a')).starts_with("HTTP/1.1 431 "));
  EXPECT_EQ(ask(port, "nonsense\r\n\r\n"), "");
  const auto again = HttpServer::start(
      "127.0.0.1", port, [](const NodeCall&, const HttpServer::Then& then) { then(calm()); });
  ASSERT_FALSE(again);
  EXPECT_NE(again.error().find("127.0.0.1:" + std::to_string(port) + ": Address already in use"),
            std::string::npos);
}

// A web page could read the dashboard by letting its name resolve to 127.0.0.1.
TEST(HttpServer, AnswersOnLoopbackOnlyToLoopbackNames) {
  const auto server = HttpServer::start(
      "127.0.0.1", 0, [](const NodeCall&, const HttpServer::Then& then) { then(calm()); });
  ASSERT_TRUE(server) << server.error();
  const auto status = [&](const std::string& host) {
    return ask((*server)->port(),
               "GET /health/ready HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n")
        .substr(9, 3);
  };
  for (const char* host :
       {"localhost", "LocalHost:80", "a.localhost", "127.0.0.2:1", "[::1]", "[::1]:8"})
    EXPECT_EQ(status(host), "200") << host;
  for (const char* host : {"example.test", "localhost.example.test:80", "127.0.0.1.example.test"})
    EXPECT_EQ(status(host), "403") << host;
}

// A probe of a node that hangs has to fail, and must not hang itself.
TEST(HttpServer, ANodeThatDoesNotAnswerIsNotLive) {
  std::promise<HttpServer::Then> asked;
  const auto server = HttpServer::start(
      "127.0.0.1", 0,
      [&](const NodeCall&, const HttpServer::Then& then) { asked.set_value(then); });
  ASSERT_TRUE(server) << server.error();
  const auto answer = ask((*server)->port(), std::string("GET /health/live") + kEnd);
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 503 ")) << answer;
  asked.get_future().get()(calm());  // too late
}

TEST(HttpServer, AThousandIdleReadersKeepNobodyOut) {
  const auto server = HttpServer::start(
      "127.0.0.1", 0, [](const NodeCall&, const HttpServer::Then& then) { then(calm()); });
  ASSERT_TRUE(server) << server.error();
  std::vector<std::unique_ptr<RawSocket>> idle;
  for (int i = 0; i < 1000; ++i) idle.push_back(std::make_unique<RawSocket>((*server)->port()));
  EXPECT_TRUE(
      ask((*server)->port(), std::string("GET /health/live") + kEnd).starts_with("HTTP/1.1 200 "));
}

}  // namespace
}  // namespace supervisorring
