#include "program/files/cookie.h"

#include "temporary_directory.h"

namespace supervisorring {
namespace {

using testing::TemporaryDirectory;

TEST(Cookie, AFileThatOthersCanReadIsRefused) {
  TemporaryDirectory temporary;
  for (const unsigned mode : {0640u, 0604u, 0660u, 0644u, 0610u}) {
    const auto cookie = read_cookie_file(temporary.file("cookie", "secret", mode));
    ASSERT_FALSE(cookie) << mode;
    EXPECT_NE(cookie.error().find("accessible to others"), std::string::npos) << cookie.error();
    EXPECT_EQ(cookie.error().find("secret"), std::string::npos);
  }
  EXPECT_EQ(read_cookie_file(temporary.file("cookie", "secret", 0400)).value(), "secret");
}

TEST(Cookie, TheOpenFileOfAReleaseIsTakenWithAWarning) {
  TemporaryDirectory temporary;
  const std::string file = temporary.file("COOKIE", "secret", 0644);
  std::string warning;
  const auto warn = [&](const std::string& line) { warning = line; };
  EXPECT_FALSE(read_cookie_file(file, warn));

  temporary.file("start_erl.data", "13.1 0.1.0");
  EXPECT_FALSE(read_cookie_file(temporary.file("other", "secret", 0644), warn));
  EXPECT_EQ(warning, "");
  EXPECT_EQ(find_cookie({file, std::nullopt, std::nullopt}, warn).value(), "secret");
  EXPECT_NE(warning.find("accessible to others (mode 0644)"), std::string::npos) << warning;
}

TEST(Cookie, TheEndOfTheLineIsNotPartOfIt) {
  TemporaryDirectory temporary;
  EXPECT_EQ(read_cookie_file(temporary.file("cookie", "secret\n")).value(), "secret");
  EXPECT_EQ(read_cookie_file(temporary.file("cookie", "secret\r\n")).value(), "secret");
}

TEST(Cookie, WhiteSpaceCountsAsInOtp) {
  TemporaryDirectory temporary;
  EXPECT_EQ(read_cookie_file(temporary.file("cookie", "secret\n \r\n  ")).value(), "secret");
  EXPECT_EQ(read_cookie_file(temporary.file("cookie", " a secret \n")).value(), " a secret ");
}

TEST(Cookie, TheVariableIsTakenAsItIs) {
  EXPECT_EQ(find_cookie({"", " secret\r\n", std::nullopt}).value(), " secret\r\n");
  EXPECT_FALSE(find_cookie({"", "\xc3\xa9", std::nullopt}));
}

TEST(Cookie, TheConfigurationDirectoryComesAfterTheHomeDirectory) {
  TemporaryDirectory temporary;
  std::filesystem::create_directories(temporary.path(".config/erlang"));
  std::filesystem::create_directories(temporary.path("xdg/erlang"));
  temporary.file(".config/erlang/.erlang.cookie", "of-config");
  temporary.file("xdg/erlang/.erlang.cookie", "of-xdg");
  EXPECT_EQ(find_cookie({"", std::nullopt, temporary.path()}).value(), "of-config");
  EXPECT_EQ(find_cookie({"", std::nullopt, temporary.path(), temporary.path("xdg")}).value(),
            "of-xdg");
  temporary.file(".erlang.cookie", "of-the-home");
  EXPECT_EQ(find_cookie({"", std::nullopt, temporary.path()}).value(), "of-the-home");
}

TEST(Cookie, EmptyTooLongAndUnprintableOnesAreRefused) {
  TemporaryDirectory temporary;
  EXPECT_FALSE(read_cookie_file(temporary.file("cookie", "")));
  EXPECT_FALSE(read_cookie_file(temporary.file("cookie", "\n")));
  EXPECT_FALSE(read_cookie_file(temporary.file("cookie", std::string(256, 'x'))));
  EXPECT_TRUE(read_cookie_file(temporary.file("cookie", std::string(255, 'x'))));
  EXPECT_FALSE(read_cookie_file(temporary.file("cookie", "two\nlines")));
  EXPECT_FALSE(read_cookie_file(temporary.file("cookie", "\xc3\xa9")));
  EXPECT_FALSE(read_cookie_file(temporary.path()));
  EXPECT_FALSE(read_cookie_file(temporary.path("absent")));
}

TEST(Cookie, TheFlagComesBeforeTheEnvironmentAndThatBeforeTheHomeDirectory) {
  TemporaryDirectory temporary;
  const std::string flag = temporary.file("flag", "of-the-flag");
  temporary.file(".erlang.cookie", "of-the-home");
  EXPECT_EQ(find_cookie({flag, "of-the-environment", temporary.path()}).value(), "of-the-flag");
  EXPECT_EQ(find_cookie({"", "of-the-environment", temporary.path()}).value(),
            "of-the-environment");
  EXPECT_EQ(find_cookie({"", std::nullopt, temporary.path()}).value(), "of-the-home");
  EXPECT_FALSE(find_cookie({"", std::nullopt, std::nullopt}));
  EXPECT_FALSE(find_cookie({temporary.path("absent"), "of-the-environment", temporary.path()}));
}

}  // namespace
}  // namespace supervisorring
