// Reads and names the control messages of otp/dist/control.h, for tests and traces.
#pragma once

#include <optional>
#include <variant>

#include "otp/dist/control.h"

namespace supervisorring {

inline Result<ControlMessage> decode_control(BytesView frame_body) {
  std::optional<Refusal> unused;
  return decode_control(frame_body, nullptr, unused);
}

struct ControlName {
  const char* operator()(const Send&) { return "SEND"; }
  const char* operator()(const RegSend&) { return "REG_SEND"; }
  const char* operator()(const AliasSend&) { return "ALIAS_SEND"; }
  const char* operator()(const MonitorP&) { return "MONITOR_P"; }
  const char* operator()(const DemonitorP&) { return "DEMONITOR_P"; }
  const char* operator()(const MonitorPExit&) { return "MONITOR_P_EXIT"; }
  const char* operator()(const Link&) { return "LINK"; }
  const char* operator()(const Unlink&) { return "UNLINK"; }
  const char* operator()(const UnlinkId&) { return "UNLINK_ID"; }
  const char* operator()(const UnlinkIdAck&) { return "UNLINK_ID_ACK"; }
  const char* operator()(const Exit&) { return "EXIT"; }
  const char* operator()(const Exit2&) { return "EXIT2"; }
  const char* operator()(const GroupLeader&) { return "GROUP_LEADER"; }
  const char* operator()(const SpawnRequest&) { return "SPAWN_REQUEST"; }
  const char* operator()(const SpawnReply&) { return "SPAWN_REPLY"; }
};

// Returns the name that OTP gives to the message, such as "MONITOR_P".
inline const char* name_of(const ControlMessage& message) {
  return std::visit(ControlName{}, message);
}

}  // namespace supervisorring
