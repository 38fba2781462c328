// Terms to external bytes, as term_to_binary/2 writes them. One loop, a stack of open containers.
#include <bit>

#include "otp/term/tags.h"
#include "otp/term/term_node.h"
#include "otp/term/utf8.h"
#include "otp/term/writer.h"
#include "otp/util/small_stack.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

using namespace detail;

// The low bits of a number, as it is written.
template <class Number>
std::uint8_t u8(Number value) {
  return static_cast<std::uint8_t>(value);
}
template <class Number>
std::uint16_t u16(Number value) {
  return static_cast<std::uint16_t>(value);
}
template <class Number>
std::uint32_t u32(Number value) {
  return static_cast<std::uint32_t>(value);
}

class Encoder {
 public:
  Encoder(Writer& out, AtomEncoding encoding) : out_(out), encoding_(encoding) {}

  void run(const Term& term) {
    run_ = {&term, &term + 1};
    for (;;) {
      while (run_.next != run_.end) write(*run_.next++);
      if (runs_.empty()) return;
      run_ = runs_.take();
    }
  }

 private:
  struct Run {
    const Term* next;
    const Term* end;
  };

  // What nearly every message has is written here, the rest elsewhere: so this stays small.
  [[gnu::always_inline]] void write(const Term& term) {
    switch (term.type()) {
      case TermType::integer: return write_integer(TermAccess::integer(term));
      case TermType::atom: return write_atom(term);
      case TermType::reference: return write_reference(term);
      case TermType::pid: return write_pid(term);
      case TermType::tuple: return write_tuple(term);
      default: return write_other(term);
    }
  }
  [[gnu::noinline]] void write_other(const Term& term) {
    switch (term.type()) {
      case TermType::nil: return out_.put(NIL_EXT);
      case TermType::big_integer: return write_big(term.is_negative(), term.magnitude());
      case TermType::real: return write_float(TermAccess::real(term));
      case TermType::export_fun: return write_export(term);
      case TermType::record:
      case TermType::fun: return out_.bytes(term.bytes());
      case TermType::port: return write_port(term);
      case TermType::map: return write_map(term);
      case TermType::list: return write_list(term);
      case TermType::bitstring: return write_bitstring(term);
      default: return;  // in write()
    }
  }

  void push(const Term* terms, std::size_t count) {
    if (run_.next != run_.end) runs_.push(Run(run_));
    run_ = {terms, terms + count};
  }

  void write_integer(std::int64_t value) {
    if (value >= 0 && value < 256) return out_.put(SMALL_INTEGER_EXT, u8(value));
    if (value >= INT32_MIN && value <= INT32_MAX) return out_.put(INTEGER_EXT, u32(value));
    std::uint64_t left =
        value < 0 ? 0 - static_cast<std::uint64_t>(value) : static_cast<std::uint64_t>(value);
    char magnitude[8];
    std::size_t size = 0;
    for (; left != 0; left >>= 8) magnitude[size++] = static_cast<char>(left & 0xFF);
    write_big(value < 0, BytesView(magnitude, size));
  }

  void write_big(bool negative, BytesView magnitude) {
    put_size(SMALL_BIG_EXT, LARGE_BIG_EXT, magnitude.size());
    out_.put(u8(negative));
    out_.bytes(magnitude);
  }

  void write_float(double value) { out_.put(NEW_FLOAT_EXT, std::bit_cast<std::uint64_t>(value)); }

  // The tag for sizes of one byte, or that for those of four.
  void put_size(Tag small, Tag large, std::size_t size) {
    if (size < 256) out_.put(small, u8(size));
    else out_.put(large, u32(size));
  }

  void write_atom(const Term& atom) {
    const Node* node = TermAccess::node(atom);
    const std::string_view text = atom_text(node);
    if (encoding_ == AtomEncoding::minor_version_1 && node->flag != kUnicode)
      return write_latin1_atom(node, text);
    if (text.size() < 256) out_.put(SMALL_ATOM_UTF8_EXT, u8(text.size()));
    else out_.put(ATOM_UTF8_EXT, u16(text.size()));
    out_.bytes(text);
  }

