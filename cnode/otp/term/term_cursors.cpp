// What TermReader and TermWriter (supervisorring/term_cursors.h) do not do inline. Both leave all
// unusual forms to the decoder and the encoder.
#include "supervisorring/term_cursors.h"

#include <algorithm>

#include "otp/dist/limits.h"
#include "otp/term/decoder.h"
#include "otp/term/extent.h"
#include "supervisorring/external_format.h"

namespace supervisorring::detail {

// ---- TermReader -------------------------------------------------------------------------------

// Each element needs a byte, so no count can make a caller reserve more than the bytes could fill.
TermReader::TermReader(const Term& bytes)
    : owner_(std::make_shared<const Term>(bytes)), bytes_(bytes.bytes()) {
  constexpr std::size_t kRoomForMessage = 1000;
  if (bytes_.starts_with(static_cast<char>(VERSION_MAGIC)))
    place_ = {1, std::min(bytes_.size(), kMaxFrameElements - kRoomForMessage)};
  else bytes_ = {};
}

bool TermReader::floats(std::size_t count, std::vector<double>& values) {
  const char* place = next();
  if (!take(count * kFloatBytes)) return false;

  values.resize(count);
  bool are_floats = true;
  for (double& value : values) {
    std::uint64_t bits = 0;
    std::memcpy(&bits, place + 1, sizeof bits);
    value = std::bit_cast<double>(big_endian(bits));
    are_floats &= CursorTag(*place) == CursorTag::real && std::isfinite(value);
    place += kFloatBytes;
  }
  return are_floats;
}

bool TermReader::term(Term& term) {
  Decoder decoder(bytes_, place_.elements_left);
  decoder.share(owner_);
  decoder.skip(place_.offset);
  if (!decoder.read(term) || decoder.extent().depth > kMaxSharedDepth) {
    fail();
    return false;
  }

  place_ = {bytes_.size() - decoder.rest().size(),
            place_.elements_left - decoder.extent().elements};
  return true;
}

// ---- TermWriter -------------------------------------------------------------------------------

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): the buffer is written before it is read
TermWriter::TermWriter(std::size_t expected_bytes) {
  bytes_.reserve(expected_bytes);
  *room(1) = static_cast<char>(VERSION_MAGIC);
}

void TermWriter::flush() { bytes_.append(buffer_, std::exchange(used_, 0)); }

std::size_t TermWriter::open_list(std::size_t length) {
  const std::size_t opened = bytes_.size() + used_;
  if (length > 0) put(CursorTag::list, static_cast<std::uint32_t>(length));
  return opened;
}

void TermWriter::close_list(std::size_t opened, std::size_t length) {
  *room(1) = static_cast<char>(CursorTag::nil);

  // A list of small integers has a shorter form, which the encoder knows.
  constexpr std::size_t kAround = 6;  // the tag with the length, and the tail
  if (length > UINT16_MAX || bytes_.size() + used_ - opened != kAround + 2 * length) return;
  flush();
  if (const Result<Decoded> list = decode_body(BytesView(bytes_).substr(opened))) {
    bytes_.resize(opened);
    encode_body(list->term, AtomEncoding::minor_version_2, bytes_);
  }
}

void TermWriter::large_binary(BytesView bytes) {
  if (bytes.size() > UINT32_MAX) return decline();
  put(CursorTag::binary, static_cast<std::uint32_t>(bytes.size()));
  flush();
  bytes_.append(bytes);
}

void TermWriter::floats(std::span<const double> values) {
  // Growing step by step would copy a long list several times.
  constexpr std::size_t kAtOnce = kBufferBytes / kFloatBytes;
  if (values.size() > kAtOnce)
    bytes_.reserve(bytes_.size() + values.size() * kFloatBytes + 2 * kBufferBytes);

  bool are_finite = true;
  while (!values.empty()) {
    const std::size_t count = std::min(values.size(), kAtOnce);
    char* place = room(count * kFloatBytes);
    for (const double value : values.first(count)) {
      are_finite &= std::isfinite(value);
      put_at(place, CursorTag::real, std::bit_cast<std::uint64_t>(value));
      place += kFloatBytes;
    }
    values = values.subspan(count);
  }
  if (!are_finite) decline();
}

void TermWriter::term(const Term& term) {
  // Enumerators and booleans are frequent, and need no flush.
  if (term.is_atom() && term.atom_name().size() <= UINT8_MAX) return atom(term.atom_name());

  if (TermAccess::has_node(term) && !term.is_atom() && !term.is_binary()) {
    const TermExtent extent = measure(term);
    if (extent.depth + kMaxCursorDepth >= kMaxSharedDepth || beyond_some_otp(extent)) decline();
    other_terms_.push_back(term);
  }
  flush();
  encode_body(term, AtomEncoding::minor_version_2, bytes_);
}

std::optional<Bytes> TermWriter::take() {
  if (is_declined_) return std::nullopt;
  flush();
  return std::move(bytes_);
}

}  // namespace supervisorring::detail
