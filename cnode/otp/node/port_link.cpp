#include "otp/node/port_link.h"

#include <algorithm>

#include "otp/dist/wire.h"
#include "otp/node/kernel.h"
#include "otp/term/decoder.h"
#include "otp/term/tags.h"
#include "supervisorring/any_duration.h"
#include "supervisorring/exit_status.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

const Term kSend = atom("send"), kSendNoconnect = atom("send_noconnect"), kNone = atom("none");

Term number(RefKey key) { return Term::unsigned_integer(key); }

Term milliseconds(Duration timeout) {
  if (timeout > detail::kLongestBeamTimeout) return atom("infinity");
  return integer(
      std::chrono::ceil<std::chrono::milliseconds>(std::max(timeout, Duration::zero())).count());
}

}  // namespace

PortLink::PortLink(Kernel& kernel, const std::vector<Term>& connected)
    : kernel_(kernel),
      connected_(connected.begin(), connected.end()),
      // A worker process may stand at a breakpoint, so nobody listens for its heartbeat.
      heartbeat_at_(kernel.config.beam_creation ? std::nullopt : std::optional(Instant{})) {}

// ---- orders ---------------------------------------------------------------------------------

void PortLink::order(const Term& order) {
  encode_body(order, AtomEncoding::minor_version_2, orders_);
  ++count_;
}

void PortLink::tell_worker_process(const Term& port, const Term& input) {
  order(tuple(atom("relay"), port, binary(external_form(input))));
}

void PortLink::tell_port_program(const Term& input) {
  order(tuple(atom("relay"), binary(external_form(input))));
}

bool PortLink::is_of_port_program(const Term& target) const {
  const auto& beam = kernel_.config.beam_creation;
  return beam && (target.is_pid() || target.is_reference()) && target.creation() != *beam &&
         target.node() == kernel_.identity.node();
}

void PortLink::log(LogLevel level, const std::string& text) {
  // The dashboard shows the port program's log.
  if (kernel_.config.beam_creation &&
      level >= std::min(kernel_.config.port_log_level, LogLevel::info))
    return tell_port_program(tuple(atom("log"), integer(static_cast<int>(level)), binary(text)));
  if (level < kernel_.config.port_log_level) return;
  static const Term kLevels[] = {atom("debug"), atom("info"), atom("notice"), atom("warning"),
                                 atom("error")};
  order(tuple(atom("log"), kLevels[static_cast<std::size_t>(level)], binary(text), Term::map({})));
}

void PortLink::send(const Term& from, const Term& to, const Term& message, Connect connect) {
  if (is_of_port_program(to)) return tell_port_program(tuple(atom("message"), to, message));
  const std::size_t before = orders_.size();
  order(tuple(connect == Connect::yes ? kSend : kSendNoconnect, to, message));
  const std::size_t bytes = orders_.size() - before;
  count_backlog(from, to, bytes);

  // The BEAM would take the time that a child's burst needs to arrive in one frame for silence.
  if (bytes > kFragment) {
    const ProcessEntry* const sender = kernel_.processes.find_pid(from);
    if (sender != nullptr && sender->bound == ProcessEntry::Bound::proxy) end_frame();
  }
  if (unwritten_ + output_.size() > kBusyLane) kernel_.congestion.hold(kPortConnection, from);
}

void PortLink::count_backlog(const Term& from, const Term& to, std::size_t bytes) {
  if (!to.is_pid() && !to.is_tuple(2)) return;
  const Term node = to.is_pid() ? to.node() : to[1];
  // The BEAM also queues for a node that it is connecting to, or that can be no member.
  if (!node.is_atom() || node == kernel_.identity.node()) return;

  const auto [asks, congested] = backlogs_.add(node, bytes);
  if (asks) order(tuple(atom("confirm_sent"), node));
  if (congested) kernel_.congestion.hold(*congested, from);
}

