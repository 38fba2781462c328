// The outgoing half of Connections: channels, their output and their backlog.
#include <algorithm>

#include "otp/node/connections.h"
#include "otp/node/kernel.h"

namespace supervisorring {

ConnectionConfig Connections::channel_config(HandshakeRole role) const {
  const NodeConfig& node = kernel_.config;
  ConnectionConfig config;
  config.role = role;
  config.self.name = node.name;
  config.self.creation = kernel_.identity.creation();
  config.self.cookie = node.cookie;
  config.self.flags = kOurFlags | (node.published ? DFLAG_PUBLISHED : 0);
  config.self.has_posed = [this](std::uint32_t challenge) {
    return std::any_of(handshakes_.begin(), handshakes_.end(), [&](ConnectionId id) {
      return channels_.at(id)->connection.challenge() == challenge;
    });
  };
  config.random = [&kernel = kernel_] {
    return kernel.config.secret_random ? kernel.config.secret_random() : kernel.random();
  };
  config.handshake_header = node.handshake_header;
  config.handshake_timeout = node.handshake_timeout;
  config.tick_time = node.tick_time;
  config.budget = budget_;
  config.lane_of = [&kernel = kernel_](const Term& sender) {
    const ProcessEntry* const entry = sender.is_pid() ? kernel.processes.find_pid(sender) : nullptr;
    return entry != nullptr && entry->process->sends_alone() ? sender : Term();
  };
  return config;
}

Channel* Connections::open_channel(ConnectionId id, ConnectionConfig config, Term node) {
  auto channel = std::make_unique<Channel>(*this, id, std::move(config), kernel_.time.now);
  channel->node = std::move(node);
  Channel* const opened = channel.get();
  channels_.emplace(id, std::move(channel));
  if (reading_limited_) update_pause(*opened);
  return opened;
}

void Connections::mark_dirty(Channel& channel) {
  if (channel.dirty) return;
  channel.dirty = true;
  dirty_.push_back(channel.id);
}

void Connections::flush() {
  // A node that halts has no later chance to send the rest of its large messages.
  if (kernel_.halted())
    for (const auto& [id, channel] : channels_)
      if (channel->connection.outbox().cut(SIZE_MAX) > 0) mark_dirty(*channel);
  std::vector<ConnectionId> dirty;
  dirty.swap(dirty_);
  for (const ConnectionId id : dirty) {
    const auto found = channels_.find(id);
    if (found == channels_.end()) continue;
    Channel& channel = *found->second;
    channel.dirty = false;
    flush(channel);
    check(channel);
    fail_if_stalled(channel);
  }
  if (has_lost()) settle();
  begin_waiting_attempts();
  closed_.clear();
}

void Connections::flush(Channel& channel) {
  if (channel.connection.up())
    channel.room -= std::min(channel.room, channel.connection.outbox().cut(channel.room));
  if (!channel.connection.has_output()) return;
  if (channel.unwritten == 0) channel.written_at = kernel_.time.now;
  Bytes bytes = channel.connection.take_output(kernel_.time.now);
  channel.sent += bytes.size();
  channel.unwritten += bytes.size();
  kernel_.effects.emplace_back(SendBytes{channel.id, std::move(bytes)});
  if (channel.unwritten > kBacklogHighWater) {
    channel.slow = true;
    update_pause(channel);
  }
}

// Ticks make sure that this is looked at four times in the tick time.
void Connections::fail_if_stalled(Channel& channel) {
  const std::size_t backlog = channel.unwritten + channel.connection.outbox().waiting();
  const Duration stall = kernel_.time.now - channel.written_at;
  if (channel.unwritten == 0 || stall < kShortStall) return;
  if (backlog > kBacklogHardLimit) {
    channel.slow = true;
    update_pause(channel);
  }
  if (stall < (backlog > kBacklogHardLimit ? kLongestStall : kernel_.config.tick_time)) return;
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(stall).count();
  channel.connection.close();
  channel_failed(channel, Error{"it has not taken any of " + std::to_string(backlog) +
                                " bytes for " + std::to_string(seconds) + " s"});
}

void Connections::handle_written(ConnectionId id, std::size_t count) {
  const auto found = channels_.find(id);
  if (found == channels_.end()) return;
  Channel& channel = *found->second;
  channel.unwritten -= std::min(count, channel.unwritten);
  channel.written_at = kernel_.time.now;
  channel.room = std::min(channel.room + count, kFragmentsInFlight);
  const Outbox& outbox = channel.connection.outbox();
  // The driver would not read from anybody for as long as this peer takes fragments at once.
  if (outbox.waiting() > 0 && std::ranges::count(refills_, id) == 0) refills_.push_back(id);
  if (channel.unwritten <= kBusyBacklog / 2)
    kernel_.congestion.release(
        id, [&](const Term& sender) { return outbox.waiting(sender) <= kBusyLane / 2; });
  if (channel.slow && channel.unwritten < kBacklogLowWater) {
    channel.slow = false;
    update_pause(channel);
  }
}

void Connections::limit_reading(bool limited) {
  if (limited == reading_limited_) return;
  reading_limited_ = limited;
  std::vector<ConnectionId> ids;
  for (const auto& [id, channel] : channels_) ids.push_back(id);
  std::sort(ids.begin(), ids.end());
  for (const ConnectionId id : ids) update_pause(*channels_.at(id));
}

void Connections::update_pause(Channel& channel) {
  const bool pause = channel.slow || reading_limited_;
  if (pause == channel.paused) return;
  channel.paused = pause;
  channel.connection.reading_paused(pause, kernel_.time.now);
  kernel_.effects.emplace_back(PauseReading{channel.id, pause});
  check(channel);
}

void Connections::close_channel(Channel& channel) {
  if (!channel.socket_gone) {
    flush(channel);
    kernel_.effects.emplace_back(CloseConnection{channel.id});
  }
  drop_channel(channel);
}

void Connections::drop_channel(Channel& channel) {
  kernel_.congestion.release(channel.id, [](const Term&) { return true; });
  handshakes_.erase(channel.id);
  own_handshakes_.erase(channel.id);
  channel.connection.close();
  const auto found = channels_.find(channel.id);
  closed_.push_back(std::move(found->second));
  channels_.erase(found);
}

void Connections::log_stranger(const Channel& channel, const std::string& what) {
  kernel_.log_about(std::string(host_of(channel.address)),
                    "a connection from " + channel.address + what);
}

// The users of this host are let in: one of them may be its operator.
void Connections::count_failed_login(const Channel& channel) {
  const std::string host(host_of(channel.address));
  if (host == kThisHost || !logins_.failed(kernel_.time.now, host)) return;
  kernel_.log(LogLevel::warning, host + " came with a wrong cookie " +
                                     std::to_string(LoginLimit::kFailures) +
                                     " times in 10 s: for the rest of them it is refused");
}

void Connections::after_input(Channel& channel) {
  if (!channels_.contains(channel.id)) return;
  if (channel.connection.has_output()) mark_dirty(channel);
  check(channel);
}

// Most time-outs move to later. They are not moved here, but looked at again when they were due.
void Connections::check(Channel& channel) {
  const auto at = channel.connection.next_timeout();
  if (!at || (channel.checked_at && *channel.checked_at <= *at)) return;
  channel.checked_at = *at;
  checks_.push_back({*at, channel.id});
  std::push_heap(checks_.begin(), checks_.end(), later);
  if (checks_.size() < 1'024 || checks_.size() < 4 * channels_.size()) return;
  std::erase_if(checks_, [this](const Check& each) {
    const auto found = channels_.find(each.id);
    return found == channels_.end() || found->second->checked_at != each.at;
  });
  std::make_heap(checks_.begin(), checks_.end(), later);
}

std::optional<Instant> Connections::next_timeout() const {
  if (!refills_.empty()) return kernel_.time.now;
  std::optional<Instant> next;
  if (!checks_.empty()) next = checks_.front().at;
  if (!attempt_deadlines_.empty() && (!next || attempt_deadlines_.begin()->first < *next))
    next = attempt_deadlines_.begin()->first;
  return next;
}

}  // namespace supervisorring
