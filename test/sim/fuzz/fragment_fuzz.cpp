// Whatever a MessageReader is fed, it keeps to its budget, and the cuts in the input change
// nothing.
#include "control_messages.h"
#include "driver.h"
#include "otp/dist/message_reader.h"

using namespace supervisorring;
using supervisorring::fuzz::hold;

namespace {

constexpr std::size_t kLimit = 2048;

// Returns a line for each message.
std::string read_all(BytesView bytes, std::size_t piece) {
  using enum MessageReader::Status;
  const auto budget = std::make_shared<MessageBudget>(MessageBudget{kLimit});
  std::string seen;
  {
    MessageReader reader(budget);
    for (; !bytes.empty(); bytes.remove_prefix(std::min(piece, bytes.size()))) {
      reader.feed(bytes.substr(0, piece));
      for (auto status = reader.next(); status != need_more; status = reader.next()) {
        if (status == broken) return seen + reader.error();
        hold(budget->used <= kLimit + kLeastMaxMessage, "the budget is kept");
        hold(status != refused || reader.body().size() <= kKeptHead, "only a head is kept");
        hold(!reader.owner() || status == refused || reader.body().size() <= kLimit,
             "no assembled message is above the limit");
        std::optional<Refusal> refusal;
        const auto decoded = status == refused
                                 ? decode_control_head(reader.body())
                                 : decode_control(reader.body(), reader.owner(), refusal);
        seen += (decoded ? name_of(*decoded) : decoded.error()) + std::string("\n");
      }
    }
  }
  hold(budget->used == 0, "a reader returns all that it was charged");
  return seen;
}

// The frames of a message, with `size` bytes in each.
std::vector<Bytes> cut(const ControlMessage& message, std::uint64_t sequence, std::size_t size) {
  Bytes whole;
  encode_control(message, whole, {true, true});
  BytesView rest = BytesView(whole).substr(6);
  std::vector<Bytes> frames;
  for (std::uint64_t number = (rest.size() + size - 1) / size; number > 0; --number) {
    const BytesView data = rest.substr(0, size);
    rest.remove_prefix(data.size());
    const std::uint8_t tag = frames.empty() ? 69 : 70;
    detail::Writer writer(frames.emplace_back());
    writer.put(static_cast<std::uint32_t>(18 + data.size()), std::uint8_t{131}, tag, sequence,
               number);
    writer.bytes(data);
  }
  return frames;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const BytesView bytes(reinterpret_cast<const char*>(data), size);
  hold(read_all(bytes, SIZE_MAX) == read_all(bytes, 1 + size % 23), "cuts change nothing");
  return 0;
}

std::vector<std::string> fuzz_seeds() {
  const Term pid = Term::pid(atom("a@h"), 1, 0, 1);
  std::vector<std::string> seeds;
  for (const std::size_t size : {100, 3000}) {
    const Term call = tuple(atom("$gen_call"), tuple(pid, atom("tag")), binary(Bytes(size, 'x')));
    const auto first = cut(RegSend{pid, atom("name"), call}, 1, size / 2);
    const auto second = cut(Exit{pid, pid, call}, 2, 90);
    Bytes interleaved;
    for (std::size_t i = 0; i < std::max(first.size(), second.size()); ++i) {
      if (i < first.size()) interleaved += first[i];
      if (i < second.size()) interleaved += second[i];
      if (i == 0) encode_control(Link{pid, pid}, interleaved, {true, true});
    }
    seeds.push_back(interleaved);
  }
  return seeds;
}

SUPERVISORRING_FUZZ_MAIN
