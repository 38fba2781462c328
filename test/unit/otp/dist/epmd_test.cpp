#include "otp/dist/epmd.h"

#include <gtest/gtest.h>

#include "dist_support.h"
#include "sim_epmd.h"

namespace supervisorring {
namespace {

using dist_test::from_hex;
using sim::encode_answer;
using sim::EpmdRequestReader;

// Feeds byte by byte: no answer before the last byte, the answer with it.
template <class Reader>
auto byte_by_byte(const Bytes& bytes) {
  Reader reader;
  for (std::size_t i = 0; i + 1 < bytes.size(); ++i) {
    const auto early = reader.feed(BytesView(bytes).substr(i, 1));
    EXPECT_TRUE(early) << i;
    EXPECT_FALSE(early && *early) << "an answer after byte " << i;
  }
  return reader.feed(BytesView(bytes).substr(bytes.size() - 1));
}

TEST(EpmdRequests, ARegistrationIsWrittenAsOtpWritesIt) {
  Bytes out;
  encode_request(EpmdAliveRequest{"cpp1", 0x1234, EpmdNodeType::hidden}, out);
  EXPECT_EQ(out, from_hex("0011"
                          "78"
                          "1234"
                          "48"
                          "00"
                          "0006"
                          "0006"
                          "0004"
                          "63707031"
                          "0000"));
}

TEST(EpmdRequests, ALookUpIsWrittenAsOtpWritesIt) {
  Bytes out;
  encode_request(EpmdPortRequest{"dev1"}, out);
  EXPECT_EQ(out, from_hex("0005"
                          "7a"
                          "64657631"));
}

TEST(EpmdRequests, EachIsReadBackByteByByte) {
  Bytes alive, port;
  encode_request(EpmdAliveRequest{"cpp1", 4000, EpmdNodeType::normal}, alive);
  encode_request(EpmdPortRequest{"dev1"}, port);
  const auto a = byte_by_byte<EpmdRequestReader>(alive);
  ASSERT_TRUE(a && *a);
  const auto& request = std::get<EpmdAliveRequest>(**a);
  EXPECT_EQ(request.name, "cpp1");
  EXPECT_EQ(request.port, 4000);
  EXPECT_EQ(request.type, EpmdNodeType::normal);
  const auto p = byte_by_byte<EpmdRequestReader>(port);
  ASSERT_TRUE(p && *p);
  EXPECT_EQ(std::get<EpmdPortRequest>(**p).name, "dev1");
}

TEST(EpmdRequests, AHostileRequestIsRefused) {
  for (const char* hex :
       {"0000", "ffff", "000164", "00017a", "000178", "00026e00", "00016e6e",
        "001178123448000006000600ff637070310000", "001178123448000006000600046370703100ff",
        "001178123401000006000600046370703100000000"}) {
    EXPECT_FALSE(EpmdRequestReader().feed(from_hex(hex))) << hex;
  }
}

TEST(EpmdAlive, TheWideAnswerGivesA32BitCreation) {
  const auto answer =
      byte_by_byte<EpmdAliveReader>(from_hex("7600"
                                             "6b0183ff"));
  ASSERT_TRUE(answer && *answer);
  EXPECT_EQ((*answer)->result, 0);
  EXPECT_EQ((*answer)->creation, 0x6b0183ffu);
}

TEST(EpmdAlive, TheOldAnswerGivesA16BitCreation) {
  const auto answer =
      byte_by_byte<EpmdAliveReader>(from_hex("7900"
                                             "0003"));
  ASSERT_TRUE(answer && *answer);
  EXPECT_EQ((*answer)->creation, 3u);
}

TEST(EpmdAlive, ATakenNameIsAnAnswerAndNotAnError) {
  const auto answer =
      byte_by_byte<EpmdAliveReader>(from_hex("7901"
                                             "0063"));
  ASSERT_TRUE(answer && *answer);
  EXPECT_EQ((*answer)->result, 1);
}

TEST(EpmdAlive, AnythingElseIsRefusedAtItsFirstByte) {
  const auto answer = EpmdAliveReader().feed("HTTP/1.1 400 Bad Request");
  ASSERT_FALSE(answer);
  EXPECT_NE(answer.error().find("epmd: expected ALIVE2_X_RESP"), std::string::npos)
      << answer.error();
  EXPECT_FALSE(
      EpmdAliveReader().feed(from_hex("7600"
                                      "6b0183ff"
                                      "00")));
}

TEST(EpmdAlive, OurAnswersAreReadBack) {
  for (const std::uint16_t version : {5, 6}) {
    Bytes out;
    encode_answer(EpmdAliveAnswer{0, 2}, version, out);
    EXPECT_EQ(out.size(), version == 6 ? 6u : 4u);
    const auto answer = byte_by_byte<EpmdAliveReader>(out);
    ASSERT_TRUE(answer && *answer);
    EXPECT_EQ((*answer)->creation, 2u);
  }
}

TEST(EpmdPort, TheAnswerIsReadByteByByte) {
  Bytes out;
  encode_answer(EpmdPortAnswer{0, 40123}, "dev1", "extra", out);
  const auto answer = byte_by_byte<EpmdPortReader>(out);
  ASSERT_TRUE(answer && *answer);
  EXPECT_EQ((*answer)->port, 40123);
}

TEST(EpmdPort, AnUnknownNameIsTwoBytes) {
  const auto answer = byte_by_byte<EpmdPortReader>(from_hex("7701"));
  ASSERT_TRUE(answer && *answer);
  EXPECT_EQ((*answer)->result, 1);
}

TEST(EpmdPort, LengthsOverTheLimitAreRefusedBeforeTheirBytesArrive) {
  EXPECT_FALSE(
      EpmdPortReader().feed(from_hex("7700"
                                     "9c404d0000060005"
                                     "ffff")));
  EXPECT_FALSE(
      EpmdPortReader().feed(from_hex("7700"
                                     "9c404d0000060005"
                                     "0001"
                                     "61"
                                     "ffff")));
  EXPECT_FALSE(EpmdPortReader().feed("x"));
}

}  // namespace
}  // namespace supervisorring
