// HttpServer: answers GET requests, on a thread of its own.
//
// What a request needs is asked of the node (api/http/site.h). A node that does not answer in time
// is told about as such: a probe then fails, and gossip is never late because somebody asks. /state
// is kept for a moment, so many open pages cost the node no more than one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "api/http/site.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

class HttpServer {
 public:
  using Then = std::function<void(Term answer)>;  // from any thread, once
  // Runs on the server's thread.
  using AskNode = std::function<void(const NodeCall&, Then)>;

  // Listens on a literal address. Error: the port is taken, for one.
  static Result<std::unique_ptr<HttpServer>> start(const std::string& address, std::uint16_t port,
                                                   AskNode ask);
  ~HttpServer();  // no answer is sent any more

  std::uint16_t port() const;

 private:
  struct Impl;
  explicit HttpServer(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace supervisorring
