// StatePieces: the external form of a C++ child's state that does not fit one message.
//
// In a handoff it stays with the old instance, which gives it out piece by piece, and the new
// instance collects it. So no other process holds more than a piece, and each of the two nodes
// needs at most thrice its size.
#pragma once

#include <memory>
#include <utility>

#include "otp/dist/limits.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

// Every release takes a message with such a state, and less than 1 MiB around it.
inline constexpr std::size_t kLargestWholeState = kLeastMaxMessage - (1U << 20);
// The child is paused while its state is sent.
inline constexpr std::size_t kLargestState = 1U << 30;
// The allocator reuses blocks of this size, and would map larger ones anew for each copy.
inline constexpr std::size_t kPieceBytes = 2U << 20;
// A handoff has {pieces, Size} in place of {State} at the source, and this atom at the target.
inline constexpr const char* kInPieces = "pieces";

// Its copies share the bytes, so that an event can take them to the child's thread.
class StatePieces {
 public:
  StatePieces() = default;
  explicit StatePieces(Bytes encoded) : bytes_(std::make_shared<Bytes>(std::move(encoded))) {}

  explicit operator bool() const { return bytes_ != nullptr; }
  std::size_t size() const { return bytes_ ? bytes_->size() : 0; }

  // REQUIRES: offset < size()
  Term piece_at(std::size_t offset) const {
    return Term::binary(BytesView(*bytes_).substr(offset, kPieceBytes));
  }

  // The first piece replaces what an earlier attempt has left.
  void add(std::size_t offset, std::size_t total, BytesView piece) {
    if (offset == 0 || !bytes_) bytes_ = std::make_shared<Bytes>();
    bytes_->reserve(total);
    bytes_->append(piece);
  }

  // Decodes the state, and frees the bytes. Throws BadTerm.
  Term take_state() const {
    Result<Term> state = decode_whole(std::exchange(*bytes_, {}));
    if (!state) throw BadTerm("the pieces do not make a state: " + state.error());
    return std::move(state).value();
  }

 private:
  std::shared_ptr<Bytes> bytes_;
};

}  // namespace supervisorring
