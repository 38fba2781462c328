// What an Outbox cuts into fragments, a MessageReader puts together.
#include <gtest/gtest.h>

#include "otp/dist/message_reader.h"
#include "otp/dist/outbox.h"

namespace supervisorring {
namespace fragments_test {

using Status = MessageReader::Status;
constexpr Dialect kBoth{true, true};

Term pid(std::uint32_t id) { return Term::pid(atom("a@h"), id, 0, 1); }

Term pattern(std::size_t size) {
  Bytes bytes(size, '\0');
  for (std::size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(i % 251);
  return binary(bytes);
}

Bytes fragment(std::uint8_t tag, std::uint64_t sequence, std::uint64_t number, BytesView data) {
  Bytes out;
  detail::Writer writer(out);
  writer.put(static_cast<std::uint32_t>(18 + data.size()), std::uint8_t{131}, tag, sequence,
             number);
  writer.bytes(data);
  writer.flush();
  return out;
}

class Fragments : public testing::Test {
 protected:
  void send(std::uint32_t sender, const Term& message) {
    outbox.add(Send{pid(0), message}, pid(sender), kBoth);
  }
  void transmit(std::size_t room = SIZE_MAX, std::size_t piece = SIZE_MAX) {
    outbox.cut(room);
    const Bytes bytes = std::exchange(outbox.frames(), {});
    for (BytesView rest = bytes; !rest.empty(); rest.remove_prefix(std::min(piece, rest.size())))
      ASSERT_EQ(read(reader, rest.substr(0, piece)), Status::need_more);
  }
  Status read(MessageReader& into, BytesView bytes) {
    into.feed(bytes);
    for (;;) {
      const Status status = into.next();
      if (status == Status::refused) refusals.push_back(into.refusal());
      else if (status != Status::message) return status;
      else {
        std::optional<Refusal> refusal;
        got.push_back(std::get<Send>(*decode_control(into.body(), into.owner(), refusal)).message);
      }
    }
  }

  std::shared_ptr<MessageBudget> budget = std::make_shared<MessageBudget>(MessageBudget{8 << 20});
  Outbox outbox{{}};
  MessageReader reader{budget};
  std::vector<Term> got;
  std::vector<Refusal> refusals;
};

TEST_F(Fragments, EverySizeArrivesInPiecesOfAnySize) {
  for (const std::size_t piece : {std::size_t{7}, std::size_t{65'536}, SIZE_MAX})
    for (std::size_t size = kFragment - 45; size < kFragment - 25; ++size) {
      const std::vector<Term> sent{pattern(size), tuple(pattern(size + kFragment), atom("x")),
                                   Term::list(std::vector<Term>(300, pattern(1000)))};
      for (const Term& message : sent) send(1, message);
      transmit(SIZE_MAX, piece);
      ASSERT_TRUE(std::exchange(got, {}) == sent) << size << " in pieces of " << piece;
      ASSERT_EQ(budget->used + outbox.waiting(), 0u);
    }
}

TEST_F(Fragments, OtherSendersOvertakeALargeMessageAndItsOwnDoesNot) {
  const Term large = pattern(10 * kFragment), medium = pattern(2 * kFragment);
  send(1, large);
  transmit(1);
  send(1, atom("after"));
  send(2, atom("small"));
  send(3, medium);
  transmit();
  EXPECT_TRUE(got == (std::vector<Term>{atom("small"), medium, large, atom("after")}));
}

TEST_F(Fragments, ALargeBinaryIsCopiedNeitherToBeSentNorToBeDecoded) {
  auto owner = std::make_shared<const Bytes>(4 * kFragment, 'x');
  send(1, Term::binary_view(*owner, owner));
  EXPECT_EQ(owner.use_count(), 2);
  outbox.cut(SIZE_MAX);
  EXPECT_EQ(owner.use_count(), 1);
  reader.feed(outbox.frames());
  ASSERT_EQ(reader.next(), Status::message);
  std::optional<Refusal> refusal;
  const Send decoded = std::get<Send>(*decode_control(reader.body(), reader.owner(), refusal));
  EXPECT_EQ(decoded.message.bytes().end(), reader.body().end());
  EXPECT_EQ(reader.next(), Status::need_more);
  EXPECT_TRUE(decoded.message.bytes() == *owner);
}

TEST_F(Fragments, AllConnectionsShareOneBudget) {
  std::optional<MessageReader> other(budget);
  ASSERT_EQ(read(*other, fragment(69, 1, 100, Bytes(65'536, '\0'))), Status::need_more);
  for (const std::size_t size : {9 << 20, 4 << 20, 500'000}) send(1, pattern(size));
  transmit();
  EXPECT_EQ(refusals, (std::vector{Refusal::too_large, Refusal::no_memory}));
  EXPECT_EQ(got.size(), 1u);
  other.reset();
  send(1, pattern(4 << 20));
  transmit();
  EXPECT_EQ(got.size(), 2u);
  EXPECT_EQ(budget->used, 0u);
}

TEST_F(Fragments, AMessageThatOutgrowsItsFirstFragmentIsRefusedWhenItDoes) {
  const Bytes bytes = fragment(69, 1, 2, "x") + fragment(70, 1, 1, Bytes(9 << 20, 'x'));
  EXPECT_EQ(read(reader, bytes), Status::need_more);
  EXPECT_EQ(refusals, std::vector{Refusal::too_large});
  EXPECT_EQ(budget->used, 0u);
}

TEST_F(Fragments, AViolationOfTheProtocolIsNamed) {
  const std::pair<Bytes, const char*> cases[] = {
      {fragment(70, 1, 1, "x"), "a fragment of a message that has not begun"},
      {fragment(69, 1, 0, "x"), "a message of no fragments"},
      {fragment(69, 1, 3, "x") + fragment(70, 1, 1, "x"), "a fragment out of its order"},
      {fragment(69, 1, 3, "x") + fragment(69, 1, 3, "x"), "a second first fragment of one message"},
      {Bytes("\0\0\0\3\x83\x45x", 7), "a fragment without a whole header"}};
  for (const auto& [bytes, error] : cases) {
    MessageReader fresh(budget);
    EXPECT_EQ(read(fresh, bytes), Status::broken);
    EXPECT_EQ(fresh.error(), error);
  }
  EXPECT_EQ(budget->used, 0u);
}

}  // namespace fragments_test
}  // namespace supervisorring
