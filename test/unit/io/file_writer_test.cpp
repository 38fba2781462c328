#include "program/files/file_writer.h"

#include <future>

#include "temporary_directory.h"

namespace supervisorring {
namespace {

using testing::TemporaryDirectory;

// A disk that took 60 ms for the ring file held up every call of the node for so long.
TEST(FileWriter, NobodyWaitsForASlowDiskWhichGetsTheNewestContentOnce) {
  TemporaryDirectory temporary;
  auto directory = DataDirectory::open(temporary.path());
  ASSERT_TRUE(directory);
  ASSERT_FALSE(directory->write("old", "x"));
  std::promise<void> disk;
  std::vector<std::string> written;
  {
    FileWriter writer(*directory, [&](const FileWriter::Done& file) {
      if (written.empty()) disk.get_future().wait();
      EXPECT_FALSE(file.error) << file.error->text;
      written.push_back(file.name);
    });
    writer.write("format", "26");
    for (int i = 0; i < 100; ++i) writer.write("ring", std::to_string(i));
    writer.remove("old");
    disk.set_value();
  }
  EXPECT_EQ(written, (std::vector<std::string>{"format", "ring", "old"}));
  EXPECT_EQ(temporary.read("ring"), "99");
  EXPECT_FALSE(std::filesystem::exists(temporary.path("old")));
}

// Somebody has deleted it while the node ran.
TEST(FileWriter, SaysThatAnotherDirectoryIsInThePlace) {
  TemporaryDirectory temporary;
  auto directory = DataDirectory::open(temporary.path("data"));
  ASSERT_TRUE(directory);
  std::vector<bool> another;
  {
    FileWriter writer(*directory,
                      [&](const FileWriter::Done& file) { another.push_back(file.new_directory); });
    std::filesystem::remove_all(temporary.path("data"));
    writer.write("ring", "x");
  }
  EXPECT_EQ(another, std::vector<bool>{true});
  EXPECT_EQ(temporary.read("data/ring"), "x");
}

}  // namespace
}  // namespace supervisorring
