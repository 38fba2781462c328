#include "program/net/http_server.h"

#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <list>
#include <optional>
#include <thread>

#include "api/http/page.h"
#include "program/net/private_socket.h"

namespace supervisorring {
namespace {

namespace beast = boost::beast;
namespace http = beast::http;
using asio::awaitable;
using asio::use_awaitable;

constexpr std::uint32_t kMaxHeader = 8 * 1024;
constexpr std::uint64_t kMaxBody = 1024;         // nobody has to send one
constexpr std::size_t kMaxConnections = 64;      // one more ends the one that was idle for longest
constexpr std::chrono::seconds kIdle{15};        // for a request, and between two
constexpr std::chrono::seconds kNodeAnswers{3};  // a probe waits for a second or some
constexpr std::chrono::milliseconds kStateIsNew{500};

// A web page can have its own name resolve to this machine, and would then be allowed to read.
bool is_loopback_name(beast::string_view header) {
  std::string host(header.data(), header.size());
  if (const std::size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']'))
    host.resize(colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);

  beast::error_code is_name;
  const auto address = asio::ip::make_address(host, is_name);
  if (!is_name) return address.is_loopback();
  return host.empty() || beast::iequals(host, "localhost") || host.ends_with(".localhost");
}

}  // namespace

struct HttpServer::Impl : std::enable_shared_from_this<Impl> {
  explicit Impl(AskNode how) : ask(std::move(how)), acceptor(io) {}

  // Known for as long as it may be ended for another one.
  struct Session {
    Session(std::list<Session*>& all, tcp::socket socket) : open(all), stream(std::move(socket)) {
      place = open.insert(open.end(), this);
    }
    ~Session() {
      if (!ended) open.erase(place);
    }
    void is_active() { open.splice(open.end(), open, place); }
    void end() {
      ended = true;
      open.erase(place);
      stream.cancel();
    }
    std::list<Session*>& open;
    beast::tcp_stream stream;
    std::list<Session*>::iterator place;
    bool ended = false;
  };

  awaitable<void> accept();
  awaitable<void> serve(tcp::socket socket);
  awaitable<HttpAnswer> answer(std::string target);
  awaitable<std::optional<Term>> call(const NodeCall& function);

  const AskNode ask;
  bool is_on_loopback = false;
  HttpAnswer state;  // the last answer to /state
  std::chrono::steady_clock::time_point state_until{};
  std::list<Session*> sessions;  // the one first that was idle for longest
  asio::io_context io{1};
  tcp::acceptor acceptor;
  std::thread thread;
};

awaitable<void> HttpServer::Impl::accept() {
  for (;;) {
    beast::error_code failed;
    co_await acceptor.async_wait(tcp::acceptor::wait_read,
                                 asio::redirect_error(use_awaitable, failed));
    if (failed == asio::error::operation_aborted) co_return;
    tcp::socket socket(io);
    if (!failed) failed = accept_privately(acceptor, socket);
    if (failed == asio::error::would_block) continue;
    if (failed) {  // no descriptor is free, for one
      asio::steady_timer pause(io, std::chrono::milliseconds(100));
      co_await pause.async_wait(asio::redirect_error(use_awaitable, failed));
    } else {
      if (sessions.size() >= kMaxConnections) sessions.front()->end();
      asio::co_spawn(io, serve(std::move(socket)), asio::detached);
    }
  }
}

