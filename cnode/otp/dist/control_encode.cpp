// Control message to frame. Written straight into the output: no tuple is built.
#include <cstring>
#include <limits>

#include "otp/dist/control.h"
#include "otp/dist/wire.h"
#include "otp/term/tags.h"
#include "otp/term/writer.h"
#include "otp/util/check.h"

namespace supervisorring {
namespace {

using namespace control_op;

constexpr AtomEncoding kOnTheWire = AtomEncoding::minor_version_2;

struct Target {
  Bytes& out;
  Dialect dialect;
  FrameLayout* layout;
};

// One frame being appended: writes the head when made, the length when it goes.
class Frame {
 public:
  Frame(const Target& target, std::uint8_t arity, std::uint8_t op)
      : target_(target), out_(target.out), begins_(out_.size()), writer_(out_) {
    constexpr std::uint32_t kLengthLater = 0;
    constexpr std::uint8_t kNoCachedAtoms = 0;
    if (target.dialect.fragments)
      writer_.put(kLengthLater, detail::VERSION_MAGIC, detail::kDistHeader, kNoCachedAtoms);
    else writer_.put(kLengthLater, detail::kPassThrough, detail::VERSION_MAGIC);
    writer_.put(detail::SMALL_TUPLE_EXT, arity, detail::SMALL_INTEGER_EXT, op);
    if (target.layout != nullptr) target.layout->control_end = SIZE_MAX;
  }
  ~Frame() {
    writer_.flush();
    const std::size_t length = out_.size() - begins_ - 4;
    detail::require(length <= std::numeric_limits<std::uint32_t>::max(),
                    "a control message fits a frame of 4 GiB", static_cast<long long>(length));
    const std::uint32_t written = detail::big_endian(static_cast<std::uint32_t>(length));
    std::memcpy(out_.data() + begins_, &written, sizeof written);
  }
  Frame(const Frame&) = delete;
  Frame& operator=(const Frame&) = delete;

  Frame& term(const Term& t) {
    write_term(writer_, t, kOnTheWire);
    return *this;
  }
  Frame& unused() {  // ''
    writer_.bytes(BytesView("\x77\x00", 2));
    return *this;
  }
  Frame& number(std::uint64_t n) { return term(Term::unsigned_integer(n)); }
  Frame& payload(const Term& t) {
    if (!target_.dialect.fragments) writer_.put(detail::VERSION_MAGIC);
    if (target_.layout != nullptr) {
      target_.layout->control_end = writer_.size();
      writer_.attach_to(target_.layout->attachments);
    }
    return term(t);
  }

 private:
  const Target& target_;
  Bytes& out_;
  const std::size_t begins_;
  detail::Writer writer_;
};

struct Append {
  const Target& out;
  void operator()(const Send& m) { Frame(out, 3, SEND).unused().term(m.to).payload(m.message); }
  void operator()(const RegSend& m) {
    Frame(out, 4, REG_SEND).term(m.from).unused().term(m.to_name).payload(m.message);
  }
  void operator()(const AliasSend& m) {
    if (out.dialect.altact_sig)
      Frame(out, 4, ALTACT_SIG_SEND)
          .number(ALTACT_SIG_FLG_ALIAS)
          .term(m.from)
          .term(m.alias)
          .payload(m.message);
    else Frame(out, 3, ALIAS_SEND).term(m.from).term(m.alias).payload(m.message);
  }
  void operator()(const MonitorP& m) {
    Frame(out, 4, MONITOR_P).term(m.from).term(m.target).term(m.reference);
  }
  void operator()(const DemonitorP& m) {
    Frame(out, 4, DEMONITOR_P).term(m.from).term(m.target).term(m.reference);
  }
  void operator()(const MonitorPExit& m) {
    if (out.dialect.exit_payload)
      Frame(out, 4, PAYLOAD_MONITOR_P_EXIT)
          .term(m.from)
          .term(m.to)
          .term(m.reference)
          .payload(m.reason);
    else Frame(out, 5, MONITOR_P_EXIT).term(m.from).term(m.to).term(m.reference).term(m.reason);
  }
  void operator()(const Link& m) { Frame(out, 3, LINK).term(m.from).term(m.to); }
  void operator()(const Unlink& m) { Frame(out, 3, UNLINK).term(m.from).term(m.to); }
  void operator()(const UnlinkId& m) {
    Frame(out, 4, UNLINK_ID).number(m.id).term(m.from).term(m.to);
  }
  void operator()(const UnlinkIdAck& m) {
    Frame(out, 4, UNLINK_ID_ACK).number(m.id).term(m.from).term(m.to);
  }
  template <class Message>
  void exit(const Message& m, std::uint8_t plain, std::uint8_t with_payload) {
    if (out.dialect.exit_payload)
      Frame(out, 3, with_payload).term(m.from).term(m.to).payload(m.reason);
    else Frame(out, 4, plain).term(m.from).term(m.to).term(m.reason);
  }
  void operator()(const Exit& m) { exit(m, EXIT, PAYLOAD_EXIT); }
  void operator()(const Exit2& m) { exit(m, EXIT2, PAYLOAD_EXIT2); }
  void operator()(const GroupLeader& m) { Frame(out, 3, GROUP_LEADER).term(m.from).term(m.to); }
  void operator()(const SpawnRequest& m) {
    const auto arity = static_cast<std::int64_t>(m.arguments.size());
    Frame(out, 6, SPAWN_REQUEST)
        .term(m.request_id)
        .term(m.from)
        .term(m.group_leader)
        .term(Term::tuple({m.module, m.function, Term::integer(arity)}))
        .term(m.options)
        .payload(m.arguments);
  }
  void operator()(const SpawnReply& m) {
    Frame(out, 5, SPAWN_REPLY).term(m.request_id).term(m.to).number(m.flags).term(m.result);
  }
};

}  // namespace

void encode_control(const ControlMessage& message, Bytes& out, Dialect dialect,
                    FrameLayout* layout) {
  const Target target{out, dialect, layout};
  std::visit(Append{target}, message);
}

}  // namespace supervisorring
