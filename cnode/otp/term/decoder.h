// Decoder: external bytes to terms: one loop, a stack of open containers instead of recursion.
//
// read() takes one term after the other. Each is written where it belongs. The terms of a container
// go to a tuple of [], which becomes what it is when they are complete.
//
// `owed_` counts the terms that the open containers still wait for. Each needs a byte at least, so
// a count that the remaining bytes cannot pay is refused before anything is made of it.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <memory>

#include "otp/dist/limits.h"
#include "otp/term/atom_cache.h"
#include "otp/term/big_endian.h"
#include "otp/term/extent.h"
#include "otp/term/fun_header.h"
#include "otp/term/number_text.h"
#include "otp/term/tags.h"
#include "otp/term/term_node.h"
#include "otp/util/small_stack.h"
#include "supervisorring/external_format.h"

namespace supervisorring::detail {

class Decoder {
 public:
  Decoder(BytesView bytes, std::size_t most_elements)
      : most_elements_(most_elements),
        start_(reinterpret_cast<const unsigned char*>(bytes.data())),
        at_(start_),
        end_(start_ + bytes.size()) {}

  // The next term, to where [] is. False: error() says why, and nothing more can be read.
  [[gnu::noinline]] bool read(Term& term) {
    owed_ = 1;
    place_ = &term;
    for (;;) {
      switch (read_term()) {
        case Step::failed: return false;
        case Step::opened: continue;
        case Step::value: break;
      }
      for (;;) {
        if (frames_.empty()) return true;
        const Frame& frame = frames_.top();
        if (++place_ != frame.end) break;
        place_ = frame.whole;
        if (frame.kind != Kind::tuple && !close(frame)) return false;
        frames_.pop();
      }
    }
  }

  // Moves past the next term, even if it is too deep or has equal keys. Returns as read() does.
  bool pass_over() {
    keeps_term_ = false;
    Term unused;
    const bool passed = read(unused);
    keeps_term_ = true;
    return passed;
  }

  // Large binaries are then views of the bytes, which `owner` keeps alive. It outlives the decoder.
  void share(const std::shared_ptr<const void>& owner) { owner_ = &owner; }

  BytesView rest() const { return {reinterpret_cast<const char*>(at_), left()}; }
  void skip(std::size_t bytes) { at_ += bytes; }        // REQUIRES: there are so many
  const TermExtent& extent() const { return extent_; }  // of all that has been read
  // Only a failure without one shows that the sender is broken. A BEAM may cause any of these.
  std::optional<Refusal> refusal() const { return refusal_; }
  std::string error() const {
    return "external term: " + fault_ + " at byte " + std::to_string(at_ - start_);
  }

 private:
  enum class Step : std::uint8_t { failed, opened, value };
  enum class Kind : std::uint8_t { tuple, list, map, fun, record };
  struct Frame {
    Kind kind;
    Term* whole;                  // where the container is; until it is complete, a tuple
    Term* end;                    // behind its last term
    const unsigned char* begins;  // fun, record: its tag
    std::size_t more_lists;       // list: those that continue it, each the tail of the one before
  };

  [[gnu::noinline, gnu::cold]] Step fail(std::string fault) {
    fault_ = std::move(fault);
    return Step::failed;
  }
  [[gnu::noinline, gnu::cold]] Step refuse(const char* before, std::size_t number,
                                           const char* after) {
    return fail(before + std::to_string(number) + after);
  }
  // REQUIRES: *place_ is []
  Step give(Term&& term) {
    ::new (static_cast<void*>(place_)) Term(std::move(term));
    return Step::value;
  }

  std::size_t left() const { return static_cast<std::size_t>(end_ - at_); }
  [[gnu::always_inline]] bool has(std::size_t size) { return left() >= size ? true : lacks(size); }
  [[gnu::noinline, gnu::cold]] bool lacks(std::size_t size) {
    fault_ = "cut short: expected " + std::to_string(size) + " more bytes, there are " +
             std::to_string(left());
    return false;
  }
  template <class T>
  T number() {  // REQUIRES: has(sizeof(T))
    T value;
    std::memcpy(&value, at_, sizeof(T));
    at_ += sizeof(T);
    return big_endian(value);
  }
  BytesView take(std::size_t size) {  // REQUIRES: has(size)
    const BytesView bytes(reinterpret_cast<const char*>(at_), size);
    at_ += size;
    return bytes;
  }

