// Frame body to control message. The control tuple is read element by element: no tuple is built.
#include <iterator>
#include <limits>

#include "otp/dist/control.h"
#include "otp/dist/control_body.h"

namespace supervisorring {
namespace {

using namespace control_op;

using Body = detail::ControlBody;
using detail::kShownTerm;

// Whether a trace token stands among the elements.
enum class Traced : bool { no, yes };

void token(Body& body, Traced traced) {
  Term unused;
  if (traced == Traced::yes) body.any(unused);
}

void read_send(Body& body, Traced traced, Send& m) {
  body.unused();
  body.pid(m.to, "ToPid");
  token(body, traced);
  body.payload(m.message);
}

void read_reg_send(Body& body, Traced traced, RegSend& m) {
  body.pid(m.from, "FromPid");
  body.unused();
  body.atom(m.to_name, "ToName");
  token(body, traced);
  body.payload(m.message);
}

void read_alias_send(Body& body, Traced traced, AliasSend& m) {
  body.pid(m.from, "FromPid");
  body.reference(m.alias, "Alias");
  token(body, traced);
  body.payload(m.message);
}

template <class Message>
void read_from_to(Body& body, Traced, Message& m) {
  body.pid(m.from, "FromPid");
  body.pid(m.to, "ToPid");
}

template <class Message>
void read_unlink_id(Body& body, Traced traced, Message& m) {
  m.id = body.unlink_id();
  read_from_to(body, traced, m);
}

template <class Message, auto ReadReason = &Body::reason>
void read_exit(Body& body, Traced traced, Message& m) {
  read_from_to(body, traced, m);
  token(body, traced);
  (body.*ReadReason)(m.reason);
}

template <class Message>
void read_monitor(Body& body, Traced, Message& m) {
  body.pid(m.from, "FromPid");
  body.pid_or_atom(m.target, "ToProc");
  body.reference(m.reference, "Ref");
}

template <auto ReadReason>
void read_monitor_p_exit(Body& body, Traced, MonitorPExit& m) {
  body.pid_or_atom(m.from, "FromProc");
  body.pid(m.to, "ToPid");
  body.reference(m.reference, "Ref");
  (body.*ReadReason)(m.reason);
}

void read_spawn_request(Body& body, Traced traced, SpawnRequest& m) {
  body.reference(m.request_id, "ReqId");
  body.pid(m.from, "FromPid");
  body.pid(m.group_leader, "GroupLeader");
  Term mfa;
  body.any(mfa);
  if (!body.ok()) return;
  const bool shaped = mfa.is_tuple(3) && mfa[0].is_atom() && mfa[1].is_atom() &&
                      mfa[2].is_int64() && mfa[2].to_int64() >= 0 && mfa[2].to_int64() <= 255;
  if (!shaped)
    return body.fail("expected {Module, Function, Arity}, got " + to_text(mfa, kShownTerm));
  m.module = mfa[0];
  m.function = mfa[1];
  body.any(m.options);
  if (!m.options.is_proper_list())
    body.fail("expected a list as OptList, got " + to_text(m.options, kShownTerm));
  token(body, traced);
  if (!body.is_whole()) return;
  body.payload(m.arguments);
  if (!body.ok()) return;
  if (!m.arguments.is_proper_list() ||
      m.arguments.size() != static_cast<std::size_t>(mfa[2].to_int64())) {
    body.fail("expected a list of " + to_text(mfa[2]) + " arguments, got " +
              to_text(m.arguments, kShownTerm));
  }
}

void read_spawn_reply(Body& body, Traced traced, SpawnReply& m) {
  body.reference(m.request_id, "ReqId");
  body.pid(m.to, "To");
  Term flags;
  body.any(flags);
  if (!body.ok()) return;
  if (!flags.is_int64() || flags.to_int64() < 0 ||
      flags.to_int64() > std::numeric_limits<std::uint32_t>::max()) {
    return body.fail("expected a 32-bit integer as Flags, got " + to_text(flags, kShownTerm));
  }
  m.flags = static_cast<std::uint32_t>(flags.to_int64());
  body.pid_or_atom(m.result, "Result");
  token(body, traced);
}

// Later releases may add flags without limit. Those that we know are in the lowest byte.
unsigned read_altact_flags(Body& body) {
  Term flags;
  body.any(flags);
  if (!flags.is_integer() || flags.is_negative()) {
    body.fail("expected a non-negative integer as Flags, got " + to_text(flags, kShownTerm));
    return 0;
  }
  return flags.is_int64() ? static_cast<unsigned char>(flags.to_int64())
                          : static_cast<unsigned char>(flags.magnitude()[0]);
}

// The tuple is {37, Flags, FromPid, To, ...}. A trace token may follow, and later releases may add
// more elements.
ControlMessage read_altact_sig_send(Body& body, std::size_t arity) {
  body.name("ALTACT_SIG_SEND");
  if (arity < 4) body.fail("expected a tuple of at least 4, got one of " + std::to_string(arity));
  const unsigned flags = read_altact_flags(body);
  Term from, to, payload;
  body.pid(from, "FromPid");
  if ((flags & ALTACT_SIG_FLG_ALIAS) != 0) body.reference(to, "To");
  else if ((flags & ALTACT_SIG_FLG_NAME) != 0) body.atom(to, "To");
  else body.pid(to, "To");
  for (std::size_t i = 4; i < arity && body.ok(); ++i) body.unused();

  const bool is_exit = (flags & ALTACT_SIG_FLG_EXIT) != 0;
  if (!is_exit || body.is_whole()) body.payload(payload);
  // Our aliases take only replies. So an exit signal to anything but a pid is read as one to its
  // own sender, which is no process of this node.
  if (is_exit) return Exit2{from, to.is_pid() ? to : from, std::move(payload)};
  if (to.is_reference()) return AliasSend{std::move(from), std::move(to), std::move(payload)};
  if (to.is_atom()) return RegSend{std::move(from), std::move(to), std::move(payload)};
  return Send{std::move(to), std::move(payload)};
}

struct Operation {
  const char* name;
  std::size_t arity;
  void (*read)(Body&, ControlMessage&);
};

template <class Message>
Message& make(void (*)(Body&, Traced, Message&), ControlMessage& m) {
  return m.emplace<Message>();
}
template <auto Read, Traced traced = Traced::no>
void with(Body& body, ControlMessage& m) {
  Read(body, traced, make(Read, m));
}

const Operation* find_operation(std::int64_t op) {
  using enum Traced;
  static constexpr Operation kNone{nullptr, 0, nullptr};
  static constexpr Operation kOperations[] = {
      kNone,
      {"LINK", 3, with<read_from_to<Link>>},
      {"SEND", 3, with<read_send>},
      {"EXIT", 4, with<read_exit<Exit>>},
      {"UNLINK", 3, with<read_from_to<Unlink>>},
      kNone,
      {"REG_SEND", 4, with<read_reg_send>},
      {"GROUP_LEADER", 3, with<read_from_to<GroupLeader>>},
      {"EXIT2", 4, with<read_exit<Exit2>>},
      kNone,
      kNone,
      kNone,
      {"SEND_TT", 4, with<read_send, yes>},
      {"EXIT_TT", 5, with<read_exit<Exit>, yes>},
      kNone,
      kNone,
      {"REG_SEND_TT", 5, with<read_reg_send, yes>},
      kNone,
      {"EXIT2_TT", 5, with<read_exit<Exit2>, yes>},
      {"MONITOR_P", 4, with<read_monitor<MonitorP>>},
      {"DEMONITOR_P", 4, with<read_monitor<DemonitorP>>},
      {"MONITOR_P_EXIT", 5, with<read_monitor_p_exit<&Body::reason>>},
      kNone,
      kNone,
      {"PAYLOAD_EXIT", 3, with<read_exit<Exit, &Body::payload_reason>>},
      {"PAYLOAD_EXIT_TT", 4, with<read_exit<Exit, &Body::payload_reason>, yes>},
      {"PAYLOAD_EXIT2", 3, with<read_exit<Exit2, &Body::payload_reason>>},
      {"PAYLOAD_EXIT2_TT", 4, with<read_exit<Exit2, &Body::payload_reason>, yes>},
      {"PAYLOAD_MONITOR_P_EXIT", 4, with<read_monitor_p_exit<&Body::payload_reason>>},
      {"SPAWN_REQUEST", 6, with<read_spawn_request>},
      {"SPAWN_REQUEST_TT", 7, with<read_spawn_request, yes>},
      {"SPAWN_REPLY", 5, with<read_spawn_reply>},
      {"SPAWN_REPLY_TT", 6, with<read_spawn_reply, yes>},
      {"ALIAS_SEND", 3, with<read_alias_send>},
      {"ALIAS_SEND_TT", 4, with<read_alias_send, yes>},
      {"UNLINK_ID", 4, with<read_unlink_id<UnlinkId>>},
      {"UNLINK_ID_ACK", 4, with<read_unlink_id<UnlinkIdAck>>},
  };
  static_assert(std::size(kOperations) == UNLINK_ID_ACK + 1);
  if (op < 0 || op >= static_cast<std::int64_t>(std::size(kOperations))) return nullptr;
  return kOperations[op].read == nullptr ? nullptr : &kOperations[op];
}

// nullptr: `body` has failed.
const Operation* checked_operation(Body& body, std::size_t arity, std::int64_t op) {
  if (!body.ok()) return nullptr;
  const Operation* const operation = find_operation(op);
  if (operation == nullptr) {
    body.fail("unknown operation " + std::to_string(op) + " in a tuple of " +
              std::to_string(arity));
    return nullptr;
  }
  body.name(operation->name);
  if (arity == operation->arity) return operation;
  body.fail("expected a tuple of " + std::to_string(operation->arity) + ", got one of " +
            std::to_string(arity));
  return nullptr;
}

Result<ControlMessage> read_message(Body& body) {
  Result<ControlMessage> message{ControlMessage()};
  std::size_t arity = 0;
  std::int64_t op = 0;
  body.head(arity, op);

  if (op == ALTACT_SIG_SEND) *message = read_altact_sig_send(body, arity);
  else if (const Operation* const operation = checked_operation(body, arity, op))
    operation->read(body, *message);
  body.end();
  if (!body.ok()) message = std::move(body).error();
  return message;
}

}  // namespace

Result<ControlMessage> decode_control(BytesView frame_body,
                                      const std::shared_ptr<const void>& owner,
                                      std::optional<Refusal>& refusal) {
  Body body(frame_body, Body::Extent::whole);
  if (owner) body.share(owner);
  Result<ControlMessage> message = read_message(body);
  if (!message) refusal = body.refusal();
  return message;
}

Result<ControlMessage> decode_control_head(BytesView head) {
  Body body(head, Body::Extent::head);
  return read_message(body);
}

}  // namespace supervisorring
