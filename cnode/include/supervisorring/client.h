// Client: calls the servers of a cluster from any C++ program.
//
//     #include <supervisorring/client.h>
//     using namespace supervisorring;
//
//     int main() {
//       Client client({.members = {"a@10.0.0.4", "b@10.0.0.5"}});
//       return client.server("Elixir.Counters", "page-17").call<int>("add", 5).get();
//     }
//
// A client is no member: it hosts nothing, stores nothing, has no vote and listens on no port. It
// has one thread, which connects to the members as requests need them, so share one client among
// your threads. Every function may be called from any thread, and sends its request at once.
// Requests that are open together have no order among each other.
//
// Link with supervisorring::cnode. guides/cpp/client.md has more examples.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "supervisorring/response.h"

namespace supervisorring {

struct ClientOptions {
  // Members as name@host, or as dns:name@host for those at all addresses of that host. One that
  // runs the supervisor has to be up, and the client must be able to reach every member that does.
  std::vector<std::string> members;
  // The client's own name@host, which no other node may have. By default a free one is chosen.
  std::string name = {};
  // These are as in CNodeOptions (cnode.h).
  std::string cookie_file = {};
  std::string tls = {};
  std::uint16_t epmd_port = 0;
  std::uint16_t node_port = 0;
  std::chrono::seconds tick_time{60};
};

// The options of Supervisorring.call/4. All but `timeout` are only for servers on demand. A call to
// any other child fails with `not_on_demand` if it has `consistent` or an `idempotency_key`.
struct RequestOptions {
  std::chrono::milliseconds timeout{5000};
  // The store confirms the reply, even if the call changes nothing.
  bool consistent = false;
  // Calls with the same key count once within `keep_key`. Elixir's "a" is binary("a").
  std::optional<Term> idempotency_key = {};
  std::chrono::milliseconds keep_key = std::chrono::minutes(10);
  // A call or cast carries this map, as with durable::put_meta() in durable_terms.h.
  std::optional<Term> meta = {};
};

namespace detail {

class ClientNode;
enum class ClientVerb { call, cast, remove, list, states };
struct ClientTarget {
  std::shared_ptr<ClientNode> client;
  Term supervisor, id;
  RequestOptions options = {};

  std::shared_ptr<ResponseState> send(ClientVerb, const Term& message = {}) const;
};

}  // namespace detail

// A handle of one server, or of any other child. With the server's Actor as `Class`, the compiler
// checks the requests that name a handler. The server itself may be its twin in Elixir.
template <class Class = void>
class ServerRef {
 public:
  explicit ServerRef(detail::ClientTarget target) : target_(std::move(target)) {}

  // Returns a handle whose requests have these options. Those throw std::invalid_argument if an
  // option is out of range.
  //
  //     void add_once(const ServerRef<>& counter) {
  //       counter.with({.idempotency_key = binary("order-1")}).call("add", 1).get();
  //       counter.with({.consistent = true}).call("get").get();
  //     }
  [[nodiscard]] ServerRef with(RequestOptions options) const {
    ServerRef other = *this;
    other.target_.options = std::move(options);
    return other;
  }

  // Sends a call, and returns the Response (response.h) that gets its reply or its failure. A call
  // to a server on demand is retried until its timeout, and counts once. Any other child gets it at
  // most once. The compiler checks only the first of these forms.
  //
  //     void add_thrice(const ServerRef<Counter>& counter) {
  //       counter.call<&Counter::add>(5).get();
  //       counter.call<int>("add", 5).get();
  //       counter.call<int>(tuple(atom("add"), integer(5))).get();
  //     }
  template <auto Handler, class... Arguments>
  requires detail::Handles<Class, Handler, Arguments...>
  auto call(const Arguments&... arguments) const {
    return call<detail::ReplyOf<Handler>>(detail::typed_request<Class, Handler>(arguments...));
  }
  template <class R = Term, class... Arguments>
  Response<R> call(std::string_view name, const Arguments&... arguments) const {
    return call<R>(detail::request_of(name, arguments...));
  }
  template <class R = Term>
  Response<R> call(const Term& request) const {
    return Response<R>(target_.send(detail::ClientVerb::call, request));
  }

