#include "otp/term/native_record.h"

#include <cstdint>

#include "otp/term/big_endian.h"
#include "otp/term/tags.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

// After its tag, its count and its flags, a record has the terms Module, Name, Keys... and
// Values..., which are read here as the elements of a tuple.
NativeRecord NativeRecord::of(const Term& record) {
  const BytesView bytes = record.bytes();
  const std::uint32_t count = detail::get32(bytes, 1);
  Bytes as_tuple(1, static_cast<char>(detail::LARGE_TUPLE_EXT));
  detail::put32(as_tuple, 2 + 2 * count);
  as_tuple += bytes.substr(1 + 4 + 1);

  // The decoder has accepted the same terms within the record.
  const Term parts = decode_body(as_tuple).value().term;
  NativeRecord result{parts[0], parts[1], {}};
  for (std::size_t i = 0; i < count; ++i)
    result.fields.emplace_back(parts[2 + i], parts[2 + count + i]);
  return result;
}

}  // namespace supervisorring
