#include "otp/term/atom_cache.h"

#include <algorithm>

#include "otp/term/utf8.h"

namespace supervisorring::detail {

constinit thread_local AtomSlot atom_slots[2 << kAtomPairBits] = {};

namespace {

// References taken at once, so that most hits need no atomic operation.
constexpr std::uint32_t kCredit = 1u << 12;

using Slot = AtomSlot;

// Terms may be made after this thread's slots were given back.
constinit thread_local bool slots_are_gone = false;

void give_back(Slot& slot) noexcept {
  if (slot.node == nullptr) return;
  if (slot.node->refs.fetch_sub(slot.credit, std::memory_order_acq_rel) == slot.credit)
    free_node(slot.node);
  slot = Slot{};
}

// Fills the slots, and gives all back when the thread ends.
struct Keeper {
  ~Keeper() {
    slots_are_gone = true;
    for (Slot& slot : atom_slots) give_back(slot);
  }
  void put(const Slot& newest) noexcept {
    Slot* const pair = slots_of(atom_text(newest.node));
    give_back(pair[1]);
    pair[1] = pair[0];
    pair[0] = newest;
  }
};
thread_local Keeper keeper;

bool is_ascii(std::string_view bytes) noexcept {
  unsigned char all = 0;
  for (const char c : bytes) all |= static_cast<unsigned char>(c);
  return all < 0x80;
}

Node* new_atom(std::string_view utf8, AtomFault& fault) {
  AtomCharacters characters = kAscii;
  std::size_t count = utf8.size();
  if (!is_ascii(utf8)) {
    characters = kLatin1;
    count = 0;
    for (std::size_t at = 0; at < utf8.size(); ++count) {
      const std::int32_t point = next_code_point(utf8, at);
      if (point < 0) {
        fault = AtomFault::not_utf8;
        return nullptr;
      }
      if (point > 0xFF) characters = kUnicode;
    }
  }
  if (count > kMaxAtomCharacters) {
    fault = AtomFault::too_long;
    return nullptr;
  }
  Node* node = new_node(TermType::atom, utf8.size(), kAtomText + utf8.size(), characters);
  *behind<std::uint64_t>(node) = hash_bytes(utf8);
  std::memcpy(behind<char>(node, kAtomText), utf8.data(), utf8.size());
  return node;
}

}  // namespace

void take_credit(AtomSlot& slot) noexcept {
  slot.node->refs.fetch_add(kCredit, std::memory_order_relaxed);
  slot.credit += kCredit;
}

Term atom_from_utf8(std::string_view bytes, AtomFault& fault) {
  if (Node* const known = known_atom(bytes)) return TermAccess::adopt(known);
  Node* const node = new_atom(bytes, fault);
  if (node == nullptr) return Term();
  if (!slots_are_gone) {
    node->refs.store(1 + kCredit, std::memory_order_relaxed);
    keeper.put(Slot{node, kCredit});
  }
  return TermAccess::adopt(node);
}

Term atom_from_latin1(std::string_view bytes, AtomFault& fault) {
  if (is_ascii(bytes)) return atom_from_utf8(bytes, fault);
  if (bytes.size() > kMaxAtomCharacters) {
    fault = AtomFault::too_long;
    return Term();
  }
  std::string utf8;
  utf8.reserve(bytes.size() * 2);
  for (const char c : bytes) append_utf8(utf8, static_cast<unsigned char>(c));
  return atom_from_utf8(utf8, fault);
}

}  // namespace supervisorring::detail