  // What nearly every message has is read here, the rest elsewhere: so this stays small.
  [[gnu::always_inline]] Step read_term() {
    if (!has(1)) return Step::failed;
    --owed_;
    const unsigned tag = *at_++;
    switch (tag) {
      case SMALL_ATOM_UTF8_EXT: return give_atom(tag);
      case NEW_PID_EXT: return read_pid(tag);
      case NEWER_REFERENCE_EXT: return read_reference(tag);
      case SMALL_TUPLE_EXT: return has(1) ? open_tuple(number<std::uint8_t>()) : Step::failed;
      case SMALL_INTEGER_EXT: return read_small_integer();
      default: return read_other(tag);
    }
  }
  [[gnu::noinline]] Step read_other(unsigned tag) {
    const unsigned char* begins = at_ - 1;
    switch (tag) {
      case INTEGER_EXT: return read_integer();
      case FLOAT_EXT: return read_text_float();
      case NEW_FLOAT_EXT: return read_float();
      case ATOM_EXT:
      case ATOM_UTF8_EXT:
      case SMALL_ATOM_EXT: return give_atom(tag);
      case REFERENCE_EXT: return read_old_reference();
      case NEW_REFERENCE_EXT: return read_reference(tag);
      case PORT_EXT:
      case NEW_PORT_EXT:
      case V4_PORT_EXT: return read_port(tag);
      case PID_EXT: return read_pid(tag);
      case LARGE_TUPLE_EXT: return has(4) ? open_tuple(number<std::uint32_t>()) : Step::failed;
      case MAP_EXT: return read_map();
      case NIL_EXT: return give(Term());
      case STRING_EXT: return read_string();
      case LIST_EXT: return read_list();
      case BINARY_EXT: return read_binary();
      case BIT_BINARY_EXT: return read_bit_binary();
      case SMALL_BIG_EXT: return has(1) ? read_big(number<std::uint8_t>()) : Step::failed;
      case LARGE_BIG_EXT: return has(4) ? read_big(number<std::uint32_t>()) : Step::failed;
      case NEW_FUN_EXT: return read_new_fun(begins);
      case FUN_EXT: return read_fun(begins);
      case EXPORT_EXT: return read_export();
      case RECORD_EXT: return read_record(begins);
      case COMPRESSED: return fail("COMPRESSED (80) is not accepted");
      case ATOM_CACHE_REF:
        return fail("ATOM_CACHE_REF (82) is not accepted: no atom cache was agreed on");
      default: refusal_ = Refusal::unknown_tag; return fail("unknown tag " + std::to_string(tag));
    }
  }

  Step read_small_integer() {
    if (!has(1)) return Step::failed;
    return give(Term::integer(number<std::uint8_t>()));
  }
  Step read_integer() {
    if (!has(4)) return Step::failed;
    return give(Term::integer(static_cast<std::int32_t>(number<std::uint32_t>())));
  }
  Step read_float() {
    if (!has(8)) return Step::failed;
    const double value = std::bit_cast<double>(number<std::uint64_t>());
    if (!std::isfinite(value)) return fail("a float that is not finite");
    return give(Term::real(value));
  }
  Step read_text_float() {  // "%.20e" in 31 bytes, zeros behind
    if (!has(31)) return Step::failed;
    BytesView text = take(31);
    text = text.substr(0, text.find('\0'));
    const auto value = float_from_text(text);
    if (!value) return fail("FLOAT_EXT that is no finite float");
    return give(Term::real(*value));
  }
  Step read_big(std::size_t size) {
    if (!has(1 + size)) return Step::failed;
    const bool negative = number<std::uint8_t>() != 0;
    extent_.integer_bytes = std::max(extent_.integer_bytes, size);
    return give(Term::big(negative, take(size)));
  }

  Step give_atom(unsigned tag) {
    Term atom = read_atom(tag);
    return atom.is_nil() ? Step::failed : give(std::move(atom));
  }
  // []: there is none, and fault_ says so.
  Term read_atom() { return has(1) ? read_atom(*at_++) : Term(); }
  Term read_atom(unsigned tag) {
    if (tag == SMALL_ATOM_UTF8_EXT && at_ != end_ && *at_ < left()) [[likely]] {
      const BytesView text(reinterpret_cast<const char*>(at_ + 1), *at_);
      if (Node* const node = known_atom(text)) [[likely]] {
        at_ += 1 + text.size();
        return TermAccess::adopt(node);
      }
    }
    return read_any_atom(tag);
  }
  [[gnu::noinline]] Term read_any_atom(unsigned tag) {
    const bool is_small = tag == SMALL_ATOM_UTF8_EXT || tag == SMALL_ATOM_EXT;
    if (!is_small && tag != ATOM_EXT && tag != ATOM_UTF8_EXT) {
      fault_ = "expected an atom, found tag " + std::to_string(tag);
      return Term();
    }
    if (!has(is_small ? 1 : 2)) return Term();
    const std::size_t size = is_small ? number<std::uint8_t>() : number<std::uint16_t>();
    if (!has(size)) return Term();
    AtomFault fault;
    const BytesView text = take(size);
    Term atom = tag == ATOM_EXT || tag == SMALL_ATOM_EXT ? atom_from_latin1(text, fault)
                                                         : atom_from_utf8(text, fault);
    if (atom.is_nil())
      fault_ = fault == AtomFault::too_long ? "an atom of more than 255 characters"
                                            : "an atom that is not UTF-8";
    return atom;
  }

