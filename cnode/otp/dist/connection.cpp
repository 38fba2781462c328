#include "otp/dist/connection.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "otp/util/check.h"

namespace supervisorring {
namespace {

constexpr std::size_t kKeptOutput = 64 * 1024;
// BEAMs tick four times in their tick time, which nobody sets below a second.
constexpr Duration kTickAnswerPause = std::chrono::milliseconds(200);

std::string seconds_text(Duration duration) {
  char text[32];
  std::snprintf(text, sizeof text, "%g s", std::chrono::duration<double>(duration).count());
  return text;
}

}  // namespace

Connection::Connection(ConnectionConfig config, Instant now)
    : config_(std::move(config)),
      handshake_(config_.role, config_.self, config_.peer, config_.random,
                 config_.handshake_header),
      reader_(config_.budget ? config_.budget : std::make_shared<MessageBudget>()),
      outbox_(config_.lane_of),
      started_(now),
      last_received_(now),
      last_written_(now) {
  detail::require(
      config_.tick_time > Duration::zero() && config_.handshake_timeout > Duration::zero(),
      "tick time and handshake time-out are positive");
  handshake_.start(outbox_.frames());
}

void Connection::receive(BytesView bytes, Instant now, ConnectionSink& sink) {
  if (state_ == State::closed || bytes.empty()) return;
  last_received_ = now;
  if (state_ == State::handshaking) {
    if (now - started_ >= config_.handshake_timeout) return timeout(now, sink);
    handshake_.receive(bytes, outbox_.frames());
    return advance(sink);
  }
  reader_.feed(bytes);
  read_frames(sink);
}

void Connection::accept(NameDecision decision, Instant, ConnectionSink& sink) {
  if (state_ == State::closed) return;
  detail::require(name_told_, "accept() answers on_name");
  handshake_.decide(decision, outbox_.frames());
  if (!advancing_) advance(sink);
}

// Goes on with the handshake as far as possible.
void Connection::advance(ConnectionSink& sink) {
  advancing_ = true;
  while (state_ == State::handshaking) {
    const HandshakeState reached = handshake_.state();
    if (reached == HandshakeState::deciding && !name_told_) {
      name_told_ = true;
      sink.on_name(handshake_.peer());
    } else if (reached == HandshakeState::alive) {
      const bool goes_on = sink.on_alive(handshake_.peer());
      if (state_ == State::handshaking) handshake_.answer_alive(goes_on, outbox_.frames());
    } else if (reached == HandshakeState::failed) {
      fail(handshake_.error(), sink);
    } else if (reached == HandshakeState::up) {
      go_up(sink);
    } else {
      break;  // waits for bytes or for accept()
    }
  }
  advancing_ = false;
}

void Connection::go_up(ConnectionSink& sink) {
  state_ = State::up;
  dialect_ = {.fragments = (common_flags() & DFLAG_FRAGMENTS) != 0,
              .exit_payload = (common_flags() & DFLAG_EXIT_PAYLOAD) != 0,
              .altact_sig = (common_flags() & DFLAG_ALTACT_SIG) != 0};
  const Bytes rest = handshake_.take_rest();
  reader_.feed(rest);
  sink.on_up(handshake_.peer());
  read_frames(sink);
}

void Connection::read_frames(ConnectionSink& sink) {
  while (state_ == State::up) {
    using enum MessageReader::Status;
    switch (reader_.next()) {
      case tick: answer_tick(); break;
      case message: handle_message(sink); break;
      case refused: handle_refused(reader_.refusal(), sink); break;
      case need_more: return;
      case broken: return fail(Error{handshake_.who() + ": " + reader_.error()}, sink);
    }
  }
}

// As `ei` does, for peers whose tick time is shorter than ours. The pause keeps two such programs
// from answering each other for ever.
void Connection::answer_tick() {
  if (last_received_ - last_written_ < kTickAnswerPause) return;
  write_tick(last_received_);
}

// Any other output shows as well that we live.
void Connection::write_tick(Instant now) {
  if (outbox_.frames().empty()) append_frame(outbox_.frames(), {});
  last_written_ = now;
}

void Connection::handle_message(ConnectionSink& sink) {
  std::optional<Refusal> refusal;
  auto message = decode_control(reader_.body(), reader_.owner(), refusal);
  if (message) return sink.on_control(std::move(message).value());
  if (refusal) return handle_refused(*refusal, sink);
  handle_bad(message.error(), sink);
}

void Connection::handle_refused(Refusal why, ConnectionSink& sink) {
  auto head = decode_control_head(reader_.body().substr(0, kKeptHead));
  if (head) return sink.on_refused(std::move(head).value(), why);
  handle_bad("it is refused, and its head cannot be read: " + head.error(), sink);
}

// Closes as OTP does, since the frame might have been a monitor or an exit.
void Connection::handle_bad(const std::string& why, ConnectionSink& sink) {
  fail(Error{handshake_.who() + ": bad message: " + why}, sink);
}

void Connection::timeout(Instant now, ConnectionSink& sink) {
  if (state_ == State::closed) return;
  if (state_ == State::handshaking) {
    if (now - started_ < config_.handshake_timeout) return;
    return fail(Error{"handshake with " + handshake_.who() + ": not done after " +
                      seconds_text(config_.handshake_timeout)},
                sink);
  }
  // This program was itself held up: what the peer sent may still wait to be read
  if (now - *next_timeout() >= config_.tick_time / 4) last_received_ = now;
  if (!paused_ && now - last_received_ >= config_.tick_time) {
    return fail(Error{handshake_.who() + ": silent for " + seconds_text(now - last_received_)},
                sink);
  }
  if (now - last_written_ >= config_.tick_time / 4) write_tick(now);
}

std::optional<Instant> Connection::next_timeout() const {
  if (state_ == State::closed) return std::nullopt;
  if (state_ == State::handshaking) return started_ + config_.handshake_timeout;
  const Instant tick = last_written_ + config_.tick_time / 4;
  return paused_ ? tick : std::min(tick, last_received_ + config_.tick_time);
}

void Connection::reading_paused(bool paused, Instant now) {
  if (paused_ && !paused) last_received_ = now;
  paused_ = paused;
}

bool Connection::send(const ControlMessage& message, const Term& sender) {
  if (state_ != State::up) return false;
  outbox_.add(message, sender, dialect_);
  return true;
}

Bytes Connection::take_output(Instant now) {
  if (!outbox_.frames().empty()) last_written_ = now;
  Bytes next;
  next.reserve(
      std::min(outbox_.frames().size(), kKeptOutput));  // the next batch is probably as large
  return std::exchange(outbox_.frames(), std::move(next));
}

void Connection::fail(const Error& error, ConnectionSink& sink) {
  state_ = State::closed;
  sink.on_error(error);
}

}  // namespace supervisorring
