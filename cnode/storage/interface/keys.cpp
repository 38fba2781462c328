#include "storage/interface/keys.h"

#include "otp/term/canonical.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

std::string stored_prefix(const Term& supervisor) {
  std::string bytes;
  encode_body(supervisor, AtomEncoding::minor_version_2, bytes);
  return bytes;
}

std::string stored_name(const ChildKey& child) {
  std::string bytes = stored_prefix(child.supervisor);
  encode_body(with_sorted_maps(child.id), AtomEncoding::minor_version_2, bytes);
  return bytes;
}

std::string stored_part(const Term& part) {
  std::string bytes;
  if (!part.is_nil()) encode_body(with_sorted_maps(part), AtomEncoding::minor_version_2, bytes);
  return bytes;
}

std::optional<ChildKey> child_named(std::string_view name) {
  const auto supervisor = decode_body(name);
  if (!supervisor) return std::nullopt;
  const auto id = decode_body(name.substr(supervisor->bytes_used));
  return id ? std::optional(ChildKey{supervisor->term, id->term}) : std::nullopt;
}

std::optional<store::Key> stored_key(const Term& key) {
  if (!key.is_tuple(2) && !key.is_tuple(3)) return std::nullopt;
  return store::Key{stored_name({key[0], key[1]}), key.is_tuple(3) ? stored_part(key[2]) : ""};
}

Term key_term(const ChildKey& child, const Term& part) {
  return part.is_nil() ? tuple(child.supervisor, child.id)
                       : tuple(child.supervisor, child.id, part);
}

Term key_term(const store::Key& key) {
  const auto child = child_named(key.name);
  if (!child) return {};
  if (key.part.empty()) return key_term(*child, Term());
  const auto part = decode_body(key.part);
  return part ? key_term(*child, part->term) : Term();
}

std::string describe_key(const store::Key& key) {
  const Term term = key_term(key);
  if (term.is_nil()) return "a record";
  const std::string what = key.part == kEpochPart ? "the epoch"
                           : key.part.empty()     ? "the saved state"
                                                  : "the saved part " + to_text(term[2], 100);
  return what + " of child " + to_text(term[1], 200) + " of " + to_text(term[0], 100);
}

}  // namespace supervisorring
