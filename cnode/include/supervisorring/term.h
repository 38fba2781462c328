// Term: an immutable Erlang term.
//
// Follows OTP's "External Term Format" chapter for what can be represented, and the
// "Term Comparisons" section of the Reference Manual for the order of terms.
//
// A Term is 16 bytes. Integers of up to 64 bits, floats and [] are held inline; everything else is
// a shared, reference-counted, never-changing heap node. Copying is cheap; a Term may be read and
// copied from any thread.
//
// A function that is asked of the wrong type, as to_int64() of an atom, throws BadTerm. In a worker
// that ends the child, as a badmatch does in Erlang, and nothing else. In a server on demand, it
// fails only the request.
#pragma once

#include <array>
#include <atomic>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <functional>
#include <initializer_list>
#include <iosfwd>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

using Bytes = std::string;           // raw bytes, owned
using BytesView = std::string_view;  // raw bytes, borrowed

enum class TermType : std::uint8_t {
  nil,          // []
  integer,      // fits std::int64_t
  real,         // a float
  big_integer,  // does not fit
  atom,
  reference,
  export_fun,  // fun M:F/A
  fun,         // a closure, kept as its external bytes
  port,
  pid,
  tuple,
  map,
  list,       // one element or more; the tail is [] unless improper
  bitstring,  // a binary is a bitstring of whole bytes
  record,     // a native record of OTP 29, kept as its external bytes
};

namespace detail {

// What every term on the heap begins with. What follows is in otp/term/term_node.h.
struct Node {
  // In a dead node that waits to be freed: the address of the next one.
  std::atomic<std::uint64_t> refs;
  std::uint32_t size;  // elements, pairs, words or bytes
  TermType type;
  // atom: AtomCharacters; big: negative; bitstring: bits in the last byte; map: held in key order
  std::uint8_t flag;
  std::uint16_t steps;  // the size of its block (node_pool.h); 0: too large for the pool
};

}  // namespace detail

// What was expected, and the term that came.
class BadTerm : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

class Term {
 public:
  using Pair = std::pair<Term, Term>;

  Term() noexcept : type_(TermType::nil) { u_.integer = 0; }
  Term(const Term& other) noexcept : type_(other.type_), u_(other.u_) {
    if (has_node()) u_.node->refs.fetch_add(1, std::memory_order_relaxed);
  }
  Term(Term&& other) noexcept : type_(other.type_), u_(other.u_) { other.type_ = TermType::nil; }
  Term& operator=(const Term& other) noexcept {
    Term copy(other);
    swap(copy);
    return *this;
  }
  Term& operator=(Term&& other) noexcept {
    swap(other);
    return *this;
  }
  ~Term() {
    if (has_node()) release();
  }
  void swap(Term& other) noexcept {
    std::swap(type_, other.type_);
    std::swap(u_, other.u_);
  }

  // ---- making ---------------------------------------------------------------------------------
  static Term nil() noexcept { return Term(); }
  static Term integer(std::int64_t value) noexcept;
  static Term unsigned_integer(std::uint64_t value);
  // `magnitude`: little-endian bytes. Becomes an `integer` when it fits one; leading zeros are
  // dropped.
  static Term big(bool negative, BytesView magnitude);
  static Term real(double value);           // a finite number, as floats are in Erlang
  static Term atom(std::string_view utf8);  // valid UTF-8 of at most 255 code points
  static Term boolean(bool value);
  static Term tuple(std::vector<Term> elements);
  static Term tuple(std::initializer_list<Term> elements);
  static Term tuple_taking(std::span<Term> elements);  // moved out of `elements`
  // An empty `elements` gives `tail` itself. A list as tail is joined, so equal lists are equal
  // however built.
  static Term list(std::vector<Term> elements, Term tail = Term());
  static Term list(std::initializer_list<Term> elements);
  static Term string(std::string_view latin1);  // a list of bytes, as "abc" is in Erlang
  static Term binary(BytesView bytes);
  // Does not copy the bytes, which must not change. `owner` keeps them alive, and is released with
  // the last copy of the term, on any thread.
  static Term binary_view(BytesView bytes, std::shared_ptr<const void> owner);
  // 1..8; unused low bits are cleared
  static Term bits(BytesView bytes, unsigned bits_in_last_byte);
  // Pairs put in OTP's key order; of equal keys the last wins.
  static Term map(std::vector<Pair> pairs);
  // Pairs kept in the order given, no two keys equal.
  static Term map_as_received(std::vector<Pair> pairs);
  static Term pid(Term node, std::uint32_t id, std::uint32_t serial, std::uint32_t creation);
  static Term port(Term node, std::uint64_t id, std::uint32_t creation);
  // 1..5 words
  static Term reference(Term node, std::uint32_t creation, std::span<const std::uint32_t> words);
  static Term export_fun(Term module, Term function, std::uint32_t arity);
  static Term fun(BytesView external);     // the whole NEW_FUN_EXT or FUN_EXT, tag included
  static Term record(BytesView external);  // the whole RECORD_EXT, tag included