void PortLink::release_senders(std::optional<ConnectionId> connection) {
  if (connection) kernel_.congestion.release(*connection, [](const Term&) { return true; });
}

void PortLink::link(const Term& self, const Term& pid) { order(tuple(atom("link"), self, pid)); }
void PortLink::unlink(const Term& self, const Term& pid) {
  order(tuple(atom("unlink"), self, pid));
}

void PortLink::monitor(PidNumber self, RefKey key, const Term& target) {
  monitors_.emplace(key, self);
  order(tuple(atom("monitor"), number(key), target));
}

void PortLink::demonitor(RefKey key) {
  if (monitors_.erase(key) > 0) order(tuple(atom("demonitor"), number(key)));
}

void PortLink::call(RefKey key, const Term& to, const Term& request, Duration timeout) {
  calls_.insert(key);
  order(tuple(atom("call"), number(key), to, request, milliseconds(timeout)));
}

void PortLink::erpc(RefKey key, const Term& node, const Term& module, const Term& function,
                    std::vector<Term> arguments, Duration timeout) {
  calls_.insert(key);
  if (module.is_atom("$beam") && arguments.size() == 3)
    return order(tuple(atom("run"), number(key), arguments[0], milliseconds(timeout), arguments[1],
                       arguments[2]));
  if (module.is_atom("$beam") && arguments.size() == 1)
    return order(tuple(atom("await_run"), number(key), arguments[0]));
  order(tuple(atom("erpc"), number(key), node, module, function, Term::list(std::move(arguments)),
              milliseconds(timeout)));
}

void PortLink::cancel(RefKey key) {
  if (calls_.erase(key) > 0) order(tuple(atom("cancel"), number(key)));
}

bool PortLink::take_exit_signal(const Term& from, const Term& to, const Term& reason) {
  if (kernel_.identity.number_of(to)) return false;
  const ProcessEntry* const here = kernel_.processes.find_pid(to);
  if (here != nullptr && here->bound == ProcessEntry::Bound::proxy) return false;
  const bool visible = from.is_pid() && !kernel_.identity.number_of(from);
  order(tuple(atom("exit_signal"), visible ? from : kNone, to, reason));
  return true;
}

void PortLink::bound(const ProcessEntry& self) {
  std::erase_if(early_, [&](auto& early) {
    if (!(early.first == self.pid)) return false;
    kernel_.queue.message(self.number, std::move(early.second));
    return true;
  });
}

void PortLink::ended(const ProcessEntry& self, const Term& reason) {
  if (kernel_.config.beam_creation) return;  // The child's stub ends the proxy.
  if (self.bound == ProcessEntry::Bound::proxy) order(tuple(atom("end_proxy"), self.pid, reason));
}

// ---- nodes ----------------------------------------------------------------------------------

bool PortLink::is_connected(const Term& node) const {
  return node == kernel_.identity.node() || connected_.contains(node);
}

std::vector<Term> PortLink::connected() const {
  return in_term_order({connected_.begin(), connected_.end()});
}

// ---- inputs ---------------------------------------------------------------------------------

void PortLink::handle_bytes(BytesView bytes) {
  frames_.feed(bytes);
  BytesView body;
  for (FrameStatus status = frames_.next(body); status != FrameStatus::need_more;
       status = frames_.next(body)) {
    if (status == FrameStatus::frame) {
      handle_frame(body);
    } else if (status == FrameStatus::too_large) {
      return kernel_.halt(to_int(ExitStatus::usage), "the port: " + frames_.error().text);
    }
  }
}

void PortLink::handle_written(std::size_t count) {
  unwritten_ -= std::min(count, unwritten_);
  if (unwritten_ <= kBusyLane / 2) release_senders(kPortConnection);
}

void PortLink::refuse(const std::string& line) {
  const auto before = bad_lines_.admit(kernel_.time.now, "the port");
  if (before)
    kernel_.log(LogLevel::error, "the port: " + line + (before->empty() ? "" : "; " + *before));
}