  Step read_old_reference() {
    Term node = read_atom();
    if (node.is_nil() || !has(5)) return Step::failed;
    const std::uint32_t word = number<std::uint32_t>();
    return give(Term::reference(std::move(node), number<std::uint8_t>(), std::span(&word, 1)));
  }
  Step read_reference(unsigned tag) {
    if (!has(2)) return Step::failed;
    const std::size_t count = number<std::uint16_t>();
    if (count < 1 || count > 5) return refuse("a reference of ", count, " words, expected 1 to 5");
    Term node = read_atom();
    const bool newer = tag == NEWER_REFERENCE_EXT;
    if (node.is_nil() || !has((newer ? 4 : 1) + 4 * count)) return Step::failed;
    const std::uint32_t creation = newer ? number<std::uint32_t>() : number<std::uint8_t>();
    Node* const made = new_reference(std::move(node), creation, count);
    for (std::size_t i = 0; i < count; ++i) reference_words(made)[i] = number<std::uint32_t>();
    return give(TermAccess::adopt(made));
  }
  Step read_port(unsigned tag) {
    Term node = read_atom();
    if (node.is_nil() || !has((tag == V4_PORT_EXT ? 8 : 4) + (tag == PORT_EXT ? 1 : 4)))
      return Step::failed;
    const std::uint64_t id = tag == V4_PORT_EXT ? number<std::uint64_t>() : number<std::uint32_t>();
    const std::uint32_t creation =
        tag == PORT_EXT ? number<std::uint8_t>() : number<std::uint32_t>();
    return give(Term::port(std::move(node), id, creation));
  }
  Step read_pid(unsigned tag) {
    Term node = read_atom();
    if (node.is_nil() || !has(tag == PID_EXT ? 9 : 12)) return Step::failed;
    const std::uint32_t id = number<std::uint32_t>();
    const std::uint32_t serial = number<std::uint32_t>();
    const std::uint32_t creation =
        tag == PID_EXT ? number<std::uint8_t>() : number<std::uint32_t>();
    return give(TermAccess::adopt(new_pid(std::move(node), id, serial, creation)));
  }
  Step read_export() {
    Term module = read_atom();
    if (module.is_nil()) return Step::failed;
    Term function = read_atom();
    if (function.is_nil() || !has(2)) return Step::failed;
    if (*at_++ != SMALL_INTEGER_EXT) return fail("the arity of EXPORT_EXT is no SMALL_INTEGER_EXT");
    return give(Term::export_fun(std::move(module), std::move(function), number<std::uint8_t>()));
  }

  Step read_binary() {
    if (!has(4)) return Step::failed;
    const std::size_t size = number<std::uint32_t>();
    if (!has(size)) return Step::failed;
    // A view keeps all the bytes alive, so it has to be a good part of them.
    constexpr std::size_t kLeastPart = 16;
    const bool shares = owner_ && size >= static_cast<std::size_t>(end_ - start_) / kLeastPart;
    return give(shares ? Term::binary_view(take(size), *owner_) : Term::binary(take(size)));
  }
  Step read_bit_binary() {
    if (!has(5)) return Step::failed;
    const std::size_t size = number<std::uint32_t>();
    const unsigned bits = number<std::uint8_t>();
    if (bits > 8 || (bits == 0) != (size == 0))
      return fail("BIT_BINARY_EXT of " + std::to_string(size) + " bytes with " +
                  std::to_string(bits) + " bits in the last");
    return has(size) ? give(Term::bits(take(size), bits == 0 ? 8 : bits)) : Step::failed;
  }

