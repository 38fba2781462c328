// The files of a member: `ring` and `ring.supervisorring`.
//
// `ring` holds term_to_binary(node_set), as NanoRing writes it, so legacy members and ours can
// start from each other's. `ring.supervisorring` holds what nano_ring has no place for, as text:
// {supervisorring, 1, #{hash_format => 25, node => 'a@h'}}. An error says what is wrong with a
// file.
#pragma once

#include <optional>
#include <string>

#include "cluster/crdt/lww_set.h"
#include "cluster/hash_ring/consistent_hash.h"

namespace supervisorring {

inline constexpr char kRingFileName[] = "ring";
inline constexpr char kRingFactsFileName[] = "ring.supervisorring";

struct RingFile {
  LwwSet nodes;
  MapSetForm form;                   // to be written back as it was found
  std::optional<HashFormat> format;  // how its atoms are written: the OTP of the VM that wrote it
};

// Timestamps after `latest` are not taken, here and below.
Result<RingFile> read_ring_file(BytesView content, Stamp latest = kLatest);
Bytes write_ring_file(const LwwSet& nodes, const MapSetForm& form, HashFormat format);

struct RingFacts {
  HashFormat format;
  Term node = {};  // the name under which this disk was last a member, or [] before release 0.11
  bool operator==(const RingFacts&) const = default;
};

Result<RingFacts> read_ring_facts(std::string_view content);
std::string write_ring_facts(const RingFacts& facts);

// Whether `term` is an atom like a@b, as every member is named: visible ASCII, so that it can be
// printed as it is.
bool is_member_name(const Term& term);
// As an LwwSet within the limits; otherwise what was expected. Names that no member has are not
// taken: they count as removed, as with a timestamp that no clock shows.
Result<LwwSet> member_set(LwwStruct received, Stamp latest = kLatest);

}  // namespace supervisorring
