// MessageReader: turns the bytes of a distribution connection into whole messages. It follows
// "Distribution Header for fragmented messages" in OTP's External Term Format chapter.
//
// A small frame is returned as a view of what was fed. Fragments and large frames are appended to
// an assembly as they arrive. A message that does not fit the budget is refused alone: its bytes
// are skipped, except for its head.
//
// Invariant: the budget has been charged for the room of every assembly that has not been refused.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "otp/dist/limits.h"
#include "supervisorring/term.h"

namespace supervisorring {

// The memory for incomplete messages, which all connections of a node share.
struct MessageBudget {
  std::size_t limit = kDefaultMaxMessage;
  std::size_t used = 0;
};

class MessageReader {
 public:
  enum class Status : std::uint8_t {
    need_more,
    tick,
    message,  // body() and owner()
    refused,  // body() is its head, and refusal() the cause
    broken,   // error() says how the peer has violated the protocol; this status is final
  };

  explicit MessageReader(std::shared_ptr<MessageBudget> budget) : budget_(std::move(budget)) {}
  ~MessageReader();
  MessageReader(const MessageReader&) = delete;
  MessageReader& operator=(const MessageReader&) = delete;

  // The bytes have to stay until next() needs more. REQUIRES: it does.
  void feed(BytesView bytes) { rest_ = bytes; }
  Status next();

  // These are valid until the next call of next().
  BytesView body() const { return body_; }
  const std::shared_ptr<const void>& owner() const { return owner_; }  // null for a small frame
  Refusal refusal() const { return refusal_; }
  const std::string& error() const { return error_; }

 private:
  struct Assembly {
    Bytes bytes;
    std::size_t charged = 0;
    std::uint64_t fragments_left = 0;  // after the one that is being read
    std::optional<Refusal> refusal;
  };

  std::optional<BytesView> peek(std::size_t count);
  void consume(std::size_t count);
  bool begin_fragment(BytesView header, std::size_t size);
  void reserve(Assembly& assembly, std::uint64_t size);
  void append(Assembly& assembly, BytesView bytes);
  Status finish();
  bool fail(std::string error);

  const std::shared_ptr<MessageBudget> budget_;
  BytesView rest_;
  Bytes partial_;  // the beginning of a small frame or of a header
  bool partial_is_consumed_ = false;
  std::unordered_map<std::uint64_t, Assembly> sequences_;
  Assembly large_frame_;
  Assembly* current_ = nullptr;  // what the frame that is being read belongs to
  std::uint64_t current_sequence_ = 0;
  std::size_t frame_left_ = 0;

  BytesView body_;
  std::shared_ptr<const void> owner_;
  Refusal refusal_ = Refusal::too_large;
  std::string error_;
};

}  // namespace supervisorring
