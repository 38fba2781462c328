#include "otp/dist/wire.h"

#include <algorithm>
#include <boost/algorithm/hex.hpp>

#include "otp/dist/limits.h"

namespace supervisorring::detail {

std::string show_bytes(BytesView bytes) {
  std::string text;
  for (const char c : bytes.substr(0, kMaxShownBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7f && byte != '\\') {
      text += c;
    } else {
      text += "\\x" + boost::algorithm::hex_lower(std::string(1, c));
    }
  }
  if (bytes.size() > kMaxShownBytes) text += "...";
  return text;
}

}  // namespace supervisorring::detail
