// Conversions between a Term and the buffers of erl_interface, for code that uses ei_x_encode_*
// and ei_decode_*. guides/cpp/erl-interface.md turns such a program into a worker.
//
//     #include <supervisorring/ei.h>
//     using namespace supervisorring;
//
//     Term doubled(const Term& number) {
//       const EiBuffer request(number);
//       int index = 0, version = 0;
//       long value = 0;
//       if (ei_decode_version(request->buff, &index, &version) != 0 ||
//           ei_decode_long(request->buff, &index, &value) != 0)
//         return atom("badarg");
//
//       EiBuffer reply;
//       ei_x_encode_long(reply.get(), 2 * value);
//       return from_ei(*reply);
//     }
//
// Mix, rebar3 and our CMake targets find and link erl_interface.
#pragma once

#if !__has_include(<ei.h>)
#error "this needs erl_interface: install erlang-dev, or pass its folder include to the compiler"
#endif
#include <ei.h>

#include <climits>
#include <cstddef>
#include <new>
#include <utility>

#include "supervisorring/external_format.h"

namespace supervisorring {

// An ei_x_buff that frees itself. The first one calls ei_init(). The attribute gives each library
// its own call, as each has its own copy of erl_interface.
class [[gnu::visibility("hidden")]] EiBuffer {
 public:
  // An empty buffer, as from ei_x_new(). Throws std::bad_alloc.
  EiBuffer() {
    static const int kStatus = ei_init();
    if (kStatus != 0 || ei_x_new(&buffer_) != 0) throw std::bad_alloc();
  }
  // The version byte and the term, as ei_xreceive_msg() gives a message. Throws BadTerm if that is
  // more than the 2 GB that a buffer can hold.
  explicit EiBuffer(const Term& term) : EiBuffer() {
    const Bytes bytes = external_form(term);
    if (bytes.size() > kMostBytes) throw BadTerm("the term is too large for an ei_x_buff");
    if (ei_x_append_buf(&buffer_, bytes.data(), static_cast<int>(bytes.size())) != 0)
      throw std::bad_alloc();
  }
  EiBuffer(EiBuffer && other) noexcept : buffer_(std::exchange(other.buffer_, {})) {}
  EiBuffer& operator=(EiBuffer other) noexcept {
    std::swap(buffer_, other.buffer_);
    return *this;
  }
  ~EiBuffer() { ei_x_free(&buffer_); }

  ei_x_buff* get() { return &buffer_; }
  const ei_x_buff& operator*() const { return buffer_; }
  const ei_x_buff* operator->() const { return &buffer_; }

 private:
  // erl_interface adds some spare bytes to the size, in an int.
  static constexpr std::size_t kMostBytes = INT_MAX - 4096;

  ei_x_buff buffer_{};
};

// Returns a copy of the term in the buffer, with or without a version byte. Throws BadTerm unless
// the buffer has exactly one whole term, as after a list without ei_x_encode_empty_list().
inline Term from_ei(const ei_x_buff& buffer) {
  constexpr char kVersionByte = '\x83';
  BytesView bytes(buffer.buff, static_cast<std::size_t>(buffer.index));
  if (bytes.starts_with(kVersionByte)) bytes.remove_prefix(1);

  Result<Decoded> decoded = decode_body(bytes);
  if (!decoded) throw BadTerm("the ei_x_buff has no whole term: " + decoded.error());
  if (decoded->bytes_used < bytes.size())
    throw BadTerm("the ei_x_buff has more than one term, so a header may count too few elements");
  return std::move(decoded->term);
}

}  // namespace supervisorring
