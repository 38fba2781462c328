// The functions of supervisorring/external_format.h that read.
#include "otp/term/decoder.h"

namespace supervisorring {
namespace {

Result<Decoded> decode_from(BytesView bytes, std::size_t skipped, std::size_t most_elements) {
  detail::Decoder decoder(bytes, most_elements);
  decoder.skip(skipped);
  Term term;
  if (!decoder.read(term)) return Error{decoder.error()};
  return Decoded{std::move(term), bytes.size() - decoder.rest().size(), decoder.extent().elements};
}

}  // namespace

Result<Decoded> decode(BytesView bytes, std::size_t most_elements) {
  if (bytes.empty()) return Error{"external term: expected the version byte 131, found nothing"};
  const unsigned version = static_cast<unsigned char>(bytes[0]);
  if (version != detail::VERSION_MAGIC)
    return Error{"external term: expected the version byte 131, found " + std::to_string(version)};
  return decode_from(bytes, 1, most_elements);
}

Result<Decoded> decode_body(BytesView bytes, std::size_t most_elements) {
  return decode_from(bytes, 0, most_elements);
}

Result<Term> decode_whole(BytesView bytes) {
  Result<Decoded> decoded = decode(bytes);
  if (!decoded) return Error{decoded.error()};
  if (decoded->bytes_used != bytes.size()) {
    return Error{"external term: " + std::to_string(bytes.size() - decoded->bytes_used) +
                 " bytes follow the term"};
  }
  return std::move(decoded->term);
}

}  // namespace supervisorring
