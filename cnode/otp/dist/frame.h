// FrameReader: cuts a byte stream into frames of a 4-byte length and a body.
//
// feed() it what was read, then take frames with next() until it needs more. The frames are views
// of what was fed. Only one that is not complete is copied, to a buffer that grows with the bytes
// that have come, not with the length that a frame announces.
#pragma once

#include <string>

#include "otp/dist/limits.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

enum class FrameStatus {
  frame,  // `body` is set
  tick,
  need_more,  // feed more bytes
  too_large,  // over the limit, see error(); final
};

class FrameReader {
 public:
  explicit FrameReader(std::size_t max_frame = kMaxFrame);
  FrameReader(const FrameReader&) = delete;

  // Takes the next bytes of the stream, which have to stay until next() needs more. REQUIRES: that
  // it does.
  void feed(BytesView bytes);
  // The next frame. `body` is valid until next() needs more.
  FrameStatus next(BytesView& body);
  // REQUIRES: next() returned too_large
  const Error& error() const { return error_; }
  // Bytes held of frames that are not complete, or not yet taken.
  std::size_t pending() const { return rest_.size(); }

 private:
  FrameStatus keep_rest();

  std::size_t max_frame_;
  Bytes buffer_;  // begins with a frame that was not complete
  // What has not been returned: of buffer_ or, where that is empty, of what was fed
  BytesView rest_;
  bool failed_ = false;
  Error error_;
};

// Appends one frame; an empty body makes a tick.
void append_frame(Bytes& out, BytesView body);

}  // namespace supervisorring