awaitable<void> HttpServer::Impl::serve(tcp::socket socket) {
  Session session(sessions, std::move(socket));
  beast::tcp_stream& stream = session.stream;
  beast::flat_buffer buffer;
  beast::error_code failed;
  for (bool keep = true; keep && !session.ended;) {
    http::request_parser<http::string_body> parser;
    parser.header_limit(kMaxHeader);
    parser.body_limit(kMaxBody);
    stream.expires_after(kIdle);
    co_await http::async_read(stream, buffer, parser, asio::redirect_error(use_awaitable, failed));
    const bool too_large = failed == http::error::header_limit || failed == http::error::body_limit;
    if (failed && !too_large) break;
    if (session.ended) break;
    session.is_active();
    const auto& request = parser.get();
    HttpAnswer answer{431, "text/plain", "expected a short request\n"};
    if (!too_large && request.method() != http::verb::get && request.method() != http::verb::head) {
      answer = {405, "text/plain", "expected GET\n"};
    } else if (!too_large && is_on_loopback && !is_loopback_name(request[http::field::host])) {
      answer = {403, "text/plain", "expected localhost or a loopback address as the Host\n"};
    } else if (!too_large) {
      answer = co_await this->answer({request.target().data(), request.target().size()});
    }
    keep = !too_large && request.keep_alive();
    http::response<http::string_body> response(static_cast<http::status>(answer.status), 11);
    response.set(http::field::content_type, answer.type);
    response.set(http::field::cache_control, "no-store");
    response.set("Content-Security-Policy", page_policy());
    response.set("X-Content-Type-Options", "nosniff");
    response.keep_alive(keep);
    response.content_length(answer.text.size());
    if (request.method() != http::verb::head) response.body() = std::move(answer.text);
    stream.expires_after(kIdle);
    co_await http::async_write(stream, response, asio::redirect_error(use_awaitable, failed));
    if (failed) break;
  }
  stream.socket().shutdown(tcp::socket::shutdown_send, failed);
}

awaitable<HttpAnswer> HttpServer::Impl::answer(std::string target) {
  const bool of_state = target == "/state";
  if (of_state && std::chrono::steady_clock::now() < state_until) co_return state;
  Question question = read_get(target);
  std::vector<Term> answers;
  for (;; answers.clear()) {
    for (const NodeCall& function : question.calls) {
      const auto said = co_await call(function);
      if (!said) co_return HttpAnswer{503, "text/plain", "the node does not answer\n"};
      answers.push_back(*said);
    }
    if (!question.next) break;
    question = question.next(answers);
  }
  HttpAnswer made = question.answer(answers);
  if (of_state) state = made, state_until = std::chrono::steady_clock::now() + kStateIsNew;
  co_return made;
}

// The node's thread answers; this one waits on a timer, which the answer ends early.
awaitable<std::optional<Term>> HttpServer::Impl::call(const NodeCall& function) {
  struct Wait {
    explicit Wait(asio::io_context& io) : timer(io, kNodeAnswers) {}
    asio::steady_timer timer;
    std::optional<Term> answer;
  };
  const auto wait = std::make_shared<Wait>(io);
  ask(function, [wait, self = shared_from_this()](Term answer) {
    asio::post(self->io, [wait, answer = std::move(answer)] {
      wait->answer = answer;
      wait->timer.cancel();
    });
  });
  beast::error_code ended;
  if (!wait->answer) co_await wait->timer.async_wait(asio::redirect_error(use_awaitable, ended));
  co_return wait->answer;
}

Result<std::unique_ptr<HttpServer>> HttpServer::start(const std::string& address,
                                                      std::uint16_t port, AskNode ask) {
  const auto impl = std::make_shared<Impl>(std::move(ask));
  const auto fail = [&](const beast::error_code& why) {
    return Error{"cannot listen for HTTP on " + address + ":" + std::to_string(port) + ": " +
                 why.message()};
  };
  beast::error_code failed;
  const auto literal = asio::ip::make_address(address, failed);
  if (failed) return fail(failed);
  impl->is_on_loopback = literal.is_loopback();
  failed = listen_privately(impl->acceptor, {literal, port});
  if (failed) return fail(failed);
  asio::co_spawn(impl->io, impl->accept(), asio::detached);
  impl->thread = std::thread([impl = impl.get()] { impl->io.run(); });
  return std::unique_ptr<HttpServer>(new HttpServer(impl));
}

HttpServer::HttpServer(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpServer::~HttpServer() {
  impl_->io.stop();
  impl_->thread.join();
}
std::uint16_t HttpServer::port() const { return impl_->acceptor.local_endpoint().port(); }

}  // namespace supervisorring
