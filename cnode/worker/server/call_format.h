// ServerCall: the request of a call to a server on demand. docs/internals/protocol.md has its term.
#pragma once

#include <optional>

#include "worker/server/server_protocol.h"

namespace supervisorring {

struct ServerCall {
  // It lets the server recognize a repeat.
  struct Id {
    Term key;
    WallMs expires{}, keep_until{};
    bool must_save = false;
    // In place of that, a caller may list the keys whose replies it has got, which saves it a
    // message.
    std::optional<Term> acknowledged = {};

    // The time at which the caller gives up, by its own clock.
    WallMs deadline() const { return expires + -server::kClockSkew; }
  };

  Term request;
  std::optional<Id> id = {};  // A plain gen_server:call has none.
  // An envelope around the call lists the servers that wait for it, the outermost first.
  std::optional<Term> blocked = {};
  // See request_meta.h. Without an envelope it hides `must_save`, which the dispatcher never sets.
  Term meta = {};

  // Any other term is the request of a plain call.
  static ServerCall from(const Term&);
  Term term() const;

  bool is_plain() const { return !id && !blocked; }
  bool is_from_dispatcher() const;
};

}  // namespace supervisorring
