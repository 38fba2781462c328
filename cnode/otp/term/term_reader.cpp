// The TermReader of supervisorring/term_cursors.h. All but containers is left to the Decoder.
#include <algorithm>
#include <bit>
#include <cmath>

#include "otp/dist/limits.h"
#include "otp/term/decoder.h"
#include "otp/term/extent.h"
#include "supervisorring/term_cursors.h"

namespace supervisorring::detail {

// Each element needs a byte, so no count can make a caller reserve more than the bytes could fill.
TermReader::TermReader(const Term& bytes)
    : owner_(std::make_shared<const Term>(bytes)), bytes_(bytes.bytes()) {
  constexpr std::size_t kRoomForMessage = 1000;
  if (bytes_.starts_with(static_cast<char>(VERSION_MAGIC)))
    place_ = {1, std::min(bytes_.size(), kMaxFrameElements - kRoomForMessage)};
  else bytes_ = {};
}

// Each key passes these two, and a call would return its result through memory.
[[gnu::always_inline]] inline std::optional<BytesView> TermReader::take(
    std::optional<std::size_t> size) {
  if (!size || *size > bytes_.size() - place_.offset) return std::nullopt;
  return BytesView(bytes_.data() + std::exchange(place_.offset, place_.offset + *size), *size);
}

template <class Size>
[[gnu::always_inline]] inline std::optional<std::size_t> TermReader::size_behind(unsigned tag) {
  const std::optional<BytesView> head = take(1 + sizeof(Size));
  if (!head || static_cast<unsigned char>(head->front()) != tag) return std::nullopt;

  Size size = 0;
  std::memcpy(&size, head->data() + 1, sizeof size);
  return big_endian(size);
}

bool TermReader::announce(std::size_t elements) {
  if (elements > place_.elements_left) return false;
  place_.elements_left -= elements;
  return true;
}

std::optional<std::size_t> TermReader::open_tuple() {
  const auto arity = size_behind<std::uint8_t>(SMALL_TUPLE_EXT);
  if (!arity || !announce(*arity)) return std::nullopt;
  return arity;
}

std::optional<std::size_t> TermReader::open_map() {
  const auto pairs = size_behind<std::uint32_t>(MAP_EXT);
  if (!pairs || !announce(2 * *pairs)) return std::nullopt;
  return pairs;
}

std::optional<std::size_t> TermReader::open_list() {
  const auto length = size_behind<std::uint32_t>(LIST_EXT);
  if (!length || !announce(*length + 1)) return std::nullopt;
  return length;
}

bool TermReader::close_list() {
  const std::optional<BytesView> tail = take(1);
  return tail && static_cast<unsigned char>(tail->front()) == NIL_EXT;
}

std::optional<std::string_view> TermReader::atom() {
  return take(size_behind<std::uint8_t>(SMALL_ATOM_UTF8_EXT));
}

std::optional<BytesView> TermReader::binary() {
  return take(size_behind<std::uint32_t>(BINARY_EXT));
}

bool TermReader::floats(std::span<double> values) {
  constexpr std::size_t kSize = 1 + sizeof(double);
  const std::optional<BytesView> bytes = take(values.size() * kSize);
  if (!bytes) return false;

  const char* next = bytes->data();
  for (double& value : values) {
    std::uint64_t bits = 0;
    std::memcpy(&bits, next + 1, sizeof bits);
    value = std::bit_cast<double>(big_endian(bits));
    if (static_cast<unsigned char>(*next) != NEW_FLOAT_EXT || !std::isfinite(value)) return false;
    next += kSize;
  }
  return true;
}

bool TermReader::term(Term& term) {
  Decoder decoder(bytes_, place_.elements_left);
  decoder.share(owner_);
  decoder.skip(place_.offset);
  if (!decoder.read(term) || decoder.extent().depth > kMaxSharedDepth) {
    fail();
    return false;
  }

  place_ = {bytes_.size() - decoder.rest().size(),
            place_.elements_left - decoder.extent().elements};
  return true;
}

bool TermReader::is_at_list_or_map() const {
  if (is_at_end()) return false;
  const auto tag = static_cast<unsigned char>(bytes_[place_.offset]);
  return tag == MAP_EXT || tag == LIST_EXT;
}

}  // namespace supervisorring::detail
