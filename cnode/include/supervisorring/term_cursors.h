// TermReader and TermWriter: the external term format piece by piece, for direct_codec.h. A change
// to their layouts needs a new kWorkersAbi (worker.h).
//
// Both may decline what the functions of external_format.h would take, and the caller then uses
// those. So neither has error texts.
//
// What each field of a struct needs is inline, since a call from a library into the program costs
// more than the work.
#pragma once

#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "supervisorring/byte_order.h"
#include "supervisorring/term.h"

namespace supervisorring::detail {

// A caller opens at most so many nested containers itself, and handles deeper ones as a Term.
inline constexpr int kMaxCursorDepth = 32;

// The tags of the usual forms.
enum class CursorTag : std::uint8_t {
  real = 70,
  small_integer = 97,
  integer = 98,
  tuple = 104,
  nil = 106,
  list = 108,
  binary = 109,
  map = 116,
  atom = 119,
};
inline constexpr std::size_t kFloatBytes = 1 + sizeof(double);

// Takes the bits of a double. Under -ffast-math a compiler folds std::isfinite() to true, and may
// see through a test of the bits too, so the empty statement hides where they come from.
inline bool is_finite(std::uint64_t bits) {
  constexpr std::uint64_t kExponent = 0x7ffULL << 52;
  asm("" : "+r"(bits));
  return (bits & kExponent) != kExponent;
}

// It faces a peer's bytes, so it checks all bounds. It takes fewer elements and less depth than a
// connection does.
class TermReader {
 public:
  // REQUIRES: a binary. It should begin with the version byte.
  explicit TermReader(const Term& bytes);

  struct Place {
    std::size_t offset = 0;
    std::size_t elements_left = 0;  // that containers may still announce
  };
  Place place() const { return place_; }
  void go_back(Place place) { place_ = place; }
  bool is_at_end() const { return place_.offset == bytes_.size(); }
  bool is_at(CursorTag tag) const { return !is_at_end() && CursorTag(*next()) == tag; }

  // These return nullopt or false if something else is next. The place is then undefined.
  std::optional<std::size_t> open_tuple() { return open<std::uint8_t>(CursorTag::tuple, 1, 0); }
  std::optional<std::size_t> open_map() { return open<std::uint32_t>(CursorTag::map, 2, 0); }
  // It does not take [] or a list of bytes.
  std::optional<std::size_t> open_list() { return open<std::uint32_t>(CursorTag::list, 1, 1); }
  bool close_list() { return is_at(CursorTag::nil) && take(1); }
  // Its text is not checked.
  std::optional<std::string_view> atom() { return sized<std::uint8_t>(CursorTag::atom); }
  bool floats(std::size_t count, std::vector<double>& values);

  // These return false if something else is next, and then change nothing.
  bool binary(std::string& value) {
    const Place start = place_;
    const std::optional<BytesView> bytes = sized<std::uint32_t>(CursorTag::binary);
    if (bytes) value.assign(*bytes);
    else place_ = start;
    return bytes.has_value();
  }
  template <class Integer>
  bool integer(Integer& value) {
    const Place start = place_;
    std::uint8_t small = 0;
    std::int32_t number = 0;
    if (number_behind(CursorTag::small_integer, small)) number = small;
    else if (!number_behind(CursorTag::integer, number)) return false;

    if (std::in_range<Integer>(number)) value = static_cast<Integer>(number);
    else place_ = start;
    return std::in_range<Integer>(number);
  }
  bool real(double& value) {
    const Place start = place_;
    std::uint64_t bits = 0;
    if (!number_behind(CursorTag::real, bits)) return false;

    if (is_finite(bits)) value = std::bit_cast<double>(bits);
    else place_ = start;
    return is_finite(bits);
  }

  // Takes any term. After a failure the bytes are damaged or beyond a limit, and has_failed().
  bool term(Term& term);

  void fail() { has_failed_ = true; }
  bool has_failed() const { return has_failed_; }

 private:
  const char* next() const { return bytes_.data() + place_.offset; }
  bool take(std::size_t size) {
    if (size > bytes_.size() - place_.offset) return false;
    place_.offset += size;
    return true;
  }

