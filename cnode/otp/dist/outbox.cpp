#include "otp/dist/outbox.h"

#include <algorithm>
#include <utility>

#include "otp/dist/limits.h"
#include "otp/dist/wire.h"
#include "otp/term/tags.h"

namespace supervisorring {

void Outbox::add(const ControlMessage& message, const Term& sender, Dialect dialect) {
  if (!dialect.fragments) return encode_control(message, frames_, dialect);
  const std::size_t frame_at = frames_.size();
  encode_control(message, frames_, dialect, &layout_);
  const bool is_small = layout_.attachments.empty() && frames_.size() - frame_at <= kFragment;
  if (is_small && lanes_.empty()) return;
  // A process that has ended is known only by its lane.
  const Term name = !lane_of_ || lanes_.contains(sender) ? sender : lane_of_(sender);
  if (!is_small || lanes_.contains(name)) move_to_lane(frame_at, name);
}

void Outbox::move_to_lane(std::size_t frame_at, const Term& name) {
  constexpr std::size_t kLengthAndTag = 6;
  const std::size_t from = frame_at + kLengthAndTag;
  Message message{frames_.substr(from), std::exchange(layout_.attachments, {})};
  message.first_size = std::max(kFragment, std::min(layout_.control_end, frames_.size()) - from);
  frames_.resize(frame_at);
  message.left = message.encoded.size();
  for (detail::Attachment& attachment : message.attachments) {
    attachment.offset -= from;
    message.left += attachment.binary.bytes().size();
  }
  const auto [lane, is_new] = lanes_.try_emplace(name);
  if (is_new) turns_.push_back(name);
  lane->second.bytes += message.left;
  waiting_ += message.left;
  lane->second.messages.push_back(std::move(message));
}

std::size_t Outbox::cut(std::size_t room) {
  const std::size_t before = frames_.size();
  if (!turns_.empty() && room > 0) frames_.reserve(before + std::min(room, waiting_) + kFragment);
  while (!turns_.empty() && frames_.size() - before < room) {
    Term name = std::move(turns_.front());
    turns_.pop_front();
    Lane& lane = lanes_.at(name);
    const std::size_t size = cut_one(lane.messages.front());
    lane.bytes -= size;
    waiting_ -= size;
    if (lane.messages.front().left == 0) lane.messages.pop_front();
    if (lane.messages.empty()) lanes_.erase(name);
    else turns_.push_back(std::move(name));
  }
  return frames_.size() - before;
}

std::size_t Outbox::cut_one(Message& message) {
  const bool is_first = message.sequence == 0;
  const std::size_t size = std::min(message.left, is_first ? message.first_size : kFragment);
  message.left -= size;
  const std::uint64_t number = 1 + (message.left + kFragment - 1) / kFragment;
  {
    detail::Writer writer(frames_);
    if (is_first && number == 1) {
      writer.put(static_cast<std::uint32_t>(2 + size), detail::VERSION_MAGIC, detail::kDistHeader);
    } else {
      if (is_first) message.sequence = ++last_sequence_;
      writer.put(static_cast<std::uint32_t>(detail::kFragmentHeader + size), detail::VERSION_MAGIC,
                 is_first ? detail::kDistFragHeader : detail::kDistFragCont, message.sequence,
                 number);
    }
  }
  message.copy(size, frames_);
  return size;
}

void Outbox::Message::copy(std::size_t count, Bytes& out) {
  while (count > 0) {
    const bool has_more = attachment < attachments.size();
    const std::size_t until = has_more ? attachments[attachment].offset : encoded.size();
    BytesView piece = BytesView(encoded).substr(at, std::min(until - at, count));
    at += piece.size();
    if (piece.empty()) {
      const BytesView whole = attachments[attachment].binary.bytes();
      piece = whole.substr(at_in_attachment, count);
      at_in_attachment += piece.size();
      if (at_in_attachment == whole.size()) {
        ++attachment;
        at_in_attachment = 0;
      }
    }
    out.append(piece);
    count -= piece.size();
  }
}

std::size_t Outbox::waiting(const Term& sender) const {
  if (lanes_.empty()) return 0;
  const auto lane = lanes_.find(sender);
  return lane == lanes_.end() ? 0 : lane->second.bytes;
}

}  // namespace supervisorring