  // Opens a container of `count` terms, at least 1.
  Step open(Kind kind, std::size_t count, const unsigned char* begins = nullptr) {
    if (frames_.size() >= kMaxTermDepth && keeps_term_) [[unlikely]] {
      refusal_ = Refusal::too_deep;
      return refuse("nested deeper than ", kMaxTermDepth, "");
    }
    extent_.depth = std::max(extent_.depth, frames_.size() + 1);
    if (!owe(count)) return Step::failed;
    Term* const whole = place_;
    place_ = make_room(count);
    frames_.push(Frame{kind, whole, place_ + count, begins, 0});
    return Step::opened;
  }
  // A tuple of [] at place_. Returns the first.
  Term* make_room(std::size_t count) {
    Node* const node = new_node(TermType::tuple, count, count * sizeof(Term));
    Term* const first = behind<Term>(node);
    std::uninitialized_default_construct_n(first, count);
    give(TermAccess::adopt(node));
    return first;
  }
  bool count(std::size_t more) {
    extent_.elements += more;
    if (extent_.elements <= most_elements_) [[likely]]
      return true;
    refusal_ = Refusal::too_many_elements;
    refuse("more than ", most_elements_, " elements, which is the limit");
    return false;
  }
  bool owe(std::size_t count_of_terms) {
    constexpr std::size_t kMostInNode = 0xFFFF'FFFF;
    owed_ += count_of_terms;
    if (owed_ <= std::min(left(), kMostInNode)) [[likely]]
      return count(count_of_terms);
    refuse("cut short: ", owed_, " terms announced, which is more than there are bytes");
    return false;
  }

  Step open_tuple(std::size_t arity) {
    return arity == 0 ? give(Term::tuple({})) : open(Kind::tuple, arity);
  }

  Step read_map() {
    if (!has(4)) return Step::failed;
    const std::size_t pairs = number<std::uint32_t>();
    return pairs == 0 ? give(Term::map({})) : open(Kind::map, 2 * pairs);
  }

  Step read_string() {
    if (!has(2)) return Step::failed;
    const std::size_t size = number<std::uint16_t>();
    if (!has(size)) return Step::failed;
    return count(size) ? give(Term::string(take(size))) : Step::failed;
  }
  Step read_list() {
    if (!has(4)) return Step::failed;
    const std::size_t count = number<std::uint32_t>();
    if (count == 0) return owe(1) ? Step::opened : Step::failed;  // it is what stands as its tail
    const bool at_tail =
        !frames_.empty() && frames_.top().kind == Kind::list && place_ + 1 == frames_.top().end;
    if (!at_tail) {
      const Step step = open(Kind::list, count + 1);
      if (step == Step::opened) read_leading_floats(count);
      return step;
    }
    if (!owe(count + 1)) return Step::failed;
    place_ = make_room(count + 1);
    frames_.top().end = place_ + count + 1;
    ++frames_.top().more_lists;
    return Step::opened;
  }

  // Long lists are often of floats, which this loop reads several times as fast as read(). It
  // leaves anything else to that, and so also each error.
  void read_leading_floats(std::size_t most) {
    constexpr std::size_t kSize = 1 + sizeof(double);
    const unsigned char* const first = at_;
    Term* const terms = place_;
    most = std::min(most, left() / kSize);

    std::size_t count = 0;
    for (; count < most && first[count * kSize] == NEW_FLOAT_EXT; ++count) {
      std::uint64_t bits = 0;
      std::memcpy(&bits, first + count * kSize + 1, sizeof bits);
      const auto value = std::bit_cast<double>(big_endian(bits));
      if (!std::isfinite(value)) break;
      TermAccess::set_real(terms[count], value);
    }

    at_ += count * kSize;
    place_ += count;
    owed_ -= count;
  }

  // A closure's parts are decoded to check them, then dropped: the bytes are what is kept.
  Step read_new_fun(const unsigned char* begins) {
    if (!has(4)) return Step::failed;
    const std::size_t size = number<std::uint32_t>();
    if (size < 4 + 1 + 16 + 4 + 4 || !has(size - 4))
      return fail("NEW_FUN_EXT of " + std::to_string(size) + " bytes, there are " +
                  std::to_string(left() + 4));
    take(1 + 16 + 4);
    ++open_funs_;
    return open(Kind::fun, number<std::uint32_t>() + std::size_t{4}, begins);
  }
  Step read_fun(const unsigned char* begins) {
    if (!has(4)) return Step::failed;
    ++open_funs_;
    return open(Kind::fun, number<std::uint32_t>() + std::size_t{4}, begins);
  }

  // RECORD_EXT, count, whether it is exported, module, name, keys, values. Kept as a closure is.
  Step read_record(const unsigned char* begins) {
    if (!has(5)) return Step::failed;
    const std::size_t fields = number<std::uint32_t>();
    take(1);
    extent_.has_record = true;
    ++open_funs_;
    return open(Kind::record, 2 + 2 * fields, begins);
  }

