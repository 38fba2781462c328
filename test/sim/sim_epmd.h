// SimEpmd: the epmd of one host on a SimNetwork. A registration lasts as long as its connection.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>

#include "otp/dist/epmd.h"

namespace supervisorring::sim {

// The server's side of the protocol of otp/dist/epmd.h.
using EpmdRequest = std::variant<EpmdAliveRequest, EpmdPortRequest>;

class EpmdRequestReader {
 public:
  // Gives nullopt while bytes are missing, then the request.
  Result<std::optional<EpmdRequest>> feed(BytesView bytes);

 private:
  Bytes buffer_;
};

// An epmd before OTP 23 gives the narrow answer, as `version` 5 does here.
void encode_answer(const EpmdAliveAnswer& answer, std::uint16_t version, Bytes& out);
void encode_answer(const EpmdPortAnswer& answer, BytesView name, BytesView extra, Bytes& out);

class SimEpmd {
 public:
  struct Answer {
    Bytes bytes;
    bool close;  // after the bytes; only registrations stay open
  };
  // Takes bytes of a connection. nullopt: the request is not complete yet.
  std::optional<Answer> receive(std::uint64_t connection, BytesView bytes);
  void closed(std::uint64_t connection);
  // All registrations are lost, as when the daemon is stopped.
  void stop();
  bool knows(const std::string& name) const { return names_.contains(name); }

  bool running = true;
  bool silent = false;  // takes connections and answers nothing

 private:
  struct Registration {
    std::uint16_t port;
    std::uint64_t connection;
  };
  Answer answer(std::uint64_t connection, const EpmdAliveRequest& request);
  Answer answer(std::uint64_t connection, const EpmdPortRequest& request);

  std::map<std::string, Registration> names_;
  std::map<std::uint64_t, EpmdRequestReader> readers_;
  std::uint32_t last_creation_ = 0x10000;
};

}  // namespace supervisorring::sim
