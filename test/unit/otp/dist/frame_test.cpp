#include "otp/dist/frame.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

Bytes frame_of(const Bytes& body) {
  Bytes out;
  append_frame(out, body);
  return out;
}

// Everything that can be read with these bytes, ticks as "tick".
std::vector<Bytes> read(FrameReader& reader, BytesView bytes) {
  reader.feed(bytes);
  std::vector<Bytes> seen;
  BytesView body;
  for (;;) {
    switch (reader.next(body)) {
      case FrameStatus::frame: seen.emplace_back(body); break;
      case FrameStatus::tick: seen.emplace_back("tick"); break;
      case FrameStatus::need_more: return seen;
      case FrameStatus::too_large: seen.emplace_back("too large"); return seen;
    }
  }
}

TEST(Frames, SeveralInOneReadComeOutInOrderWithTheirTicks) {
  FrameReader reader;
  EXPECT_EQ(read(reader,
                 frame_of("one") + frame_of("") + frame_of("two") + frame_of("three").substr(0, 6)),
            (std::vector<Bytes>{"one", "tick", "two"}));
  EXPECT_EQ(reader.pending(), 6u);
  EXPECT_EQ(read(reader, frame_of("three").substr(6)), std::vector<Bytes>{"three"});
  EXPECT_EQ(reader.pending(), 0u);
}

TEST(Frames, ByteByByteGivesTheSame) {
  const Bytes stream = frame_of("one") + frame_of("") + frame_of(Bytes(300, 'x'));
  FrameReader reader;
  std::vector<Bytes> seen;
  for (const char c : stream) {
    for (Bytes& frame : read(reader, BytesView(&c, 1))) seen.push_back(std::move(frame));
  }
  EXPECT_EQ(seen, (std::vector<Bytes>{"one", "tick", Bytes(300, 'x')}));
}

TEST(Frames, AFrameOfTheLimitPassesAndOneByteMoreDoesNot) {
  FrameReader reader(16);
  EXPECT_EQ(read(reader, frame_of(Bytes(16, 'x')) + frame_of(Bytes(17, 'x'))),
            (std::vector<Bytes>{Bytes(16, 'x'), "too large"}));
  EXPECT_EQ(reader.error().text, "frame of 17 bytes, the limit is 16");
  EXPECT_EQ(read(reader, frame_of("one")), std::vector<Bytes>{"too large"});
  EXPECT_EQ(reader.pending(), 0u);
}

TEST(Frames, AnAnnouncedLengthTakesNoMemory) {
  FrameReader reader(kMaxFrame);
  EXPECT_TRUE(read(reader, Bytes("\x07\xff\xff\xff", 4)).empty());
  EXPECT_EQ(reader.pending(), 4u);
}

TEST(Frames, NoOptionRaisesTheLimitOverTheHardOne) {
  FrameReader reader(std::size_t{1} << 40);
  EXPECT_EQ(read(reader, Bytes("\xff\xff\xff\xff", 4)), std::vector<Bytes>{"too large"});
}

}  // namespace
}  // namespace supervisorring