void PortLink::handle_frame(BytesView body) {
  const auto input = decode_whole(body);
  if (!input) return handle_undecodable(body, input.error());
  if (!input->is_proper_list() || input->is_nil()) return handle_input(*input);
  for (const Term& each : input->elements()) handle_input(each);
}

// Returns each input that cannot be decoded to the BEAM, and handles the others in their order.
void PortLink::handle_undecodable(BytesView frame, const std::string& error) {
  const auto give_back = [this](BytesView inputs, const std::string& why) {
    refuse("an input cannot be decoded, and fails: " + why);
    order(tuple(atom("unreadable"), Term::binary(inputs), binary(why)));
  };
  constexpr std::size_t kListHead = 6;  // 131, and LIST_EXT with its length
  if (frame.size() <= kListHead || static_cast<std::uint8_t>(frame[1]) != detail::LIST_EXT)
    return give_back(frame.substr(1), error);
  for (BytesView rest = frame.substr(kListHead, frame.size() - kListHead - 1); !rest.empty();) {
    const auto input = decode_body(rest);
    if (input) {
      handle_input(input->term);
      rest.remove_prefix(input->bytes_used);
      continue;
    }
    // A term of an unknown type has no known end, so the BEAM has to send the rest again.
    detail::Decoder decoder(rest, kAnyNumber);
    const std::size_t size = rest.size() - (decoder.pass_over() ? decoder.rest().size() : 0);
    give_back(rest.substr(0, size), input.error());
    rest.remove_prefix(size);
  }
}

void PortLink::handle_input(const Term& input) {
  if (input.is_tagged("message", 3) && input[1].is_pid()) return handle_message(input[1], input[2]);
  if (input.is_tagged("relayed", 3)) return handle_relayed(input);
  if (input.is_tagged("message", 3) && kernel_.identity.key_of(input[1]))
    return kernel_.send(Term(), input[1], input[2], Connect::no);
  if (input.is_tagged("log", 3) && input[1].is_int64() && input[2].is_binary())
    return kernel_.log(static_cast<LogLevel>(std::clamp<std::int64_t>(
                           input[1].to_int64(), 0, static_cast<int>(LogLevel::error))),
                       std::string(input[2].bytes()));
  if (input.is_tagged("down", 4)) return handle_down(input[1], input[2], input[3]);
  if (input.is_tagged("exit", 4) && input[2].is_pid())
    return handle_exit(input[1], input[2], input[3]);
  if (input.is_tagged("proxy_exit", 4) && input[2].is_pid()) {
    handle_exit(input[1], input[2], input[3]);
    // The exit has to reach the supervisor before a request that follows it.
    return kernel_.step();
  }
  if (input.is_tagged("called", 3)) return handle_called(input[1], input[2]);
  if (input.is_tagged("sent", 2)) return release_senders(backlogs_.confirm(input[1]));
  if (input.is_tagged("nodeup", 2) && input[1].is_atom()) return handle_node(input[1], true);
  if (input.is_tagged("nodedown", 3) && input[1].is_atom()) return handle_node(input[1], false);
  if (!input.is_tuple() || input.size() == 0 || !input[0].is_atom() || !handler_)
    return refuse("expected an input, got " + to_text(input, 300));
  kernel_.run([this, input](ProcessContext& context) { handler_(context, input); });
}

// {relayed, more | last, Bytes}: an input may be larger than a frame.
void PortLink::handle_relayed(const Term& input) {
  if (!input[2].is_binary()) return refuse("expected bytes, got " + to_text(input, 300));
  const bool is_whole = relayed_.empty() && input[1].is_atom("last");
  if (!is_whole) relayed_ += input[2].bytes();
  if (!input[1].is_atom("last")) return;

  const auto inner = decode_whole(is_whole ? input[2].bytes() : BytesView(relayed_));
  Bytes().swap(relayed_);
  if (inner) handle_input(*inner);
  else refuse("an input of another program cannot be decoded: " + inner.error());
}