  // What *frame.whole is instead of a tuple.
  bool close(const Frame& frame) {
    switch (frame.kind) {
      case Kind::list: return close_list(frame);
      case Kind::map: return !keeps_term_ || close_map(frame);
      case Kind::fun: return close_fun(frame);
      case Kind::record: return close_record(frame);
      case Kind::tuple: break;
    }
    return true;
  }
  bool close_list(const Frame& frame) {
    if (frame.more_lists != 0 || frame.end[-1].type() == TermType::list) return join(frame);
    Node* const node = TermAccess::node(*frame.whole);
    --node->size;  // the tail
    TermAccess::make(*frame.whole, TermType::list);
    return true;
  }
  bool join(const Frame& frame) {
    std::vector<Term> all;
    Term part = std::move(*frame.whole);
    for (std::size_t lists = frame.more_lists + 1; lists > 0; --lists) {
      const std::span<Term> terms(behind<Term>(TermAccess::node(part)), part.size());
      all.insert(all.end(), std::make_move_iterator(terms.begin()),
                 std::make_move_iterator(terms.end() - 1));
      part = Term(std::move(terms.back()));
    }
    if (all.size() + (part.is_list() ? part.size() : 0) > 0xFFFF'FFFF) {
      fault_ = "a list of more than 2^32 - 1 elements";
      return false;
    }
    give(Term::list(std::move(all), std::move(part)));
    return true;
  }
  bool close_map(const Frame& frame) {
    Node* const node = TermAccess::node(*frame.whole);
    const std::size_t pairs = node->size / 2;
    if (is_in_key_order(behind<Term::Pair>(node), pairs)) {
      node->size = static_cast<std::uint32_t>(pairs);
      node->flag = 1;
      TermAccess::make(*frame.whole, TermType::map);
      return true;
    }
    Node* const map = new_map_node(behind<Term::Pair>(node), pairs);
    if (map == nullptr) {
      refusal_ = Refusal::equal_keys;
      fault_ = "a map with two equal keys (0.0 and -0.0 count as equal)";
      return false;
    }
    *frame.whole = TermAccess::adopt(map);
    return true;
  }
  bool close_fun(const Frame& frame) {
    const BytesView external(reinterpret_cast<const char*>(frame.begins),
                             static_cast<std::size_t>(at_ - frame.begins));
    const bool is_new = *frame.begins == NEW_FUN_EXT;
    const Term* parts = behind<Term>(TermAccess::node(*frame.whole));
    // NEW_FUN_EXT: module, index, uniq, pid; FUN_EXT: pid, module, index, uniq
    const Term& pid = parts[is_new ? 3 : 0];
    const Term* names = parts + (is_new ? 0 : 1);
    if (!pid.is_pid() || !names[0].is_atom() || !names[1].is_int64() || !names[2].is_int64() ||
        (is_new && get32(external, 1) + std::size_t{1} != external.size())) {
      fault_ = "a malformed closure";
      return false;
    }
    return put_bytes(frame, Term::fun);
  }
  bool close_record(const Frame& frame) {
    const std::span<const Term> parts = frame.whole->elements();
    const std::span<const Term> names = parts.first(2 + (parts.size() - 2) / 2);
    if (!std::ranges::all_of(names, [](const Term& name) { return name.is_atom(); })) {
      fault_ = "a malformed record";
      return false;
    }
    return put_bytes(frame, Term::record);
  }
  // One within another is not copied: that would take quadratic time.
  bool put_bytes(const Frame& frame, Term (*make)(BytesView)) {
    const BytesView external(reinterpret_cast<const char*>(frame.begins),
                             static_cast<std::size_t>(at_ - frame.begins));
    const std::uint64_t place = reinterpret_cast<std::uint64_t>(frame.begins);
    const bool outermost = --open_funs_ == 0;
    *frame.whole =
        make(outermost ? external : BytesView(reinterpret_cast<const char*>(&place), sizeof place));
    return true;
  }

  std::string fault_;
  const std::shared_ptr<const void>* owner_ = nullptr;
  const std::size_t most_elements_;
  TermExtent extent_;
  std::optional<Refusal> refusal_;
  bool keeps_term_ = true;
  const unsigned char* start_;
  const unsigned char* at_;
  const unsigned char* end_;
  std::size_t owed_ = 1;
  std::size_t open_funs_ = 0;
  Term* place_ = nullptr;  // of the next term
  SmallStack<Frame, 12> frames_;
};

}  // namespace supervisorring::detail
