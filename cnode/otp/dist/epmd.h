// EPMD: requests to the port mapper and its answers, as a client has them.
//
// Write a request with encode_request(), then feed() the answer's bytes to its reader. A
// registration lasts as long as its connection; other connections are closed by epmd after the
// answer. Names are the part before the '@'. See "EPMD Protocol" of OTP's Distribution Protocol
// chapter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "otp/dist/limits.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// The only version of the handshake that is spoken here
inline constexpr std::uint16_t kDistVersion = 6;

enum class EpmdNodeType : std::uint8_t { hidden = 72, normal = 77 };

// ALIVE2_REQ
struct EpmdAliveRequest {
  std::string name;
  std::uint16_t port = 0;
  EpmdNodeType type = EpmdNodeType::hidden;
};
struct EpmdPortRequest {  // PORT_PLEASE2_REQ
  std::string name;
};

// ALIVE2_X_RESP, or ALIVE2_RESP of an epmd before OTP 23
struct EpmdAliveAnswer {
  std::uint8_t result = 0;     // 0: registered; else refused, nearly always as the name is taken
  std::uint32_t creation = 0;  // when registered
};
// PORT2_RESP
struct EpmdPortAnswer {
  std::uint8_t result = 0;  // 0: found; the port is set only then
  std::uint16_t port = 0;
};

// Appends a request, length included. REQUIRES: a name within the limit.
void encode_request(const EpmdAliveRequest& request, Bytes& out);
void encode_request(const EpmdPortRequest& request, Bytes& out);

// feed() gives nullopt while bytes are missing, then the answer. Error: this is no such answer.
class EpmdAliveReader {
 public:
  Result<std::optional<EpmdAliveAnswer>> feed(BytesView bytes);

 private:
  Bytes buffer_;
};

class EpmdPortReader {
 public:
  Result<std::optional<EpmdPortAnswer>> feed(BytesView bytes);

 private:
  Bytes buffer_;
};

}  // namespace supervisorring
