// Makes atoms from their bytes, without an allocation for those seen lately.
//
// Each thread keeps a table of fixed size, so atoms that the wire sends are never kept for ever.
// Two nodes may stand for the same atom: equality looks at the bytes when the addresses differ.
#pragma once

#include "otp/term/hash_seed.h"
#include "otp/term/term_node.h"
#include "supervisorring/term.h"

namespace supervisorring::detail {

// Why bytes are no atom.
enum class AtomFault : std::uint8_t { not_utf8, too_long };

inline constexpr std::size_t kMaxAtomCharacters = 255;  // OTP's MAX_ATOM_CHARACTERS

// [], and `fault` is set: the bytes are not the name of an atom.
Term atom_from_utf8(std::string_view bytes, AtomFault& fault);
Term atom_from_latin1(std::string_view bytes, AtomFault& fault);

// ---- what each message needs ------------------------------------------------------------------

inline std::uint64_t hash_bytes(std::string_view bytes) noexcept {
  std::uint64_t hash = mixed(hash_start(), bytes.size());
  const char* at = bytes.data();
  std::size_t left = bytes.size();
  for (; left >= 8; at += 8, left -= 8) {
    std::uint64_t word;
    std::memcpy(&word, at, 8);
    hash = mixed(hash, word);
  }
  std::uint64_t last = 0;
  if (left >= 4) {  // two halves that overlap cover 4 to 7 bytes
    std::uint32_t head, tail;
    std::memcpy(&head, at, 4);
    std::memcpy(&tail, at + left - 4, 4);
    last = std::uint64_t{head} << 32 | tail;
  } else {
    for (std::size_t i = 0; i < left; ++i) last = last << 8 | static_cast<unsigned char>(at[i]);
  }
  return mixed(hash, last);
}

struct AtomSlot {
  Node* node;
  std::uint32_t credit;  // references of `node` that this slot still holds
};
inline constexpr unsigned kAtomPairBits = 9;  // 16 KiB a thread
extern constinit thread_local AtomSlot atom_slots[2 << kAtomPairBits];
void take_credit(AtomSlot& slot) noexcept;

// An atom is in one of two slots, of which this is the first. Who chooses atoms that meet here gets
// them made anew: a tenth of a microsecond each.
inline AtomSlot* slots_of(std::string_view atom) noexcept {
  constexpr std::uint64_t kOdd = 0x9E3779B97F4A7C15ull;
  std::uint64_t mark = atom.size();
  const auto mix = [&](auto word, std::size_t at) {
    std::memcpy(&word, atom.data() + at, sizeof word);
    mark = (mark ^ word) * kOdd;
  };
  std::size_t at = 0;
  for (; at + 8 < atom.size(); at += 8) mix(std::uint64_t{}, at);
  // The last bytes, with some of those before them
  if (atom.size() >= 8) mix(std::uint64_t{}, atom.size() - 8);
  else
    for (; at < atom.size(); ++at) mix(std::uint8_t{}, at);
  return atom_slots + 2 * (mark >> (64 - kAtomPairBits));
}

// Atoms are short: this takes less than a call of memcmp().
inline bool are_same(const char* a, const char* b, std::size_t size) noexcept {
  const auto differ_at = [a, b](std::size_t at) {
    std::uint64_t word_a, word_b;
    std::memcpy(&word_a, a + at, 8);
    std::memcpy(&word_b, b + at, 8);
    return word_a != word_b;
  };
  std::size_t at = 0;
  if (size < 8) {
    while (at < size && a[at] == b[at]) ++at;
    return at == size;
  }
  for (; at + 8 < size; at += 8)
    if (differ_at(at)) return false;
  return !differ_at(size - 8);
}

// A reference to the atom; nullptr: it was not seen lately.
inline Node* known_atom(std::string_view bytes) noexcept {
  const auto is_in = [&](const AtomSlot& slot) {
    return slot.node != nullptr && slot.node->size == bytes.size() &&
           are_same(atom_text(slot.node).data(), bytes.data(), bytes.size());
  };
  AtomSlot* slot = slots_of(bytes);
  if (!is_in(*slot) && !is_in(*++slot)) return nullptr;
  if (slot->credit == 1) [[unlikely]]
    take_credit(*slot);
  --slot->credit;
  return slot->node;
}

}  // namespace supervisorring::detail
