#include "sim_epmd.h"

#include "otp/term/big_endian.h"

namespace supervisorring::sim {
namespace {

constexpr char ALIVE2_X_RESP = 118, PORT2_RESP = 119, ALIVE2_REQ = 120, ALIVE2_RESP = 121,
               PORT_PLEASE2_REQ = 122;
constexpr std::size_t kMaxEpmdRequest = 4096;

// The tag, port, type, protocol, versions, name and extra.
std::optional<EpmdAliveRequest> alive_request_in(BytesView body) {
  constexpr std::size_t kNameAt = 11;
  if (body.size() < kNameAt || body[0] != ALIVE2_REQ) return std::nullopt;
  const std::size_t name_size = detail::get16(body, kNameAt - 2), extra_at = kNameAt + name_size;
  const auto type = static_cast<EpmdNodeType>(body[3]);
  if (name_size == 0 || body.size() < extra_at + 2 ||
      body.size() != extra_at + 2 + detail::get16(body, extra_at) ||
      (type != EpmdNodeType::normal && type != EpmdNodeType::hidden))
    return std::nullopt;
  return EpmdAliveRequest{Bytes(body.substr(kNameAt, name_size)), detail::get16(body, 1), type};
}

}  // namespace

Result<std::optional<EpmdRequest>> EpmdRequestReader::feed(BytesView bytes) {
  buffer_.append(bytes);
  if (buffer_.size() < 2) return std::optional<EpmdRequest>();
  const std::size_t size = detail::get16(buffer_, 0);
  if (size == 0 || size > kMaxEpmdRequest || buffer_.size() > 2 + size)
    return Error{"epmd: expected one request within the limit"};
  if (buffer_.size() < 2 + size) return std::optional<EpmdRequest>();

  const Bytes body = std::exchange(buffer_, {}).substr(2);
  if (body[0] == PORT_PLEASE2_REQ && size > 1)
    return std::optional<EpmdRequest>(EpmdPortRequest{body.substr(1)});
  if (const auto alive = alive_request_in(body)) return std::optional<EpmdRequest>(*alive);
  return Error{"epmd: expected ALIVE2_REQ or PORT_PLEASE2_REQ"};
}

void encode_answer(const EpmdAliveAnswer& answer, std::uint16_t version, Bytes& out) {
  const bool wide = version >= 6;
  out += {wide ? ALIVE2_X_RESP : ALIVE2_RESP, static_cast<char>(answer.result)};
  detail::put_big_endian(out, answer.creation, wide ? 4 : 2);
}

void encode_answer(const EpmdPortAnswer& answer, BytesView name, BytesView extra, Bytes& out) {
  out += {PORT2_RESP, static_cast<char>(answer.result)};
  if (answer.result != 0) return;

  detail::put16(out, answer.port);
  out += {static_cast<char>(EpmdNodeType::hidden), 0};
  detail::put16(out, kDistVersion);
  detail::put16(out, kDistVersion);
  for (const BytesView text : {name, extra}) {
    detail::put16(out, static_cast<std::uint16_t>(text.size()));
    out += text;
  }
}

std::optional<SimEpmd::Answer> SimEpmd::receive(std::uint64_t connection, BytesView bytes) {
  if (silent) return std::nullopt;
  const auto request = readers_[connection].feed(bytes);
  if (!request) return Answer{{}, true};
  if (!request->has_value()) return std::nullopt;
  return std::visit([&](const auto& asked) { return answer(connection, asked); }, **request);
}

SimEpmd::Answer SimEpmd::answer(std::uint64_t connection, const EpmdAliveRequest& request) {
  Answer answer{{}, false};
  EpmdAliveAnswer alive;
  if (names_.contains(request.name)) {
    alive.result = 1;
    answer.close = true;
  } else {
    names_[request.name] = {request.port, connection};
    alive.creation = ++last_creation_;
  }
  encode_answer(alive, kDistVersion, answer.bytes);
  return answer;
}

SimEpmd::Answer SimEpmd::answer(std::uint64_t, const EpmdPortRequest& request) {
  Answer answer{{}, true};
  EpmdPortAnswer port;
  const auto found = names_.find(request.name);
  if (found == names_.end()) port.result = 1;
  else port.port = found->second.port;
  encode_answer(port, request.name, {}, answer.bytes);
  return answer;
}

void SimEpmd::closed(std::uint64_t connection) {
  readers_.erase(connection);
  std::erase_if(names_, [&](const auto& item) { return item.second.connection == connection; });
}

void SimEpmd::stop() {
  running = false;
  names_.clear();
  readers_.clear();
}

}  // namespace supervisorring::sim
