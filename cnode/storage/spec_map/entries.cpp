#include "storage/spec_map/entries.h"

#include <cstring>

#include "supervisorring/external_format.h"

namespace supervisorring::replica {

namespace {

std::size_t size_of(const char* packed) {
  std::uint32_t size = 0;
  std::memcpy(&size, packed, sizeof(size));
  return size;
}

BytesView bytes_of(const char* packed) { return {packed + sizeof(std::uint32_t), size_of(packed)}; }

Term take_term(BytesView& bytes) {
  const Decoded decoded = decode_body(bytes).value();
  bytes.remove_prefix(decoded.bytes_used);
  return decoded.term;
}

}  // namespace

Term Entries::key_at(std::size_t i) const {
  BytesView bytes = bytes_of(packed_[i].get());
  return take_term(bytes);
}

Entry Entries::at(std::size_t i) const {
  BytesView bytes = bytes_of(packed_[i].get());
  Entry entry{take_term(bytes), {}};
  while (!bytes.empty()) {
    Dot dot;
    std::memcpy(&dot, bytes.data(), sizeof(dot));
    bytes.remove_prefix(sizeof(dot));
    entry.second.push_back({dot, take_term(bytes)});
  }
  return entry;
}

std::uint32_t Entries::place_of(const Term& key, std::size_t hash) const {
  return index_.find(hash, [&](std::uint32_t at) { return key_at(at) == key; });
}

Versions Entries::find(const Term& key) const {
  const std::uint32_t at = place_of(key, key.hash());
  return at == HashIndex::kNone ? Versions() : this->at(at).second;
}

void Entries::set(const Term& key, const Versions& versions) {
  const std::size_t hash = key.hash();
  std::uint32_t at = place_of(key, hash);
  if (at != HashIndex::kNone) bytes_ -= size_of(packed_[at].get());
  if (versions.empty()) return at == HashIndex::kNone ? void() : erase(at, hash);
  if (at == HashIndex::kNone) {
    at = static_cast<std::uint32_t>(packed_.size());
    packed_.emplace_back();
    index_.add(hash, at);
  }
  static thread_local Bytes bytes;  // its memory is used again
  bytes.assign(sizeof(std::uint32_t), '\0');
  encode_body(key, AtomEncoding::minor_version_2, bytes);
  for (const auto& [dot, value] : versions) {
    bytes.append(reinterpret_cast<const char*>(&dot), sizeof(dot));
    encode_body(value, AtomEncoding::minor_version_2, bytes);
  }
  const auto size = static_cast<std::uint32_t>(bytes.size() - sizeof(std::uint32_t));
  std::memcpy(bytes.data(), &size, sizeof(size));
  auto packed = std::make_unique_for_overwrite<char[]>(bytes.size());
  std::memcpy(packed.get(), bytes.data(), bytes.size());
  packed_[at] = std::move(packed);
  bytes_ += size;
}

void Entries::erase(std::uint32_t at, std::size_t hash) {
  const auto last = static_cast<std::uint32_t>(packed_.size() - 1);
  index_.remove(hash, at);
  if (at != last) {
    index_.renumber(key_at(last).hash(), last, at);
    packed_[at] = std::move(packed_[last]);
  }
  packed_.pop_back();
}

}  // namespace supervisorring::replica
