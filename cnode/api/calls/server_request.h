// ServerRequest: the caller's side of one call to a server on demand, through all its repeats. It
// makes the envelopes of docs/internals/protocol.md and reads the replies. Its user finds the
// server. erl/server/supervisorring_server_call.erl is the same on a BEAM.
//
// A server refuses a request that expires no later than its horizon
// (worker/server/request_table.h). A refusal, and the reply to a call with an idempotency key, has
// {clock, Now, Horizon}, by which a client corrects its own time. The caller sends a refused
// request again with a later expiry, unless an earlier attempt may have been pruned.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "otp/node/process.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

struct CallSettings {
  std::chrono::milliseconds timeout{5000};
  bool consistent = false;
  std::optional<Term> idempotency_key = {};
  std::chrono::milliseconds keep_key = std::chrono::minutes(10);
  Term inner = {};  // {Key, KeepUntil, Blocked} for a call inside the handler of a server
  bool had_blank_key = false;
  Term meta = {};  // See request_meta.h.

  // Reads the last argument of supervisorring:call/4.
  static std::optional<CallSettings> read(const Term& timeout_or_options);
  // Returns a line for the first blank key in this process. It is thread-safe.
  std::optional<std::string> take_warning() const;
  bool needs_server() const { return consistent || idempotency_key; }
};

class ServerRequest {
 public:
  struct Verdict {
    // `retry` looks for the server again.
    enum class Kind : std::uint8_t { reply, failure, retry };
    Kind kind;
    Term value = {};
  };

  ServerRequest(ProcessContext&, Term request, const CallSettings&);

  // Returns why the request must not be sent: its key is too large, or that server waits for this
  // very call.
  std::optional<Term> refusal(const Term& supervisor, const Term& id) const;
  Term next_message();
  // The last message has reached no process, so the next one is no repeat of it.
  void undelivered() { --sent_; }
  Verdict read(ProcessContext&, const CallResult&);

 private:
  bool restamp(ProcessContext&, const Term& clock);

  Term request_, meta_, key_, blocked_;
  WallMs expires_, keep_{};
  Instant deadline_, began_;
  bool must_save_;
  int sent_ = 0;
  int suspicions_ = 0;  // deaths of its worker process, without a culprit
};

}  // namespace supervisorring
