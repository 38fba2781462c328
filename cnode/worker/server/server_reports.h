// What the handler of a C++ server (server_layer.h) tells its front (server_front.h).
//
// server_ledger.h describes results.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>

#include "cluster/member/side_rows.h"
#include "worker/rows/row_read.h"
#include "worker/server/request_table.h"

namespace supervisorring {
namespace server_report {

// The handler's part of a record, for a handoff.
struct Contents {
  Term version, state;
  std::vector<store::SideRow> message_rows;
};

// ---- for the ledger ----

// The handler has read the stored record. The ledger moves the requests out of this event.
struct Loaded {
  std::shared_ptr<RequestTable> requests;
  bool has_message_rows;
  std::size_t side_row_bytes;
};
enum class Activation : std::uint8_t { unchanged, changed, deleted };
struct Activated {
  Activation how;
  Snapshot snapshot;
};
// A callback has returned.
struct Step {
  Term from;                         // It is [] unless the callback was for a call.
  std::optional<Snapshot> snapshot;  // It is set if the state has changed.
  WallMs inner_calls_kept_until;
};
struct Answered {
  Term from, result;
};
// The same for a request of the dispatcher that ran no handler, and so is no use of the server.
struct DispatcherAnswered {
  Term from, result;
};
struct FailIfOpen {
  Term from, reason;
};
struct FailDeferred {
  Term reason;
};
// The message table has changed, and needs a write.
struct RowsEdited {
  store::SideRowEdits edits;
  bool has_rows;
  server::Fullness fullness = {};
};
// Delivered messages have left the table, which can wait for the next write.
struct RowsErased {
  store::SideRowEdits edits;
  bool has_rows;
  server::Fullness fullness = {};
};
// The last step has changed the application's rows, which now have so many bytes.
struct OwnRowsChanged {
  std::shared_ptr<const RowChanges> changes;
  std::size_t total_bytes;
};
// The next record is to have this list (worker/child/later_fields.h).
struct DefaultsChanged {
  Term structs;
};
// A handler has crashed after calling other servers, so there is no Step that says so.
struct InnerCallsMade {
  Term from;
  WallMs kept_until;
};
// See inner_replies.h.
struct InnerReply {
  Term receipt;
};
// So many functions of after_save() wait for the steps so far.
struct EffectsAdded {
  std::uint64_t count;
};

// ---- only for the front ----

struct CastBegun {};
struct CastDone {};
// A handler awaits something.
struct HandlerSuspended {};
struct SlowRequest {
  Duration took;
};
struct Crashed {
  Term reason;
};
// The running job is about to fail for a field of a later release (worker/child/later_fields.h).
struct Outdated {
  Term repeatable;  // the From of its call, or [] unless that can be repeated elsewhere
};
// The server is to end once everything is saved.
struct StopAsked {
  Term reason;
};
// A crash ends the child at once, so this is the last chance to report its load.
struct Ending {};

using Any = std::variant<Loaded, Activated, Step, Answered, DispatcherAnswered, FailIfOpen,
                         FailDeferred, RowsEdited, RowsErased, OwnRowsChanged, DefaultsChanged,
                         InnerCallsMade, InnerReply, EffectsAdded, CastBegun, CastDone,
                         HandlerSuspended, SlowRequest, Crashed, Outdated, StopAsked, Ending>;

}  // namespace server_report

using ServerEvent = server_report::Any;

}  // namespace supervisorring
