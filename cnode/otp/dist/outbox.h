// Outbox: what waits to be written to one peer.
//
// Small messages are frames at once. A large one waits in the lane of its sender, without a copy of
// its binaries, and is cut into fragments as the connection has room. Lanes take turns.
//
// Invariant: the messages of one lane leave in their order. So while a lane is not empty, small
// messages join it too.
#pragma once

#include <cstdint>
#include <deque>
#include <unordered_map>
#include <vector>

#include "otp/dist/control.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class Outbox {
 public:
  // Names the lane of a sender. Senders whose messages must stay in order share one.
  using LaneOf = SharedFunction<Term(const Term& sender)>;

  explicit Outbox(LaneOf lane_of) : lane_of_(std::move(lane_of)) {}

  void add(const ControlMessage& message, const Term& sender, Dialect dialect);
  // Appends fragments to frames(), until `room` bytes of them are reached. Returns their size.
  std::size_t cut(std::size_t room);

  Bytes& frames() { return frames_; }
  const Bytes& frames() const { return frames_; }
  // Bytes in all lanes, and in that of a sender who has one of its own.
  std::size_t waiting() const { return waiting_; }
  std::size_t waiting(const Term& sender) const;

 private:
  struct Message {
    Bytes encoded;  // from the number of cached atoms on
    std::vector<detail::Attachment> attachments;
    std::size_t left = 0;        // of its bytes, attachments included
    std::size_t first_size = 0;  // of the first fragment, which has the whole control tuple
    std::uint64_t sequence = 0;  // 0 until the first fragment is cut
    std::size_t at = 0, attachment = 0, at_in_attachment = 0;

    void copy(std::size_t count, Bytes& out);
  };
  struct Lane {
    std::deque<Message> messages;
    std::size_t bytes = 0;
  };

  void move_to_lane(std::size_t frame_at, const Term& name);
  std::size_t cut_one(Message& message);

  const LaneOf lane_of_;
  Bytes frames_;
  FrameLayout layout_;  // of the message that is being added
  std::unordered_map<Term, Lane> lanes_;
  std::deque<Term> turns_;  // invariant: the name of each lane, once
  std::size_t waiting_ = 0;
  std::uint64_t last_sequence_ = 0;
};

}  // namespace supervisorring
