#include "worker/child/child_runner.h"

#include <string>

#include "otp/term/extent.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

Result<Bytes> encode_state_within(std::size_t limit, const Term& state) {
  // A state whose binaries alone are too large need not be encoded.
  const TermExtent extent = measure(state);
  std::size_t size = extent.binary_bytes;

  Bytes encoded;
  if (size <= limit) {
    // A buffer that grows would need twice the memory. Few elements take more than a float's bytes.
    encoded.reserve(size + extent.elements * 10 + 4096);
    encode(state, AtomEncoding::minor_version_2, encoded);
    size = encoded.size();
  }
  if (size <= limit) return encoded;
  return Error{"save_state() gives " + std::to_string(size) + " bytes, the limit is " +
               std::to_string(limit)};
}

}  // namespace supervisorring
