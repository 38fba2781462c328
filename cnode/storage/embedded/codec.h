// The binary encoding of the embedded store's rows and messages.
//
// A type lists its fields once, in a function `fields(io, value)`, for Encoder and Decoder. Numbers
// are LEB128. A string or a vector follows its length, and an optional follows a boolean. A sealed
// encoding ends in eight bytes of checksum, least significant first.
#pragma once

#include <array>
#include <concepts>
#include <type_traits>

#include "storage/embedded/clock.h"
#include "storage/interface/types.h"

namespace supervisorring::store {

// T or const T.
template <class Given, class T>
concept Is = std::same_as<std::remove_const_t<Given>, T>;
template <class T>
concept Scalar = std::is_integral_v<T> || std::is_enum_v<T>;

void fields(auto& io, Is<Key> auto& key) { io(key.name, key.part); }
void fields(auto& io, Is<Dot> auto& dot) { io(dot.writer, dot.sequence); }
void fields(auto& io, Is<SideRow> auto& row) { io(row.name, row.due, row.bytes); }

class Encoder {
 public:
  explicit Encoder(std::size_t expected_bytes = 96) { bytes_.reserve(expected_bytes); }
  void operator()(const auto&... values) { (put(values), ...); }

  void pad(std::size_t unit) { bytes_.resize((bytes_.size() + unit - 1) / unit * unit); }
  std::string take() { return std::move(bytes_); }
  std::string seal(Checksum seed = {}) {
    const auto checksum = static_cast<std::uint64_t>(checksum_of(bytes_, seed));
    for (int shift = 0; shift < 64; shift += 8) bytes_ += static_cast<char>(checksum >> shift);
    return take();
  }

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (Scalar<T>) {
      auto number = static_cast<std::uint64_t>(value);
      if (number < 0x80) return bytes_.push_back(static_cast<char>(number));
      std::array<char, 10> digits{};
      std::size_t count = 0;
      for (; number >= 0x80; number >>= 7) digits[count++] = static_cast<char>(number | 0x80);
      digits[count++] = static_cast<char>(number);
      bytes_.append(digits.data(), count);
    } else {
      fields(*this, value);
    }
  }
  void put(const std::string& text) {
    put(text.size());
    bytes_ += text;
  }
  void put(const Clock& clock) { put(clock.dots()); }
  template <class T>
  void put(const std::vector<T>& items) {
    put(items.size());
    for (const T& item : items) put(item);
  }
  template <class T>
  void put(const std::optional<T>& item) {
    put(item.has_value());
    if (item) put(*item);
  }
  template <class T>
  void put(const std::shared_ptr<const T>& item) {
    put(item != nullptr);
    if (item) put(*item);
  }

  std::string bytes_;
};

// After an error it reads zeros, and is_done() stays false.
class Decoder {
 public:
  explicit Decoder(std::string_view bytes) : rest_(bytes) {}
  static Decoder unseal(std::string_view sealed, Checksum seed = {}) {
    Decoder decoder(sealed.substr(0, sealed.size() - std::min<std::size_t>(8, sealed.size())));
    std::uint64_t checksum = 0;
    for (std::size_t at = sealed.size(); at-- > decoder.rest_.size();)
      checksum = checksum << 8 | static_cast<unsigned char>(sealed[at]);
    if (Checksum{checksum} != checksum_of(decoder.rest_, seed)) decoder.fail();
    return decoder;
  }
  void operator()(auto&... values) { (get(values), ...); }

  void skip_padding() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of('\0'), rest_.size()));
  }
  bool is_done() const { return !failed_ && rest_.empty(); }
  void fail() {
    failed_ = true;
    rest_ = {};
  }

 private:
  std::uint64_t number() {
    std::uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest_.front());
      rest_.remove_prefix(1);
      value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    fail();
    return 0;
  }
  template <class T>
  void get(T& value) {
    if constexpr (Scalar<T>) value = static_cast<T>(number());
    else fields(*this, value);
  }
  void get(std::string& text) {
    const std::uint64_t size = number();
    if (size > rest_.size()) return fail();
    text = rest_.substr(0, size);
    rest_.remove_prefix(size);
  }
  void get(Clock& clock) {
    for (std::uint64_t left = number(); left > 0 && !failed_; --left) {
      Dot dot;
      get(dot);
      clock.raise(dot);
    }
  }
  template <class T>
  void get(std::vector<T>& items) {
    constexpr std::uint64_t kMostReserved = 256;  // The count may be a lie.
    std::uint64_t left = number();
    items.reserve(std::min(left, kMostReserved));
    for (; left > 0 && !failed_; --left) get(items.emplace_back());
  }
  template <class T>
  void get(std::optional<T>& item) {
    if (number() != 0) get(*(item = T{}));
  }
  template <class T>
  void get(std::shared_ptr<const T>& item) {
    if (number() == 0) return;
    auto read = std::make_shared<T>();
    get(*read);
    item = std::move(read);
  }

  std::string_view rest_;
  bool failed_ = false;
};

}  // namespace supervisorring::store
