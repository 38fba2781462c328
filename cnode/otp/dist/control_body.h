// ControlBody: a cursor over one frame's body, for control_decode.cpp.
//
// It reads the control tuple element by element, then the message behind it, and checks each type.
// After a fault nothing more is read, so a caller looks at ok() once, in the end.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "otp/dist/limits.h"
#include "otp/dist/wire.h"
#include "otp/term/decoder.h"
#include "otp/term/tags.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::detail {

inline constexpr std::size_t kShownTerm = 80;

class ControlBody {
 public:
  enum class Extent : bool { whole, head };
  ControlBody(BytesView bytes, Extent extent) : bytes_(bytes, kMaxFrameElements), extent_(extent) {}

  void share(const std::shared_ptr<const void>& owner) { bytes_.share(owner); }
  bool is_whole() const { return extent_ == Extent::whole; }
  std::optional<Refusal> refusal() const { return bytes_.refusal(); }
  bool ok() const { return !failed_; }
  Error error() && { return std::move(error_); }
  void name(const char* op) { op_ = op; }

  void fail(std::string text) {
    if (failed_) return;
    failed_ = true;
    error_.text = op_ == nullptr ? "control message: " + std::move(text)
                                 : std::string(op_) + ": " + std::move(text);
  }

  // The head of the tuple: arity and operation.
  void head(std::size_t& arity, std::int64_t& op) {
    if (!head_bytes()) return;
    const BytesView rest = bytes_.rest();
    if (byte(0) == SMALL_TUPLE_EXT && rest.size() >= 2) {
      arity = byte(1);
      bytes_.skip(2);
    } else if (byte(0) == LARGE_TUPLE_EXT && rest.size() >= 5) {
      arity = get32(rest, 1);
      bytes_.skip(5);
    } else {
      return fail("expected a tuple after 'p' and 131, got \"" + show_bytes(rest) + "\"");
    }
    if (arity == 0) return fail("expected a tuple that begins with an operation, got {}");
    if (bytes_.rest().size() >= 2 && byte(0) == SMALL_INTEGER_EXT) {
      op = byte(1);
      return bytes_.skip(2);
    }
    Term term;
    any(term);
    if (!ok()) return;
    if (!term.is_int64()) return fail("expected an operation, got " + to_text(term, kShownTerm));
    op = term.to_int64();
  }

  // Each reads the next term to where [] is.
  void any(Term& term) {
    if (!failed_ && !bytes_.read(term)) fail(bytes_.error());
  }
  // The element that the protocol leaves unused: nearly always ''.
  void unused() {
    if (bytes_.rest().size() >= 2 && byte(0) == SMALL_ATOM_UTF8_EXT && byte(1) == 0)
      return bytes_.skip(2);
    Term term;
    any(term);
  }
  void pid(Term& term, const char* what) {
    any(term);
    if (!term.is_pid()) unexpected("a pid", what, term);
  }
  void atom(Term& term, const char* what) {
    any(term);
    if (!term.is_atom()) unexpected("an atom", what, term);
  }
  void pid_or_atom(Term& term, const char* what) {
    any(term);
    if (!term.is_pid() && !term.is_atom()) unexpected("a pid or an atom", what, term);
  }
  void reference(Term& term, const char* what) {
    any(term);
    if (!term.is_reference()) unexpected("a reference", what, term);
  }
  std::uint64_t unlink_id() {
    Term term;
    any(term);
    const bool fits =
        term.is_int64() ? term.to_int64() > 0
                        : term.is_integer() && !term.is_negative() && term.magnitude().size() <= 8;
    if (!fits) return unexpected("an integer from 1 to 2^64-1", "Id", term), 0;
    if (term.is_int64()) return static_cast<std::uint64_t>(term.to_int64());
    std::uint64_t id = 0;
    const BytesView magnitude = term.magnitude();
    for (std::size_t i = magnitude.size(); i-- > 0;)
      id = id << 8 | static_cast<unsigned char>(magnitude[i]);
    return id;
  }
  // What follows the tuple.
  void payload(Term& term) {
    if (failed_) return;
    if (bytes_.rest().empty())
      return fail("expected a message after the control tuple, the frame ends");
    if (has_versions_) {
      if (byte(0) != VERSION_MAGIC)
        return fail("message: expected the version byte 131, found " + std::to_string(byte(0)));
      bytes_.skip(1);
    }
    if (!is_whole()) return payload_head(term);
    if (!bytes_.read(term)) fail("message: " + bytes_.error());
  }
  // The last element of the tuple.
  void reason(Term& term) {
    if (is_whole()) any(term);
  }
  void payload_reason(Term& term) {
    if (is_whole()) payload(term);
  }
  void end() {
    if (!is_whole()) return;
    const std::size_t more = bytes_.rest().size();
    if (more != 0)
      fail("expected the end of the frame, got " + std::to_string(more) + " bytes more");
  }

 private:
  unsigned char byte(std::size_t at) const { return static_cast<unsigned char>(bytes_.rest()[at]); }

  // That is enough to recognize {'$gen_call', From, _} and {Tag, _}.
  void payload_head(Term& term) {
    if (bytes_.rest().size() < 2 || byte(0) != SMALL_TUPLE_EXT || byte(1) < 2 || byte(1) > 3)
      return;
    std::vector<Term> elements(byte(1));
    bytes_.skip(2);
    for (std::size_t i = 0; i + 1 < elements.size(); ++i)
      if (!bytes_.read(elements[i])) return;
    term = Term::tuple(std::move(elements));
  }

  bool head_bytes() {
    const BytesView rest = bytes_.rest();
    if (rest.empty()) return fail("empty frame"), false;
    if (byte(0) == VERSION_MAGIC && rest.size() >= 4 && byte(1) == kDistHeader) {
      if (byte(2) != 0)
        return fail("cached atoms, though DIST_HDR_ATOM_CACHE was not offered"), false;
      has_versions_ = false;
      bytes_.skip(3);
      return true;
    }
    if (rest.size() < 3 || byte(0) != kPassThrough || byte(1) != VERSION_MAGIC) {
      return fail("expected 112 ('p') and 131, got \"" + show_bytes(rest.substr(0, 8)) + "\""),
             false;
    }
    bytes_.skip(2);
    return true;
  }

  [[gnu::noinline, gnu::cold]] void unexpected(const char* expected, const char* what,
                                               const Term& got) {
    if (!failed_)
      fail(std::string("expected ") + expected + " as " + what + ", got " +
           to_text(got, kShownTerm));
  }

  Decoder bytes_;
  const Extent extent_;
  bool has_versions_ = true;  // each term begins with the version byte
  const char* op_ = nullptr;
  bool failed_ = false;
  Error error_;
};

}  // namespace supervisorring::detail
