#include "worker/rows/row_format.h"

#include <cstddef>
#include <cstdint>

#include "otp/term/big_endian.h"
#include "supervisorring/external_format.h"

namespace supervisorring::row_format {
namespace {

constexpr std::int64_t kRowFormat = 1;
// The size of a collection's name takes one byte, and a whole name has to fit into an entry of
// PostgreSQL's index.
constexpr std::size_t kMaxCollectionBytes = 255, kMaxRowKeyBytes = 1024;
constexpr char kIntegerKeyTag = 1, kBinaryKeyTag = 2;
// With this bit flipped, negative numbers sort first.
constexpr std::uint64_t kKeySignBit = std::uint64_t{1} << 63;

}  // namespace

Result<std::string> prefix_of(const Term& collection) {
  if (!collection.is_atom() || collection.atom_name().size() > kMaxCollectionBytes)
    return Error{"a collection is an atom of at most 255 bytes, not " + to_text(collection, 100)};

  std::string prefix = kAllRows;
  prefix += static_cast<char>(collection.atom_name().size());
  prefix += collection.atom_name();
  return prefix;
}

Result<std::string> name_of(const RowKey& row) {
  Result<std::string> name = prefix_of(row.collection);
  if (!name) return name;

  if (row.key.is_binary() && row.key.bytes().size() <= kMaxRowKeyBytes)
    return *name + kBinaryKeyTag + std::string(row.key.bytes());
  if (!row.key.is_int64())
    return Error{"the key of a row is an integer of 64 bits or at most 1024 bytes, not " +
                 to_text(row.key, 100)};

  std::string whole = *name + kIntegerKeyTag;
  detail::put64(whole, static_cast<std::uint64_t>(row.key.to_int64()) ^ kKeySignBit);
  return whole;
}

std::optional<RowKey> key_in(std::string_view name) {
  if (!name.starts_with(kAllRows) || name.size() < 2) return std::nullopt;
  const std::size_t size = static_cast<unsigned char>(name[1]);
  if (name.size() < size + 3) return std::nullopt;

  const Term collection = atom(name.substr(2, size));
  const char tag = name[size + 2];
  const std::string_view key = name.substr(size + 3);
  if (tag == kBinaryKeyTag) return RowKey{collection, binary(std::string(key))};
  if (tag != kIntegerKeyTag || key.size() != sizeof(std::uint64_t)) return std::nullopt;

  const std::uint64_t ordered = detail::get64(key, 0);
  return RowKey{collection, integer(static_cast<std::int64_t>(ordered ^ kKeySignBit))};
}

std::string encode(const RowValue& row) {
  return external_form(tuple(integer(kRowFormat), row.version, row.value));
}

Result<RowValue> decode(std::string_view bytes) {
  const Result<Term> row = decode_whole(bytes);
  if (!row) return Error{"a row cannot be read: " + row.error()};
  if (!row->is_tuple(3) || (*row)[0] != integer(kRowFormat))
    return Error{"a row has an unknown format"};
  return RowValue{(*row)[1], (*row)[2]};
}

}  // namespace supervisorring::row_format
