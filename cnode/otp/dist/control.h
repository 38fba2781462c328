// Control messages between nodes: decode_control() reads one, and encode_control() writes one.
//
// They follow "Protocol between Connected Nodes" of OTP's Distribution Protocol chapter. What
// decodes has been checked and can be used without looking again. Forms with a sequential-trace
// token (SEND_TT, ...) are read as those without, and PAYLOAD_EXIT and the like as EXIT.
// ALTACT_SIG_SEND is read as the message or exit signal that it carries, without its priority.
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "otp/dist/limits.h"
#include "otp/term/writer.h"
#include "supervisorring/external_format.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// The tag of each control tuple, as OTP spells it.
namespace control_op {
inline constexpr int LINK = 1, SEND = 2, EXIT = 3, UNLINK = 4, REG_SEND = 6, GROUP_LEADER = 7,
                     EXIT2 = 8, SEND_TT = 12, EXIT_TT = 13, REG_SEND_TT = 16, EXIT2_TT = 18,
                     MONITOR_P = 19, DEMONITOR_P = 20, MONITOR_P_EXIT = 21, PAYLOAD_EXIT = 24,
                     PAYLOAD_EXIT_TT = 25, PAYLOAD_EXIT2 = 26, PAYLOAD_EXIT2_TT = 27,
                     PAYLOAD_MONITOR_P_EXIT = 28, SPAWN_REQUEST = 29, SPAWN_REQUEST_TT = 30,
                     SPAWN_REPLY = 31, SPAWN_REPLY_TT = 32, ALIAS_SEND = 33, ALIAS_SEND_TT = 34,
                     UNLINK_ID = 35, UNLINK_ID_ACK = 36, ALTACT_SIG_SEND = 37;
// The bits in the Flags of ALTACT_SIG_SEND.
inline constexpr unsigned ALTACT_SIG_FLG_ALIAS = 4, ALTACT_SIG_FLG_NAME = 8,
                          ALTACT_SIG_FLG_EXIT = 16;
}  // namespace control_op

// `from`, `to` and `group_leader` are pids, unless noted.
struct Link {
  Term from, to;
};
struct Send {
  Term to;
  Term message;
};
struct Exit {  // a linked process ended
  Term from, to;
  Term reason;
};
struct Unlink {  // from peers without DFLAG_UNLINK_ID; not acknowledged
  Term from, to;
};
struct UnlinkId {    // answered by UnlinkIdAck with the same id
  std::uint64_t id;  // not 0
  Term from, to;
};
struct UnlinkIdAck {
  std::uint64_t id;
  Term from, to;
};
struct RegSend {
  Term from;
  Term to_name;  // an atom
  Term message;
};
struct GroupLeader {
  Term from, to;
};
struct Exit2 {  // exit(Pid, Reason)
  Term from, to;
  Term reason;
};
struct MonitorP {
  Term from;
  Term target;  // a pid or an atom
  Term reference;
};
struct DemonitorP {
  Term from;
  Term target;  // a pid or an atom
  Term reference;
};
struct MonitorPExit {
  Term from;  // a pid or an atom
  Term to;
  Term reference;
  Term reason;
};
struct SpawnRequest {
  Term request_id;  // a reference
  Term from;
  Term group_leader;
  Term module, function;  // atoms
  Term options;           // a proper list
  Term arguments;         // a proper list of the right length
};
inline constexpr std::uint32_t kSpawnReplyLink = 1, kSpawnReplyMonitor = 2;  // SpawnReply::flags
struct SpawnReply {
  Term request_id;
  Term to;
  std::uint32_t flags;
  Term result;  // the new pid, or an error atom
};
struct AliasSend {
  Term from;
  Term alias;  // a reference
  Term message;
};

using ControlMessage =
    std::variant<Send, RegSend, AliasSend, MonitorP, DemonitorP, MonitorPExit, Link, Unlink,
                 UnlinkId, UnlinkIdAck, Exit, Exit2, GroupLeader, SpawnRequest, SpawnReply>;

// One frame's body, without its length. Whatever is wrong is an Error. If `owner` keeps the bytes
// alive, large binaries are not copied. Sets `refusal` if the Error is due to a term that a correct
// peer may send.
Result<ControlMessage> decode_control(BytesView frame_body,
                                      const std::shared_ptr<const void>& owner,
                                      std::optional<Refusal>& refusal);
// Reads the beginning of a message that was refused. An exit reason and the arguments of a spawn
// are [], and so is a message, except for what precedes the last element of a pair or a triple.
Result<ControlMessage> decode_control_head(BytesView head);

// The forms that two nodes have agreed on.
struct Dialect {
  bool fragments = false, exit_payload = false, altact_sig = false;
};
// What a frame consists of, by offsets in the output.
struct FrameLayout {
  std::size_t control_end = 0;
  std::vector<detail::Attachment> attachments;
};

// Appends a whole frame, length included. With a layout, large binaries after the control tuple are
// listed there instead, and the length does not count them.
void encode_control(const ControlMessage& message, Bytes& out, Dialect dialect = {},
                    FrameLayout* layout = nullptr);

}  // namespace supervisorring
