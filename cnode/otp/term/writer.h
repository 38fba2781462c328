// Writer: collects small pieces for a string, which then grows a kilobyte at a time.
#pragma once

#include <cstring>
#include <vector>

#include "otp/term/big_endian.h"
#include "supervisorring/external_format.h"

namespace supervisorring::detail {

// The bytes of a large binary, which were left out of the output at this offset.
struct Attachment {
  std::size_t offset;
  Term binary;
};

class Writer {
 public:
  explicit Writer(Bytes& out) : out_(out) {}
  ~Writer() { flush(); }
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  // Big-endian numbers, one after the other.
  template <class... Numbers>
  [[gnu::always_inline]] void put(Numbers... numbers) {
    char* place = room((sizeof(Numbers) + ...));
    ((place = put_at(place, numbers)), ...);
  }
  void bytes(BytesView bytes) {
    if (bytes.size() > kBuffer) {
      flush();
      // With room for what follows, which would otherwise copy all of it once more
      out_.reserve(out_.size() + bytes.size() + 64 * kBuffer);
      out_.append(bytes);
    } else if (!bytes.empty()) {
      std::memcpy(room(bytes.size()), bytes.data(), bytes.size());
    }
  }
  // From now on, large binaries are listed there and not copied.
  void attach_to(std::vector<Attachment>& attachments) { attachments_ = &attachments; }
  void bytes_of(const Term& binary) {
    if (attachments_ == nullptr || binary.bytes().size() < kLeastAttached)
      return bytes(binary.bytes());
    flush();
    attachments_->push_back({out_.size(), binary});
  }
  std::size_t size() const { return out_.size() + used_; }
  [[gnu::noinline]] void flush() {
    out_.append(buffer_, used_);
    used_ = 0;
  }

 private:
  static constexpr std::size_t kBuffer = 1024;
  static constexpr std::size_t kLeastAttached = 32 * 1024;

  template <class Number>
  static char* put_at(char* place, Number number) {
    number = big_endian(number);
    std::memcpy(place, &number, sizeof(Number));
    return place + sizeof(Number);
  }
  [[gnu::always_inline]] char* room(std::size_t size) {  // REQUIRES: size <= kBuffer
    if (kBuffer - used_ < size) [[unlikely]]
      flush();
    char* place = buffer_ + used_;
    used_ += size;
    return place;
  }

  Bytes& out_;
  std::vector<Attachment>* attachments_ = nullptr;
  std::size_t used_ = 0;
  char buffer_[kBuffer];
};

// As encode_body().
void write_term(Writer& out, const Term& term, AtomEncoding encoding);

}  // namespace supervisorring::detail