  // Sends a cast in one of the forms of call(). It is delivered at most once. The response says
  // that the server's member has queued it, so wait for that to keep the order.
  //
  //     void add_later(const ServerRef<Counter>& counter) { counter.cast<&Counter::add>(1).get(); }
  template <auto Handler, class... Arguments>
  requires detail::Handles<Class, Handler, Arguments...>
  auto cast(const Arguments&... arguments) const {
    return cast(detail::typed_request<Class, Handler>(arguments...));
  }
  template <class... Arguments>
  Response<void> cast(std::string_view name, const Arguments&... arguments) const {
    return cast(detail::request_of(name, arguments...));
  }
  Response<void> cast(const Term& request) const {
    return Response<void>(target_.send(detail::ClientVerb::cast, request));
  }

  // Terminates the server and deletes its state, as Supervisorring.remove_child/2 does.
  Response<void> remove() const { return Response<void>(target_.send(detail::ClientVerb::remove)); }

 private:
  detail::ClientTarget target_;
};

// A state as it was saved. No upgrade() has run, so read older versions as a Term.
template <class Id = Term, class State = Term>
struct Stored {
  Id id;
  State state;
  std::int64_t version;
};

// The input range of Client::stored(). It keeps one page in memory. begin() and ++ may wait for the
// next page, and they and * throw as Response::get() does.
template <class Id = Term, class State = Term>
class StoredStates {
 public:
  class Iterator {
   public:
    using value_type = Stored<Id, State>;
    using difference_type = std::ptrdiff_t;

    explicit Iterator(detail::ClientTarget target) : target_(std::move(target)) { fill(); }
    value_type operator*() const {
      const Term& entry = page_[index_];
      return {detail::result_of<Id>({true, entry[0]}), detail::result_of<State>({true, entry[1]}),
              detail::result_of<std::int64_t>({true, entry[2]})};
    }
    Iterator& operator++() {
      ++index_;
      fill();
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return index_ == page_.size(); }

   private:
    void fill() {
      while (index_ == page_.size() && !cursor_.is_atom("done")) {
        const Term answer = Response<Term>(target_.send(detail::ClientVerb::states, cursor_)).get();
        page_ = answer[0];
        cursor_ = answer[1];
        index_ = 0;
      }
    }

    detail::ClientTarget target_;
    Term page_, cursor_ = atom("start");
    std::size_t index_ = 0;
  };

  explicit StoredStates(detail::ClientTarget target) : target_(std::move(target)) {}
  Iterator begin() const { return Iterator(target_); }
  std::default_sentinel_t end() const { return {}; }

 private:
  detail::ClientTarget target_;
};

class Client {
 public:
  // Throws std::invalid_argument for a bad option or a missing cookie. It waits for no member.
  explicit Client(const ClientOptions& options);
  // Fails open and later requests with `closed`. It must not run on the client's own thread.
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Returns a handle of the server `id`, and sends nothing. `supervisor` is its name in Erlang,
  // such as "Elixir.Counters".
  template <class Class = void, class Id>
  ServerRef<Class> server(std::string_view supervisor, const Id& id) const {
    return ServerRef<Class>({node_, atom(supervisor), as_term(id)});
  }

  // Lists the ids that have a saved state, in Erlang's order of terms.
  //
  //     void remove_all(const Client& client) {
  //       for (const Term& id : client.stored_ids("Elixir.Counters").get())
  //         client.server("Elixir.Counters", id).remove().get();
  //     }
  template <class Id = Term>
  Response<std::vector<Id>> stored_ids(
      std::string_view supervisor,
      std::chrono::milliseconds timeout = std::chrono::minutes(1)) const {
    const detail::ClientTarget target{node_, atom(supervisor), {}, {.timeout = timeout}};
    return Response<std::vector<Id>>(target.send(detail::ClientVerb::list));
  }

  // Reads all saved states in no particular order, and activates no server. The timeout is for
  // each page.
  //
  //     std::vector<Term> outdated_ids(const Client& client) {
  //       std::vector<Term> ids;
  //       for (const auto& [id, state, version] : client.stored("Elixir.Counters"))
  //         if (version < 2) ids.push_back(id);
  //       return ids;
  //     }
  template <class Id = Term, class State = Term>
  StoredStates<Id, State> stored(std::string_view supervisor, std::chrono::milliseconds timeout =
                                                                  std::chrono::minutes(1)) const {
    return StoredStates<Id, State>({node_, atom(supervisor), {}, {.timeout = timeout}});
  }

 private:
  std::shared_ptr<detail::ClientNode> node_;
};

}  // namespace supervisorring
