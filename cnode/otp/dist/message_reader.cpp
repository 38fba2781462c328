#include "otp/dist/message_reader.h"

#include <algorithm>
#include <utility>

#include "otp/dist/wire.h"
#include "otp/term/tags.h"

namespace supervisorring {
namespace {

constexpr std::size_t kLengthBytes = 4;

bool is_fragment(BytesView body) {
  if (body.size() < 2 || static_cast<std::uint8_t>(body[0]) != detail::VERSION_MAGIC) return false;
  const auto tag = static_cast<std::uint8_t>(body[1]);
  return tag == detail::kDistFragHeader || tag == detail::kDistFragCont;
}

}  // namespace

MessageReader::Status MessageReader::next() {
  if (owner_) owner_.reset();
  while (error_.empty()) {
    if (std::exchange(partial_is_consumed_, false)) partial_.clear();
    if (current_ != nullptr) {
      const BytesView piece = rest_.substr(0, frame_left_);
      append(*current_, piece);
      rest_.remove_prefix(piece.size());
      frame_left_ -= piece.size();
      if (frame_left_ > 0) return Status::need_more;
      if (current_->fragments_left == 0) return finish();
      current_ = nullptr;
    }

    auto frame = peek(kLengthBytes);
    if (!frame) return Status::need_more;
    const std::size_t length = detail::get32(*frame, 0);
    frame = peek(kLengthBytes + std::min(length, detail::kFragmentHeader));
    if (!frame) return Status::need_more;
    const BytesView head = frame->substr(kLengthBytes);
    if (is_fragment(head)) {
      if (!begin_fragment(head, length - head.size())) break;
    } else if (length > kFragment) {
      current_ = &large_frame_;
      reserve(large_frame_, length);
      append(large_frame_, head);
    } else {
      frame = peek(kLengthBytes + length);
      if (!frame) return Status::need_more;
      body_ = frame->substr(kLengthBytes);
      consume(frame->size());
      return length == 0 ? Status::tick : Status::message;
    }
    frame_left_ = length - head.size();
    consume(frame->size());
  }
  return Status::broken;
}

// Returns the next bytes in one piece, if they have arrived.
std::optional<BytesView> MessageReader::peek(std::size_t count) {
  if (partial_.empty() && rest_.size() >= count) return rest_.substr(0, count);
  if (partial_.size() < count) {
    const BytesView more = rest_.substr(0, count - partial_.size());
    partial_.append(more);
    rest_.remove_prefix(more.size());
  }
  if (partial_.size() < count) return std::nullopt;
  return BytesView(partial_).substr(0, count);
}

// REQUIRES: `count` is the most that has been peeked at.
void MessageReader::consume(std::size_t count) {
  if (partial_.empty()) rest_.remove_prefix(count);
  else partial_is_consumed_ = true;
}

// The fragments of a message are numbered down to 1, and `size` bytes follow the header.
bool MessageReader::begin_fragment(BytesView header, std::size_t size) {
  if (header.size() < detail::kFragmentHeader) return fail("a fragment without a whole header");
  current_sequence_ = detail::get64(header, 2);
  const std::uint64_t number = detail::get64(header, 10);
  const auto found = sequences_.find(current_sequence_);
  if (static_cast<std::uint8_t>(header[1]) == detail::kDistFragCont) {
    if (found == sequences_.end()) return fail("a fragment of a message that has not begun");
    current_ = &found->second;
    if (number != current_->fragments_left--) return fail("a fragment out of its order");
    return true;
  }
  if (number == 0) return fail("a message of no fragments");
  if (found != sequences_.end()) return fail("a second first fragment of one message");
  if (sequences_.size() >= kMaxSequences)
    return fail("more than " + std::to_string(kMaxSequences) + " incomplete messages");
  current_ = &sequences_[current_sequence_];
  current_->fragments_left = number - 1;
  // All fragments but the last are about equally large. The last one must not tip the estimate over
  // the limit.
  const std::uint64_t others = std::min<std::uint64_t>(number - 1, UINT32_MAX) * size;
  constexpr std::uint64_t kSlack = 1024;
  reserve(*current_,
          std::max(others, std::min<std::uint64_t>(others + size + kSlack, budget_->limit)));
  const char normal_header[] = {static_cast<char>(detail::VERSION_MAGIC), detail::kDistHeader};
  append(*current_, BytesView(normal_header, sizeof normal_header));
  return true;
}

void MessageReader::reserve(Assembly& assembly, std::uint64_t size) {
  budget_->used -= std::exchange(assembly.charged, 0);
  const std::size_t available = budget_->limit + (size <= kSmallMessage ? kLeastMaxMessage : 0);
  if (size <= budget_->limit && budget_->used + size <= available) {
    budget_->used += assembly.charged = size;
    return assembly.bytes.reserve(size);
  }
  assembly.refusal = size > budget_->limit ? Refusal::too_large : Refusal::no_memory;
  assembly.bytes.resize(std::min(assembly.bytes.size(), kKeptHead));
  assembly.bytes.shrink_to_fit();
}

void MessageReader::append(Assembly& assembly, BytesView bytes) {
  const std::size_t size = assembly.bytes.size() + bytes.size();
  // A string grows by doubling.
  if (!assembly.refusal && size > assembly.charged)
    reserve(assembly, std::max(size, std::min(2 * assembly.charged, budget_->limit)));
  assembly.bytes.append(assembly.refusal ? bytes.substr(0, kKeptHead - assembly.bytes.size())
                                         : bytes);
}

MessageReader::Status MessageReader::finish() {
  Assembly done = std::exchange(*current_, {});
  if (std::exchange(current_, nullptr) != &large_frame_) sequences_.erase(current_sequence_);
  budget_->used -= done.charged;
  auto bytes = std::make_shared<const Bytes>(std::move(done.bytes));
  body_ = *bytes;
  owner_ = std::move(bytes);
  refusal_ = done.refusal.value_or(refusal_);
  return done.refusal ? Status::refused : Status::message;
}

bool MessageReader::fail(std::string error) {
  error_ = std::move(error);
  return false;
}

MessageReader::~MessageReader() {
  for (const auto& [id, assembly] : sequences_) budget_->used -= assembly.charged;
  budget_->used -= large_frame_.charged;
}

}  // namespace supervisorring