  // The place stays if it returns false.
  template <class Number>
  bool number_behind(CursorTag tag, Number& number) {
    const char* const head = next();
    if (!is_at(tag) || !take(1 + sizeof number)) return false;

    std::memcpy(&number, head + 1, sizeof number);
    number = big_endian(number);
    return true;
  }

  template <class Size>
  std::optional<BytesView> sized(CursorTag tag) {
    Size size = 0;
    if (!number_behind(tag, size) || !take(size)) return std::nullopt;
    return BytesView(next() - size, size);
  }

  template <class Size>
  std::optional<std::size_t> open(CursorTag tag, std::size_t terms_in_each, std::size_t tails) {
    Size size = 0;
    if (!number_behind(tag, size)) return std::nullopt;

    const std::uint64_t elements = std::uint64_t{size} * terms_in_each + tails;
    if (elements > place_.elements_left) return std::nullopt;
    place_.elements_left -= elements;
    return size;
  }

  std::shared_ptr<const void> owner_;
  BytesView bytes_;
  Place place_;
  bool has_failed_ = false;
};

// Writes the bytes that external_form() gives for the same term.
class TermWriter {
 public:
  explicit TermWriter(std::size_t expected_bytes = 0);
  TermWriter(const TermWriter&) = delete;
  TermWriter& operator=(const TermWriter&) = delete;

  void open_tuple(std::uint8_t arity) { put(CursorTag::tuple, arity); }
  // The keys have to follow in their order.
  void open_map(std::size_t pairs) { put(CursorTag::map, static_cast<std::uint32_t>(pairs)); }
  // Returns what close_list() needs after the elements.
  std::size_t open_list(std::size_t length);
  void close_list(std::size_t opened, std::size_t length);
  // REQUIRES: valid UTF-8 of at most 255 bytes
  [[gnu::always_inline]] void atom(std::string_view name) {
    put_sized<std::uint8_t>(CursorTag::atom, name);
  }
  void binary(const std::string& bytes) {
    if (bytes.size() <= kBufferBytes / 2) put_sized<std::uint32_t>(CursorTag::binary, bytes);
    else large_binary(bytes);
  }
  void integer(std::int64_t value) {
    if (std::in_range<std::uint8_t>(value)) put(CursorTag::small_integer, std::uint8_t(value));
    else if (std::in_range<std::int32_t>(value)) put(CursorTag::integer, std::uint32_t(value));
    else term(Term::integer(value));
  }
  void real(double value) {
    const auto bits = std::bit_cast<std::uint64_t>(value);
    if (!is_finite(bits)) decline();
    put(CursorTag::real, bits);
  }
  void floats(std::span<const double> values);
  void term(const Term& term);
  void decline() { is_declined_ = true; }

  // Returns what term() has got, apart from numbers, atoms and binaries.
  Term other_terms() const { return Term::list(other_terms_); }
  // Returns nullopt after decline(), after a float that is not finite, and after a term that some
  // member could not decode.
  std::optional<Bytes> take();

 private:
  static constexpr std::size_t kBufferBytes = 4096;

  template <class Number>
  static void put_at(char* place, CursorTag tag, Number number) {
    number = big_endian(number);
    *place = static_cast<char>(tag);
    std::memcpy(place + 1, &number, sizeof number);
  }
  template <class Number>
  void put(CursorTag tag, Number number) {
    put_at(room(1 + sizeof number), tag, number);
  }

  template <class Size>
  [[gnu::always_inline]] void put_sized(CursorTag tag, BytesView bytes) {
    char* const place = room(1 + sizeof(Size) + bytes.size());
    put_at(place, tag, static_cast<Size>(bytes.size()));
    std::memcpy(place + 1 + sizeof(Size), bytes.data(), bytes.size());
  }
  void large_binary(BytesView bytes);

  // REQUIRES: size <= kBufferBytes
  char* room(std::size_t size) {
    if (kBufferBytes - used_ < size) flush();
    used_ += size;
    return buffer_ + (used_ - size);
  }
  void flush();

  Bytes bytes_;
  std::vector<Term> other_terms_;
  bool is_declined_ = false;
  // These bytes follow `bytes_`.
  std::size_t used_ = 0;
  char buffer_[kBufferBytes];
};

}  // namespace supervisorring::detail