void PortLink::handle_message(const Term& pid, const Term& message) {
  if (const ProcessEntry* const to = kernel_.processes.find_pid(pid))
    return kernel_.message_from_outside(kernel_.identity.node(), *to, Term(message));
  if (early_.size() >= kMaxEarlyMessages) early_.pop_front();
  early_.emplace_back(pid, message);
}

void PortLink::handle_down(const Term& key, const Term& object, const Term& reason) {
  const auto watched = key.as_int64();
  const auto found = watched ? monitors_.find(static_cast<RefKey>(*watched)) : monitors_.end();
  if (found == monitors_.end()) return;  // ended meanwhile
  const RefKey of = found->first;
  const PidNumber self = found->second;
  monitors_.erase(found);
  if (ProcessEntry* const entry = kernel_.processes.find(self))
    if (const auto watch = entry->watching.find(of); watch != entry->watching.end())
      watch->second.outside = false, watch->second.target = Term();
  kernel_.queue.push({SignalKind::down, self, of, object, reason});
}

// The BEAM's process traps exits, so the one bound to it decides. If the BEAM's process was killed,
// `from` is itself.
void PortLink::handle_exit(const Term& self, const Term& from, const Term& reason) {
  ProcessEntry* const entry = kernel_.processes.find_pid(self);
  if (entry == nullptr) return;
  if (from == self)
    return kernel_.queue.push({SignalKind::exit, entry->number, 0, from,
                               reason.is_atom("killed") ? atom("kill") : reason});
  entry->links.try_emplace(from, LinkState{kernel_.signals.next_order()});
  kernel_.queue.push({SignalKind::link_exit, entry->number, 0, from, reason});
}

void PortLink::handle_called(const Term& id, const Term& result) {
  const auto key = id.as_int64();
  if (!key || calls_.erase(static_cast<RefKey>(*key)) == 0) return;  // given up meanwhile
  const bool ok = result.is_tagged("ok", 2);
  kernel_.calls.handle_answer(static_cast<RefKey>(*key),
                              {ok, ok || result.is_tagged("error", 2) ? result[1] : result});
}

void PortLink::handle_node(const Term& node, bool up) {
  if (node == kernel_.identity.node()) return;
  if (up && !connected_.insert(node).second) return;
  if (!up) {
    connected_.erase(node);
    release_senders(backlogs_.forget(node));
  }
  kernel_.signals.tell_node_monitors(tuple(atom(up ? "nodeup" : "nodedown"), node));
}

void PortLink::handle_timeout() {
  if (!heartbeat_at_ || kernel_.time.now < *heartbeat_at_) return;
  heartbeat_at_ = kernel_.time.now + kHeartbeat;
  order(tuple(atom("heartbeat")));
}

// ---- outputs --------------------------------------------------------------------------------

void PortLink::flush(const std::optional<HaltNode>& halt) {
  if (halt) order(tuple(atom("halt"), integer(halt->status), binary(halt->why)));
  end_frame();
  unwritten_ += output_.size();
  if (!output_.empty())
    kernel_.effects.emplace_back(SendBytes{kPortConnection, std::exchange(output_, {})});
}

void PortLink::end_frame() {
  if (count_ == 0) return;
  constexpr std::uint32_t kAround = 7;  // 131, LIST_EXT with its length, NIL_EXT
  output_.reserve(output_.size() + orders_.size() + kAround + 4);
  detail::put32(output_, static_cast<std::uint32_t>(orders_.size()) + kAround);
  output_ += static_cast<char>(131);
  output_ += static_cast<char>(detail::LIST_EXT);
  detail::put32(output_, count_);
  output_ += orders_;
  output_ += static_cast<char>(detail::NIL_EXT);
  orders_.clear();
  count_ = 0;
}

}  // namespace supervisorring