  // ---- looking --------------------------------------------------------------------------------
  TermType type() const noexcept { return type_; }
  bool is_nil() const noexcept { return type_ == TermType::nil; }
  bool is_integer() const noexcept {
    return type_ == TermType::integer || type_ == TermType::big_integer;
  }
  bool is_int64() const noexcept { return type_ == TermType::integer; }
  bool is_atom() const noexcept { return type_ == TermType::atom; }
  bool is_atom(std::string_view name) const noexcept;
  bool is_tuple() const noexcept { return type_ == TermType::tuple; }
  bool is_tuple(std::size_t arity) const noexcept { return is_tuple() && u_.node->size == arity; }
  // A tuple of `arity` whose first element is the atom `tag`.
  bool is_tagged(std::string_view tag, std::size_t arity) const noexcept;
  // [] too
  bool is_list() const noexcept { return type_ == TermType::list || type_ == TermType::nil; }
  bool is_proper_list() const noexcept;
  bool is_pid() const noexcept { return type_ == TermType::pid; }
  bool is_reference() const noexcept { return type_ == TermType::reference; }
  bool is_port() const noexcept { return type_ == TermType::port; }
  bool is_map() const noexcept { return type_ == TermType::map; }
  bool is_binary() const noexcept;  // a bitstring of whole bytes
  bool is_real() const noexcept { return type_ == TermType::real; }

  // Each throws BadTerm where the term is not of the type that stands beside it.
  std::int64_t to_int64() const;                          // integer
  std::optional<std::int64_t> as_int64() const noexcept;  // nullopt when not a 64-bit integer
  double to_double() const;                               // real
  bool is_negative() const;                               // integer, big_integer
  BytesView magnitude() const;                            // big_integer: little-endian
  std::string_view atom_name() const;                     // atom: UTF-8
  // tuple, list (elements before the tail; [] is 0), map (pairs)
  std::size_t size() const;
  const Term& operator[](std::size_t i) const;        // tuple, list
  std::span<const Term> elements() const;             // tuple, list, []: the elements
  const Term& tail() const;                           // list: [] when proper
  std::span<const Pair> pairs() const;                // map
  const Term* find(const Term& key) const;            // map: nullptr when absent
  const Term* find(std::string_view atom_key) const;  // map: nullptr when absent
  const Term& at(std::string_view atom_key) const;    // map: throws BadTerm when absent
  BytesView bytes() const;                            // bitstring; fun, record: external bytes
  // bitstring: 8 for a binary (also an empty one)
  unsigned bits_in_last_byte() const;
  const Term& node() const;                                // pid, port, reference: an atom
  std::uint32_t creation() const;                          // pid, port, reference
  std::uint32_t pid_id() const;                            // pid
  std::uint32_t pid_serial() const;                        // pid
  std::uint64_t port_id() const;                           // port
  std::span<const std::uint32_t> reference_words() const;  // reference
  const Term& fun_module() const;                          // export_fun
  const Term& fun_function() const;                        // export_fun
  std::uint32_t fun_arity() const;                         // export_fun

  // A list of bytes or code points (or a binary, or an atom) as UTF-8 text; nullopt for anything
  // else.
  std::optional<std::string> as_text() const;

  // OTP's =:=. Maps are equal whatever their order.
  friend bool operator==(const Term& a, const Term& b) noexcept {
    return a.type_ == b.type_ && (a.u_.integer == b.u_.integer || a.equals(b));
  }
  std::size_t hash() const noexcept;

 private:
  bool has_node() const noexcept { return type_ > TermType::real; }
  void release() noexcept;
  bool equals(const Term& other) const noexcept;  // REQUIRES: the same type
  // The first Term in the node, and the numbers that stand behind one.
  const Term* held() const noexcept { return reinterpret_cast<const Term*>(u_.node + 1); }
  const std::uint32_t* numbers() const noexcept {
    return reinterpret_cast<const std::uint32_t*>(held() + 1);
  }
  void expect(bool holds, const char* what) const {
    if (!holds) [[unlikely]]
      throw_bad(what);
  }
  const detail::Node* node_as(TermType type, const char* wanted) const {
    expect(type_ == type, wanted);
    return u_.node;
  }
  [[noreturn, gnu::cold]] void throw_bad(const char* what) const;
  [[noreturn, gnu::cold]] void throw_no_element(std::size_t i) const;
  friend struct detail::Node;
  friend class TermAccess;  // term/term_access.h: the encoder and decoder

  TermType type_;
  union Payload {
    std::int64_t integer;
    double real;
    detail::Node* node;
  } u_;
};

// Below: what is looked at with every message.

