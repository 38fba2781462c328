#include "otp/dist/frame.h"

#include <algorithm>

#include "otp/dist/wire.h"

namespace supervisorring {

FrameReader::FrameReader(std::size_t max_frame) : max_frame_(std::min(max_frame, kMaxFrame)) {}

void FrameReader::feed(BytesView bytes) {
  if (failed_) return;
  if (!buffer_.empty()) bytes = buffer_.append(bytes);
  rest_ = bytes;
}

FrameStatus FrameReader::next(BytesView& body) {
  if (failed_) return FrameStatus::too_large;
  if (rest_.size() < 4) return keep_rest();
  const std::size_t length = detail::get32(rest_, 0);
  if (length == 0) {
    rest_.remove_prefix(4);
    return FrameStatus::tick;
  }
  if (length > max_frame_) {
    failed_ = true;
    error_.text =
        "frame of " + std::to_string(length) + " bytes, the limit is " + std::to_string(max_frame_);
    buffer_ = Bytes();
    rest_ = BytesView();
    return FrameStatus::too_large;
  }
  if (rest_.size() - 4 < length) return keep_rest();
  body = rest_.substr(4, length);
  rest_.remove_prefix(4 + length);
  return FrameStatus::frame;
}

FrameStatus FrameReader::keep_rest() {
  if (rest_.empty() && buffer_.capacity() > kKeptFrameBuffer) buffer_ = Bytes();
  else if (buffer_.empty()) buffer_ = rest_;
  else buffer_.erase(0, buffer_.size() - rest_.size());  // moves a frame once: then it begins at 0
  rest_ = buffer_;
  return FrameStatus::need_more;
}

void append_frame(Bytes& out, BytesView body) {
  detail::put32(out, static_cast<std::uint32_t>(body.size()));
  out += body;
}

}  // namespace supervisorring
