// Whatever a member could send to the embedded store, into a Replica that has records of its own.
//
// An input is a row of messages, each behind its length in one byte. They get right checksums here.
// Beyond not crashing: a refusal is one line, and the replica starts again from its disk.
#include "driver.h"
#include "storage/embedded/memory_disk.h"
#include "storage/embedded/replica.h"

using namespace supervisorring;
using namespace supervisorring::store;
using fuzz::hold;

static std::string sealed(std::string_view body) {
  std::string bytes(body);
  const auto checksum = static_cast<std::uint64_t>(checksum_of(body));
  for (int shift = 0; shift < 64; shift += 8) bytes += static_cast<char>(checksum >> shift);
  return bytes;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), size);
  MemoryDisk disk;
  Replica replica("a", Writer{1}, disk, {.page_records = 2, .segment_length = 2});
  Instant now{};
  replica.set_group({ViewId{1}, {"b", "c"}, {{"a", "b", "c"}}});
  replica.connected("b");
  for (const char* name : {"j", "k", "l"})
    hold(replica.write({{name, ""}, {{Epoch{1}, 1, Value::of("v")}}}, now).ok(), "it is written");
  while (!input.empty()) {
    const std::string_view body = input.substr(1, static_cast<unsigned char>(input[0]));
    input.remove_prefix(1 + body.size());
    auto message = decode_message(sealed(body));
    hold(message.ok() || message.error().find('\n') == std::string::npos, "a refusal is one line");
    if (message) replica.received("b", std::move(*message), now);
    replica.barrier(now += kTick);
    replica.tick(now);
    for (const Send& send : replica.step(now).sends)
      hold(decode_message(encode(*send.message)).ok(), "what is sent can be read");
  }
  replica.flush();
  hold(Replica("a", Writer{2}, disk).clock() == replica.clock(), "what was stored can be read");
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  const auto bytes = [](std::initializer_list<Message> messages) {
    std::string all;
    for (const Message& message : messages) {
      const std::string encoded = encode(message);
      all += static_cast<char>(encoded.size() - 8) + encoded.substr(0, encoded.size() - 8);
    }
    return all;
  };
  const Dot dot{Writer{9}, 1}, own{Writer{1}, 2};
  Clock clock;
  clock.raise(dot);
  clock.raise(own);
  const Version version{dot, Epoch{2}, 2, Value::of("w")};
  const Record record{{"k", ""}, {version}, clock}, lost{{"l", ""}, {}, clock, Epoch::none, true};
  const Status status{dot.writer, ViewId{1}, CopyState::whole, DiskState::working, clock, clock};
  const Change change{dot, record.key, {own}, {}, version, own, true, {{"a"}, {{"b", {}, "c"}}}};
  return {bytes({status, Changes{dot.writer, 1, true, {change}},
                 Ack{own.writer, ViewId{1}, 2, 2, clock}, Fetch{1, clock}, Repair{record.key}}),
          bytes({status, Page{1, true, false, {}, lost.key, {}, 2, clock, {}, {record}},
                 Page{2, true, true, lost.key, {}, {}, 2, clock, {}, {lost}},
                 Copy{{lost.key, {version}, clock}, clock}})};
}

SUPERVISORRING_FUZZ_MAIN