inline std::string_view Term::atom_name() const {
  constexpr std::size_t kHash = sizeof(std::uint64_t);  // stands before the text
  expect(is_atom(), "atom_name() of a term that is no atom");
  return {reinterpret_cast<const char*>(u_.node + 1) + kHash, u_.node->size};
}
inline bool Term::is_atom(std::string_view name) const noexcept {
  return is_atom() && u_.node->size == name.size() &&
         (name.empty() || std::memcmp(atom_name().data(), name.data(), name.size()) == 0);
}
inline bool Term::is_tagged(std::string_view tag, std::size_t arity) const noexcept {
  return arity != 0 && is_tuple(arity) && held()->is_atom(tag);
}
inline std::size_t Term::size() const {
  if (is_nil()) return 0;
  expect(is_tuple() || is_map() || is_list(), "size() of a term that is no tuple, list or map");
  return u_.node->size;
}
[[gnu::always_inline]] inline std::span<const Term> Term::elements() const {
  if (is_nil()) return {};
  expect(is_tuple() || is_list(), "elements() of a term that is no tuple or list");
  return {held(), u_.node->size};
}
[[gnu::always_inline]] inline const Term& Term::operator[](std::size_t i) const {
  const std::span<const Term> all = elements();
  if (i >= all.size()) [[unlikely]]
    throw_no_element(i);
  return all[i];
}
inline std::int64_t Term::to_int64() const {
  expect(type_ == TermType::integer, "to_int64() of a term that is no 64-bit integer");
  return u_.integer;
}
inline const Term& Term::node() const {
  expect(is_pid() || is_port() || is_reference(),
         "node() of a term that is no pid, port or reference");
  return *held();
}
inline std::uint32_t Term::creation() const {
  expect(is_pid() || is_port() || is_reference(),
         "creation() of a term that is no pid, port or reference");
  return numbers()[0];
}
inline std::uint32_t Term::pid_id() const {
  expect(is_pid(), "pid_id() of a term that is no pid");
  return numbers()[1];
}
inline std::uint32_t Term::pid_serial() const {
  expect(is_pid(), "pid_serial() of a term that is no pid");
  return numbers()[2];
}
inline std::span<const std::uint32_t> Term::reference_words() const {
  expect(is_reference(), "reference_words() of a term that is no reference");
  return {numbers() + 1, u_.node->size};
}

// OTP's order of terms (`<`, lists:sort/1): -1, 0, 1. 1 and 1.0 compare equal.
int compare(const Term& a, const Term& b);
// The same order, for std::ranges::sort, binary_search and the elements of a std::set.
struct Precedes {
  bool operator()(const Term& a, const Term& b) const { return compare(a, b) < 0; }
};
inline constexpr Precedes precedes;
// The order of keys in a map: as compare(), but an integer sorts before every float.
int compare_exact(const Term& a, const Term& b);

// Erlang syntax, as io_lib:format("~tp", [Term]) writes it but on one line. Pids, references, ports
// and closures print as <node.id.serial>, #Ref<node.w.w.w>, #Port<node.id>, #Fun<...>: for people,
// not for reading back.
std::string to_text(const Term& term);
// At most `limit` bytes and "..." after them: for log lines.
std::string to_text(const Term& term, std::size_t limit);

// GoogleTest prints a term with this. It is a template, so that one of your own takes precedence.
template <std::same_as<Term> T>
void PrintTo(const T& term, std::ostream* out) {  // NOLINT(readability-identifier-naming)
  *out << to_text(term);
}

// Reads one Erlang term ("{ok, [1, 2.5, \"s\", <<1,2:3>>, #{a => b}, 'Quoted', 16#FF, $a, fun
// m:f/1]}"). A final dot is allowed. Errors say where and what was expected. Depth and length are
// limited.
Result<Term> parse_term(std::string_view text);

namespace detail {

// These convert all elements at once, for codec.h. The second returns nullopt unless the term is a
// proper list of floats.
Term list_of_doubles(std::span<const double> values);
std::optional<std::vector<double>> doubles_in(const Term& list);

}  // namespace detail

// Shorthands that make code read like Erlang.
inline Term atom(std::string_view name) { return Term::atom(name); }
template <class... T>
Term tuple(T&&... elements) {
  std::array<Term, sizeof...(T)> all{Term(std::forward<T>(elements))...};
  return Term::tuple_taking(all);
}
inline Term list(std::initializer_list<Term> elements) { return Term::list(elements); }
inline Term integer(std::int64_t value) { return Term::integer(value); }
inline Term binary(BytesView bytes) { return Term::binary(bytes); }

}  // namespace supervisorring

template <>
struct std::hash<supervisorring::Term> {
  // Not noexcept: tables of the GNU library then keep the hash beside each key, and do not walk a
  // term again for each neighbour in its bucket.
  std::size_t operator()(const supervisorring::Term& term) const { return term.hash(); }
};
