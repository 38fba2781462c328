// The heap nodes behind Term: one allocation each, counted references, never changed once shared.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstring>
#include <new>
#include <span>

#include "otp/term/node_pool.h"
#include "supervisorring/term.h"

namespace supervisorring::detail {

enum AtomCharacters : std::uint8_t { kAscii, kLatin1, kUnicode };

// Behind Node (supervisorring/term.h) come the Terms that it holds, so that one loop releases any
// node, and then its numbers or bytes:
//   atom                  u64 hash, UTF-8 bytes
//   big_integer           magnitude, little-endian
//   bitstring, fun, record  bytes; a binary whose steps are kViewSteps has a BinaryView instead
//   tuple                 elements
//   list                  elements, tail
//   map                   key, value, ...; u32 positions in key order, unless it is held in it
//   pid                   node; u32 creation, id, serial
//   port                  node; PortNumbers
//   reference             node; u32 creation, u32 words
//   export_fun            module, function; u32 arity
static_assert(sizeof(Node) == 16 && sizeof(Term) == 16 && sizeof(Term::Pair) == 32);

struct PortNumbers {
  std::uint32_t creation;
  std::uint64_t id;
};

struct BinaryView {
  const char* data;
  std::shared_ptr<const void> owner;
};
inline constexpr std::uint16_t kViewSteps = 0xFFFF;
void delete_view(Node* node) noexcept;

[[gnu::always_inline]] inline Node* new_node(TermType type, std::size_t size,
                                             std::size_t bytes_behind, std::uint8_t flag = 0) {
  const std::size_t bytes = sizeof(Node) + bytes_behind;
  const bool small = bytes <= kMostBytes;
  void* place = small ? take_block(steps_of(bytes)) : ::operator new(bytes);
  return ::new (place) Node{{1},
                            static_cast<std::uint32_t>(size),
                            type,
                            flag,
                            static_cast<std::uint16_t>(small ? steps_of(bytes) : 0)};
}
// REQUIRES: nothing refers to the node, and what it refers to has been let go.
inline void delete_node(Node* node) noexcept {
  const std::size_t steps = node->steps;
  if (steps == kViewSteps) [[unlikely]]
    return delete_view(node);
  if (steps != 0) return give_block(node, steps);
  ::operator delete(node);
}

template <class T>
T* behind(Node* node, std::size_t offset = 0) noexcept {
  return reinterpret_cast<T*>(reinterpret_cast<char*>(node + 1) + offset);
}
template <class T>
const T* behind(const Node* node, std::size_t offset = 0) noexcept {
  return reinterpret_cast<const T*>(reinterpret_cast<const char*>(node + 1) + offset);
}

inline constexpr std::size_t kAtomText = sizeof(std::uint64_t);
inline std::uint64_t atom_hash(const Node* node) noexcept { return *behind<std::uint64_t>(node); }
inline std::string_view atom_text(const Node* node) noexcept {
  return {behind<char>(node, kAtomText), node->size};
}

// REQUIRES: `node` is an atom. The same for a reference.
inline Node* new_pid(Term&& node, std::uint32_t id, std::uint32_t serial, std::uint32_t creation) {
  Node* made = new_node(TermType::pid, 0, sizeof(Term) + 3 * sizeof(std::uint32_t));
  ::new (static_cast<void*>(behind<Term>(made))) Term(std::move(node));
  std::uint32_t* numbers = behind<std::uint32_t>(made, sizeof(Term));
  numbers[0] = creation;
  numbers[1] = id;
  numbers[2] = serial;
  return made;
}
// The words are still to be written.
inline Node* new_reference(Term&& node, std::uint32_t creation, std::size_t words) {
  Node* made =
      new_node(TermType::reference, words, sizeof(Term) + sizeof(std::uint32_t) * (1 + words));
  ::new (static_cast<void*>(behind<Term>(made))) Term(std::move(node));
  *behind<std::uint32_t>(made, sizeof(Term)) = creation;
  return made;
}
inline std::uint32_t* reference_words(Node* node) noexcept {
  return behind<std::uint32_t>(node, sizeof(Term)) + 1;
}

inline const std::uint32_t* map_positions(const Node* node) noexcept {
  return behind<std::uint32_t>(node, std::size_t{node->size} * sizeof(Term::Pair));
}
// The i-th pair in key order.
inline const Term::Pair& map_pair(const Node* node, std::size_t i) noexcept {
  return behind<Term::Pair>(node)[node->flag ? i : map_positions(node)[i]];
}

inline bool holds_terms(TermType type) noexcept {
  return type != TermType::atom && type != TermType::big_integer && type != TermType::bitstring &&
         type != TermType::fun && type != TermType::record;
}

// Frees a node whose last reference is gone, and what only it referred to, at any depth.
void free_node(Node* node) noexcept;

// True when that was the last reference.
inline bool drop_reference(Node* node) noexcept {
  if (node->refs.load(std::memory_order_acquire) == 1) return true;
  return node->refs.fetch_sub(1, std::memory_order_acq_rel) == 1;
}

bool is_in_key_order(const Term::Pair* pairs, std::size_t count);
// A map node of `count` pairs, moved from `pairs` and kept in that order; nullptr (and nothing
// moved) when two keys are equal.
Node* new_map_node(Term::Pair* pairs, std::size_t count);

}  // namespace supervisorring::detail

namespace supervisorring {

// The door for the encoder, the decoder and the orders into a Term.
class TermAccess {
 public:
  // Takes over one reference.
  static Term adopt(detail::Node* node) noexcept {
    Term term;
    term.type_ = node->type;
    term.u_.node = node;
    return term;
  }
  // REQUIRES: a type with a node.
  static detail::Node* node(const Term& term) noexcept { return term.u_.node; }
  static void make(Term& term, TermType type) noexcept { term.type_ = term.u_.node->type = type; }
  // REQUIRES: `term` is [], and the value is finite.
  static void set_real(Term& term, double value) noexcept {
    term.type_ = TermType::real;
    term.u_.real = value;
  }
  static std::int64_t integer(const Term& term) noexcept { return term.u_.integer; }
  static double real(const Term& term) noexcept { return term.u_.real; }
  static bool has_node(const Term& term) noexcept { return term.has_node(); }
};

}  // namespace supervisorring
