#include "cluster/gossip/ring_file.h"

#include <algorithm>

#include "otp/term/tags.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {
constexpr std::size_t kShownOfAFile = 120;
constexpr std::size_t kFirstAtomTag = 6;  // after the version byte and MAP_EXT with its arity
}  // namespace

bool is_member_name(const Term& term) {
  if (!term.is_atom()) return false;
  const std::string_view name = term.atom_name();
  if (!std::ranges::all_of(name, [](char c) { return c > ' ' && c < 0x7f; })) return false;
  const std::size_t at = name.find('@');
  return at != std::string_view::npos && at > 0 && at + 1 < name.size() &&
         name.find('@', at + 1) == std::string_view::npos;
}

Result<LwwSet> member_set(LwwStruct received, Stamp latest) {
  for (auto* entries : {&received.adds, &received.removes}) {
    std::erase_if(*entries, [](const LwwEntry& entry) { return !entry.element.is_atom(); });
    for (LwwEntry& entry : *entries)
      if (!is_member_name(entry.element)) entry.at = Term();
  }
  LwwSet set(received, latest);
  if (set.names() > kMaxLwwNames) {
    return Error{"expected at most " + std::to_string(kMaxLwwNames) + " names in a set, got " +
                 std::to_string(set.names())};
  }
  return set;
}

Result<RingFile> read_ring_file(BytesView content, Stamp latest) {
  const auto term = decode_whole(content);
  if (!term) return Error{"the ring file is not a whole external term: " + term.error()};
  const auto parsed = LwwStruct::from_term(*term);
  if (!parsed) return Error{"the ring file: " + parsed.error()};
  auto nodes = member_set(*parsed, latest);
  if (!nodes) return Error{"the ring file: " + nodes.error()};
  RingFile file{*std::move(nodes), parsed->form, std::nullopt};
  if (content.size() > kFirstAtomTag) {
    const auto tag = static_cast<unsigned char>(content[kFirstAtomTag]);
    if (tag == detail::ATOM_EXT) file.format = HashFormat::minor_version_1;
    if (tag == detail::SMALL_ATOM_UTF8_EXT) file.format = HashFormat::minor_version_2;
  }
  return file;
}

Bytes write_ring_file(const LwwSet& nodes, const MapSetForm& form, HashFormat format) {
  return external_form(nodes.to_term(form), format);
}

Result<RingFacts> read_ring_facts(std::string_view content) {
  const auto term = parse_term(content);
  if (!term) return Error{std::string(kRingFactsFileName) + ": " + term.error()};
  if (term->is_tagged("supervisorring", 3) && (*term)[1].as_int64() == 1 && (*term)[2].is_map()) {
    const Term* format = (*term)[2].find("hash_format");
    if (format != nullptr && (format->as_int64() == 25 || format->as_int64() == 26)) {
      const Term* const node = (*term)[2].find("node");
      return RingFacts{hash_format_of_otp(static_cast<int>(*format->as_int64())),
                       node != nullptr ? *node : Term()};
    }
  }
  return Error{std::string(kRingFactsFileName) +
               ": expected {supervisorring, 1, #{hash_format => 25 or 26}}., got " +
               to_text(*term, kShownOfAFile)};
}

std::string write_ring_facts(const RingFacts& facts) {
  return "{supervisorring, 1, #{hash_format => " +
         std::to_string(otp_of_hash_format(facts.format)) +
         (facts.node.is_atom() ? ", node => " + to_text(facts.node) : "") + "}}.\n";
}

}  // namespace supervisorring
