#include "otp/dist/epmd.h"

#include "otp/dist/wire.h"
#include "otp/util/check.h"

namespace supervisorring {
namespace {

using namespace detail;

enum EpmdTag : std::uint8_t {
  ALIVE2_X_RESP = 118,
  PORT2_RESP = 119,
  ALIVE2_REQ = 120,
  ALIVE2_RESP = 121,
  PORT_PLEASE2_REQ = 122,
};

std::uint8_t byte_at(BytesView bytes, std::size_t at) {
  return static_cast<std::uint8_t>(bytes[at]);
}

Error unexpected(const char* expected, BytesView bytes) {
  return Error{std::string("epmd: expected ") + expected + ", got \"" + show_bytes(bytes) + "\""};
}

// What PORT2_RESP says of a node: port, type, protocol, versions, name, extra. Returns how many of
// the bytes that takes; 0: more are missing.
Result<std::size_t> node_size(BytesView bytes) {
  constexpr std::size_t kFixed = 10;  // port, type, protocol, versions, name length
  const auto too_long = [](std::size_t size, const std::string& of) {
    return Error{"epmd: PORT2_RESP with " + of + " of " + std::to_string(size) + " bytes"};
  };
  if (bytes.size() < kFixed) return std::size_t{0};
  const std::size_t name_size = get16(bytes, 8);
  if (name_size > kMaxEpmdName) return too_long(name_size, "a name");
  const std::size_t extra_at = kFixed + name_size;
  if (bytes.size() < extra_at + 2) return std::size_t{0};
  const std::size_t extra_size = get16(bytes, extra_at);
  if (extra_size > kMaxEpmdExtra) return too_long(extra_size, "an extra");
  const std::size_t size = extra_at + 2 + extra_size;
  return bytes.size() < size ? 0 : size;
}

void put_request(Bytes& out, const std::string& name, BytesView body) {
  require(name.size() <= kMaxEpmdName, "epmd name within the limit",
          static_cast<long long>(name.size()));
  put16(out, static_cast<std::uint16_t>(body.size()));
  out += body;
}

}  // namespace

void encode_request(const EpmdAliveRequest& request, Bytes& out) {
  Bytes body(1, static_cast<char>(ALIVE2_REQ));
  put16(body, request.port);
  body.push_back(static_cast<char>(request.type));
  body.push_back(0);          // protocol: TCP over IPv4
  put16(body, kDistVersion);  // the highest
  put16(body, kDistVersion);  // the lowest
  put16(body, static_cast<std::uint16_t>(request.name.size()));
  body += request.name;
  put16(body, 0);  // no extra
  put_request(out, request.name, body);
}

void encode_request(const EpmdPortRequest& request, Bytes& out) {
  put_request(out, request.name, static_cast<char>(PORT_PLEASE2_REQ) + request.name);
}

Result<std::optional<EpmdAliveAnswer>> EpmdAliveReader::feed(BytesView bytes) {
  // An answer is 6 bytes at most; a seventh shows that this is none
  buffer_.append(bytes.substr(0, 7));
  if (buffer_.empty()) return std::optional<EpmdAliveAnswer>();
  const std::uint8_t tag = byte_at(buffer_, 0);
  if (tag != ALIVE2_X_RESP && tag != ALIVE2_RESP)
    return unexpected("ALIVE2_X_RESP (118) or ALIVE2_RESP (121)", buffer_);
  const std::size_t size = tag == ALIVE2_X_RESP ? 6 : 4;
  if (buffer_.size() > size) return unexpected("nothing after the answer to ALIVE2_REQ", buffer_);
  if (buffer_.size() < 2) return std::optional<EpmdAliveAnswer>();
  EpmdAliveAnswer answer;
  answer.result = byte_at(buffer_, 1);
  if (buffer_.size() < size) return std::optional<EpmdAliveAnswer>();
  if (answer.result == 0)
    answer.creation = static_cast<std::uint32_t>(get_big_endian(buffer_, 2, size - 2));
  buffer_.clear();
  return std::optional(answer);
}

Result<std::optional<EpmdPortAnswer>> EpmdPortReader::feed(BytesView bytes) {
  constexpr std::size_t kHead = 2;  // tag, result
  constexpr std::size_t kLargest = kHead + 10 + kMaxEpmdName + 2 + kMaxEpmdExtra;
  buffer_.append(bytes.substr(0, kLargest + 1));
  if (buffer_.empty()) return std::optional<EpmdPortAnswer>();
  if (byte_at(buffer_, 0) != PORT2_RESP) return unexpected("PORT2_RESP (119)", buffer_);
  if (buffer_.size() < kHead) return std::optional<EpmdPortAnswer>();
  EpmdPortAnswer answer;
  answer.result = byte_at(buffer_, 1);
  if (answer.result != 0) return std::optional(answer);
  const BytesView rest = BytesView(buffer_).substr(kHead);
  const auto size = node_size(rest);
  if (!size) return Error{size.error()};
  if (*size == 0) return std::optional<EpmdPortAnswer>();
  if (rest.size() > *size) return unexpected("nothing after PORT2_RESP", rest.substr(*size));
  answer.port = get16(rest, 0);
  return std::optional(answer);
}

}  // namespace supervisorring
