// EPMD: requests to the port mapper and its answers, both ways.
//
// Write a request with encode_request(), then feed() the answer's bytes to its reader. A
// registration lasts as long as its connection; other connections are closed by epmd after the
// answer. Names are the part before the '@'. See "EPMD Protocol" of OTP's Distribution Protocol
// chapter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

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
  std::uint16_t highest_version = kDistVersion;
  std::uint16_t lowest_version = kDistVersion;
  std::string extra;
};
struct EpmdPortRequest {  // PORT_PLEASE2_REQ
  std::string name;
};
using EpmdRequest = std::variant<EpmdAliveRequest, EpmdPortRequest>;

// ALIVE2_X_RESP, or ALIVE2_RESP of an epmd before OTP 23
struct EpmdAliveAnswer {
  std::uint8_t result = 0;     // 0: registered; else refused, nearly always as the name is taken
  std::uint32_t creation = 0;  // when registered
};
// PORT2_RESP
struct EpmdPortAnswer {
  std::uint8_t result = 0;  // 0: found; the rest is set only then
  std::uint16_t port = 0;
  std::uint8_t type = 0;
  std::uint16_t highest_version = 0;
  std::uint16_t lowest_version = 0;
  std::string name;
  std::string extra;
};

// Appends a request, length included. REQUIRES: names and extra within the limits.
void encode_request(const EpmdRequest& request, Bytes& out);
// Appends an answer, as epmd gives it.
void encode_answer(const EpmdAliveAnswer& answer, std::uint16_t highest_version, Bytes& out);
void encode_answer(const EpmdPortAnswer& answer, Bytes& out);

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

// The server's side.
class EpmdRequestReader {
 public:
  Result<std::optional<EpmdRequest>> feed(BytesView bytes);

 private:
  Bytes buffer_;
};

}  // namespace supervisorring
