#include "program/files/typed_values.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "program/files/cookie.h"
#include "program/files/data_directory.h"
#include "program/files/default_directory.h"
#include "program/net/tls_options.h"
#include "program/runtime/node_program.h"
#include "supervisorring/external_format.h"
#include "temporary_directory.h"
#include "test_paths.h"

namespace supervisorring {
namespace {

class TypedValues : public ::testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  void SetUp() override {
    if (const char* const home = std::getenv("HOME")) home_ = home;
    ::setenv("HOME", temporary_.path().c_str(), 1);
  }
  void TearDown() override { ::setenv("HOME", home_.c_str(), 1); }

  static std::string text_of(const Term& term) { return term.as_text().value_or(""); }
  static bool means(const Term& kind, const std::string& typed, const Term& meant) {
    if (kind.is_atom("text")) return typed_text(typed) == text_of(meant);
    if (kind.is_atom("word")) return typed_word(typed) == text_of(meant);
    if (kind.is_atom("path")) return intended_path(typed) == text_of(meant);
    if (kind.is_atom("number")) return typed_number(typed) == meant.as_int64();
    if (kind.is_atom("list"))
      return std::ranges::equal(typed_list({typed}), meant.elements(), {}, {}, text_of);
    const auto time = typed_time(typed, std::chrono::seconds(1));
    return meant == (time ? integer(time->count()) : atom("error"));
  }
  ChosenDirectory start_in(const std::string& option) {
    ChosenDirectory chosen =
        choose_directory(option, "a@h", temporary_.path("data"), temporary_.path("links")).value();
    EXPECT_TRUE(DataDirectory::open(chosen.path));
    return chosen;
  }

  testing::TemporaryDirectory temporary_;
  std::string home_;
};

TEST_F(TypedValues, MeanTheSameAsInErlang) {
  ::setenv("HOME", "/home/me", 1);
  std::stringstream file;
  file << std::ifstream(test_paths::golden("typed_values.txt")).rdbuf();
  const Result<Term> rows = parse_term(file.str());
  ASSERT_TRUE(rows) << rows.error();
  for (const Term& row : rows->elements())
    EXPECT_TRUE(means(row[0], text_of(row[1]), row[2])) << to_text(row);
  EXPECT_FALSE(typed_time("30"));
}

TEST_F(TypedValues, AreTakenByTheLibrary) {
  CNodeOptions options{.name = "a@h\r",
                       .join = {"b@h, c@h", "\n"},
                       .allow = {" "},
                       .http = "8370\n",
                       .partitions = "keep_all",
                       .log_level = "\r",
                       .store = ":Memory"};
  normalize_options(options);
  EXPECT_EQ(
      (Texts{options.name, options.http, options.partitions, options.log_level, options.store}),
      (Texts{"a@h", "127.0.0.1:8370", "keep-all", "info", "memory"}));
  EXPECT_EQ(options.join, (Texts{"b@h", "c@h"}));
  EXPECT_EQ(options.allow, Texts{" "});
}

TEST_F(TypedValues, AFileUnderTheLiteralNameWins) {
  const std::string odd = temporary_.file("a,b.so ", "");
  EXPECT_EQ(typed_paths(odd), Texts{odd});
  EXPECT_EQ(typed_paths("~/a b.so, c.so\r\n"), (Texts{temporary_.path("a b.so"), "c.so"}));
}

TEST_F(TypedValues, DataUnderTheLiteralNameWinsWithAWarning) {
  const std::string ring = temporary_.path("ring");
  EXPECT_EQ(start_in("~/ring").path, ring);
  EXPECT_EQ(start_in(ring + "\r").path, ring);
  EXPECT_EQ(start_in(ring + "\r").warning, "");
  ASSERT_TRUE(DataDirectory::open(ring + "\r"));
  EXPECT_EQ(start_in(ring + "\r").path, ring + "\r");
  EXPECT_TRUE(start_in(ring + "\r").warning.ends_with("rename the directory to " + ring));
}

TEST_F(TypedValues, ANewDirectoryWarnsOfTheDefaultOne) {
  const std::string former = start_in("\n").path;
  EXPECT_NE(start_in("~/new").warning.find("not serve its data in " + former), std::string::npos);
}

TEST_F(TypedValues, FilesMayHaveTheLineEndsOfWindows) {
  temporary_.file("cookie", "secret\r\n\r\n");
  EXPECT_EQ(find_cookie(cookie_sources("~/cookie\r")).value(), "secret");
  temporary_.file("tls",
                  "[{server, [{certfile, \"a.pem\"}]}, % one\r\n"
                  " {client, [{verify, verify_none}]}]. \r\n");
  EXPECT_TRUE(read_tls_options(" ~/tls"));
}

TEST_F(TypedValues, AFileWithAByteOrderMarkIsRefusedAsInOtp) {
  for (const std::string& text : Texts{"\xEF\xBB\xBFx", std::string("\xFF\xFEx\0", 4)}) {
    const std::string file = temporary_.file("marked", text);
    EXPECT_NE(read_cookie_file(file).error().find("byte order mark"), std::string::npos);
    EXPECT_NE(read_tls_options(file).error().find("byte order mark"), std::string::npos);
  }
}

}  // namespace
}  // namespace supervisorring
