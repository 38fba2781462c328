// Whatever a browser, a probe or a stranger could send to the HTTP server, over a socket.
//
// An input is a stream of bytes. Beyond not crashing: the connection ends, with whole answers.
#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <vector>

#include "driver.h"
#include "program/net/http_server.h"
#include "sim_cluster.h"

using namespace supervisorring;
using fuzz::hold;

// Behind it is a simulated member, which the server's thread asks. It is never destroyed: its
// thread would end after OpenSSL, and leak what that keeps for it.
static const HttpServer& shared_server() {
  static const auto& started =
      *new auto(HttpServer::start("127.0.0.1", 0, [](const NodeCall& call, auto then) {
        static sim::SimCluster cluster;
        const std::string node = "a@h1";
        if (!cluster.runs(node)) cluster.start(node), cluster.advance(std::chrono::seconds(1));
        cluster.order(node, call.function, call.arguments,
                      [then](ProcessContext&, const Term& answer) { then(answer); });
        cluster.advance(std::chrono::milliseconds(1));
      }));
  hold(started.ok(), "the server listens");
  return **started;
}

static std::string ask(BytesView request) {
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(shared_server().port());
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  hold(::connect(socket, reinterpret_cast<sockaddr*>(&to), sizeof to) == 0, "it accepts");
  (void)::send(socket, request.data(), request.size(), MSG_NOSIGNAL);
  ::shutdown(socket, SHUT_WR);
  std::string all(1 << 16, '\0');
  std::size_t size = 0;
  for (ssize_t got = 1; got > 0; size += got > 0 ? got : 0) {
    if (size == all.size()) all.resize(2 * size);
    got = ::recv(socket, all.data() + size, all.size() - size, 0);
  }
  ::close(socket);
  all.resize(size);
  return all;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string answer = ask({reinterpret_cast<const char*>(data), size});
  hold(answer.empty() || answer.starts_with("HTTP/1.1 "), "an answer is one");
  return 0;
}

std::vector<std::string> fuzz_seeds() {
  std::vector<std::string> seeds;
  for (const char* target :
       {"/", "/health/ready", "/health/live", "/metrics", "/state", "/status",
        "/child?sup=counters&id=c1", "/children?text=c1", "/plan?without=b@h2"})
    seeds.push_back("GET " + std::string(target) + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
  seeds.push_back(seeds[1] + seeds[2] + "HEAD / HTTP/1.0\r\n\r\n");
  seeds.push_back("POST / HTTP/1.1\r\nContent-Length: 2\r\nConnection: close\r\n\r\nab");
  seeds.push_back("GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n");
  return seeds;
}

SUPERVISORRING_FUZZ_MAIN
