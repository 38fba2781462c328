#include "program/files/data_directory.h"

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include "program/files/trusted_file.h"
#include "program/runtime/shared_object.h"
#include "temporary_directory.h"

namespace supervisorring {
namespace {

using testing::TemporaryDirectory;

TEST(DataDirectory, AFileThatWasNeverWrittenIsAbsentAndNoError) {
  TemporaryDirectory temporary;
  const auto directory = DataDirectory::open(temporary.path("deep/below"));
  ASSERT_TRUE(directory) << directory.error();
  const auto content = directory->read("ring");
  ASSERT_TRUE(content);
  EXPECT_FALSE(content->has_value());
}

TEST(DataDirectory, AWriteReplacesTheWholeFileAndLeavesNoOther) {
  TemporaryDirectory temporary;
  const auto directory = DataDirectory::open(temporary.path());
  ASSERT_TRUE(directory);
  EXPECT_FALSE(directory->write("ring", std::string(100'000, 'x')));
  EXPECT_FALSE(directory->write("ring", std::string("a\0b", 3)));
  EXPECT_EQ(temporary.read("ring"), std::string("a\0b", 3));
  std::size_t files = 0;
  for ([[maybe_unused]] const auto& entry : std::filesystem::directory_iterator(temporary.path()))
    ++files;
  EXPECT_EQ(files, 2u);  // ring, lock
}

TEST(DataDirectory, AFailedWriteLeavesTheOldContentAndSaysWhy) {
  TemporaryDirectory temporary;
  const auto directory = DataDirectory::open(temporary.path());
  ASSERT_TRUE(directory);
  ASSERT_FALSE(directory->write("ring", "old"));
  // Where the temporary file would be
  std::filesystem::create_directory(temporary.path(".ring.new"));
  const auto error = directory->write("ring", "new");
  ASSERT_TRUE(error);
  EXPECT_NE(error->text.find("cannot write " + temporary.path("ring")), std::string::npos)
      << error->text;
  EXPECT_EQ(temporary.read("ring"), "old");
}

// Whoever put a symbolic link where the temporary file goes had another file overwritten.
TEST(DataDirectory, AWriteFollowsNoLink) {
  TemporaryDirectory temporary;
  const std::string other = temporary.file("other", "precious");
  const auto directory = DataDirectory::open(temporary.path("data"));
  ASSERT_TRUE(directory);
  std::filesystem::create_symlink(other, temporary.path("data/.ring.new"));
  EXPECT_FALSE(directory->write("ring", "new"));
  EXPECT_EQ(temporary.read("other"), "precious");
  EXPECT_EQ(temporary.read("data/ring"), "new");
  std::filesystem::create_symlink(other, temporary.path("data/facts"));
  const auto linked = directory->read("facts");
  ASSERT_FALSE(linked);
  EXPECT_NE(linked.error().find("data/facts is a symbolic link"), std::string::npos)
      << linked.error();
}

// A directory that everybody may write was taken without a word.
TEST(DataDirectory, OneThatOthersMayWriteIsRefused) {
  TemporaryDirectory temporary;
  const std::string path = temporary.path("data");
  std::filesystem::create_directory(path);
  ::chmod(path.c_str(), 0777);
  const auto directory = DataDirectory::open(path);
  ASSERT_FALSE(directory);
  EXPECT_EQ(directory.error(), "the data directory " + path +
                                   " is refused: everybody may write it (mode 0777): chmod go-w " +
                                   path);
  ::chmod(path.c_str(), 0775);
  EXPECT_TRUE(DataDirectory::open(path)) << "the group is this user's own";
}

// Only root can join a group, so another user tries those that it has.
TEST(DataDirectory, ASupplementaryGroupMayWriteIt) {
  std::vector<gid_t> own(static_cast<std::size_t>(::getgroups(0, nullptr)));
  ASSERT_GE(::getgroups(static_cast<int>(own.size()), own.data()), 0);
  struct stat status {};
  status.st_mode = 0770;
  status.st_gid = 61'234;
  EXPECT_TRUE(who_else_writes(status, "data"));
  const bool has_joined = ::setgroups(1, &status.st_gid) == 0;
  for (const gid_t group : has_joined ? std::vector{status.st_gid} : own) {
    status.st_gid = group;
    EXPECT_EQ(who_else_writes(status, "data"), std::nullopt);
  }
  EXPECT_EQ(::setgroups(own.size(), own.data()) == 0, has_joined);
}

// So was a shared object, whose code the program runs.
TEST(SharedObject, OneThatOthersMayWriteIsRefused) {
  TemporaryDirectory temporary;
  const std::string path = temporary.file("workers.so", "", 0666);
  WorkerRegistry registry;
  const auto loaded = WorkerLibraries(registry).load(path);
  ASSERT_FALSE(loaded);
  EXPECT_EQ(loaded.error(), "cannot load workers from " + path +
                                ": everybody may write it (mode 0666): chmod go-w " + path);
}

TEST(DataDirectory, TwoProgramsDoNotShareOne) {
  TemporaryDirectory temporary;
  auto first = DataDirectory::open(temporary.path());
  ASSERT_TRUE(first);
  const auto second = DataDirectory::open(temporary.path());
  ASSERT_FALSE(second);
  EXPECT_NE(
      second.error().find("used by another program (process " + std::to_string(::getpid()) + ")"),
      std::string::npos)
      << second.error();
  { const DataDirectory gone = std::move(*first); }
  EXPECT_TRUE(DataDirectory::open(temporary.path()));
}

TEST(DataDirectory, OneThatCannotBeCreatedIsRefusedWithItsPath) {
  TemporaryDirectory temporary;
  const std::string file = temporary.file("file", "");
  const auto directory = DataDirectory::open(file + "/data");
  ASSERT_FALSE(directory);
  EXPECT_NE(directory.error().find(file + "/data"), std::string::npos) << directory.error();
}

TEST(DataDirectory, ADamagedFileIsSetAsideAndNeverOverwritten) {
  TemporaryDirectory temporary;
  const auto directory = DataDirectory::open(temporary.path());
  ASSERT_TRUE(directory);
  ASSERT_FALSE(directory->write("ring", "noise 1"));
  EXPECT_EQ(directory->set_aside("ring").value(), temporary.path("ring.damaged"));
  ASSERT_FALSE(directory->write("ring", "noise 2"));
  EXPECT_EQ(directory->set_aside("ring").value(), temporary.path("ring.damaged.1"));
  EXPECT_EQ(temporary.read("ring.damaged"), "noise 1");
  EXPECT_EQ(temporary.read("ring.damaged.1"), "noise 2");
}

TEST(DataDirectory, NamesThatLeadElsewhereAreRefused) {
  TemporaryDirectory temporary;
  const auto directory = DataDirectory::open(temporary.path());
  ASSERT_TRUE(directory);
  for (const char* name : {"", "../ring", "/etc/passwd", ".hidden", "lock"})
    EXPECT_TRUE(directory->write(name, "x")) << name;
}

TEST(DataDirectory, RemovingAFileThatIsNotThereIsNoError) {
  TemporaryDirectory temporary;
  const auto directory = DataDirectory::open(temporary.path());
  ASSERT_TRUE(directory);
  EXPECT_FALSE(directory->remove("ring"));
  ASSERT_FALSE(directory->write("ring", "x"));
  EXPECT_FALSE(directory->remove("ring"));
  EXPECT_FALSE(std::filesystem::exists(temporary.path("ring")));
}

}  // namespace
}  // namespace supervisorring