  void write_latin1_atom(const Node* node, std::string_view text) {
    const bool is_ascii = node->flag == kAscii;
    out_.put(ATOM_EXT, u16(is_ascii ? text.size() : count_code_points(text)));
    if (is_ascii) return out_.bytes(text);
    for (std::size_t at = 0; at < text.size();) out_.put(u8(next_code_point(text, at)));
  }

  void write_pid(const Term& pid) {
    out_.put(NEW_PID_EXT);
    write_atom(pid.node());
    out_.put(pid.pid_id(), pid.pid_serial(), pid.creation());
  }

  void write_port(const Term& port) {
    constexpr std::uint64_t kMostIn28Bits = (1u << 28) - 1;
    const bool is_v4 = port.port_id() > kMostIn28Bits;
    out_.put(is_v4 ? V4_PORT_EXT : NEW_PORT_EXT);
    write_atom(port.node());
    if (is_v4) out_.put(port.port_id(), port.creation());
    else out_.put(u32(port.port_id()), port.creation());
  }

  void write_reference(const Term& reference) {
    const auto words = reference.reference_words();
    out_.put(NEWER_REFERENCE_EXT, u16(words.size()));
    write_atom(reference.node());
    out_.put(reference.creation());
    for (const std::uint32_t word : words) out_.put(word);
  }

  void write_export(const Term& fun) {
    out_.put(EXPORT_EXT);
    write_atom(fun.fun_module());
    write_atom(fun.fun_function());
    write_integer(fun.fun_arity());
  }

  void write_tuple(const Term& tuple) {
    const auto elements = tuple.elements();
    put_size(SMALL_TUPLE_EXT, LARGE_TUPLE_EXT, elements.size());
    push(elements.data(), elements.size());
  }

  void write_map(const Term& map) {
    const auto pairs = map.pairs();
    out_.put(MAP_EXT, u32(pairs.size()));
    // Keys and values lie one after the other
    push(reinterpret_cast<const Term*>(pairs.data()), pairs.size() * 2);
  }

  static bool is_string(const Term& list) {
    constexpr std::size_t kMostInString = 65535;
    if (list.size() > kMostInString || !list.tail().is_nil()) return false;
    for (const Term& element : list.elements()) {
      if (!element.is_int64() || static_cast<std::uint64_t>(TermAccess::integer(element)) > 255)
        return false;
    }
    return true;
  }

  void write_list(const Term& list) {
    const auto elements = list.elements();
    if (is_string(list)) {
      out_.put(STRING_EXT, u16(elements.size()));
      for (const Term& element : elements) out_.put(u8(TermAccess::integer(element)));
      return;
    }
    out_.put(LIST_EXT, u32(elements.size()));

    // Long lists are often of floats, which need no dispatch.
    std::size_t done = 0;
    for (; done < elements.size() && elements[done].is_real(); ++done)
      write_float(TermAccess::real(elements[done]));
    push(elements.data() + done, elements.size() - done + 1);  // the tail stands behind them
  }

  void write_bitstring(const Term& bitstring) {
    const BytesView bytes = bitstring.bytes();
    const bool whole = bitstring.bits_in_last_byte() == 8;
    out_.put(whole ? BINARY_EXT : BIT_BINARY_EXT, u32(bytes.size()));
    if (!whole) out_.put(u8(bitstring.bits_in_last_byte()));
    out_.bytes_of(bitstring);
  }

  Writer& out_;
  AtomEncoding encoding_;
  Run run_{};                 // what is being written
  SmallStack<Run, 16> runs_;  // what follows it
};

}  // namespace

void detail::write_term(Writer& out, const Term& term, AtomEncoding encoding) {
  Encoder(out, encoding).run(term);
}

void encode(const Term& term, AtomEncoding encoding, Bytes& out) {
  Writer writer(out);
  writer.put(VERSION_MAGIC);
  write_term(writer, term, encoding);
}

void encode_body(const Term& term, AtomEncoding encoding, Bytes& out) {
  Writer writer(out);
  write_term(writer, term, encoding);
}

Bytes external_form(const Term& term, AtomEncoding encoding) {
  Bytes out;
  encode(term, encoding, out);
  return out;
}

}  // namespace supervisorring
