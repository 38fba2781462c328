#include "program/files/default_directory.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cstdlib>
#include <optional>
#include <system_error>
#include <vector>

#include "otp/util/file_descriptor.h"
#include "program/files/typed_values.h"

namespace supervisorring {
namespace {

using FilePath = std::filesystem::path;

bool has_been_used(const FilePath& directory) {
  std::error_code ignored;
  return std::filesystem::exists(directory / "lock", ignored) ||
         std::filesystem::exists(directory / "ring", ignored);
}

// Another name on the same host is another node, as cpp1 is for cpp2. Of several directories, only
// one with the same name before the @ can be told to be this node's.
std::optional<FilePath> directory_of_former_name(const std::string& node, const FilePath& root) {
  const std::size_t at = node.find('@');
  std::vector<std::string> names;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(root, ignored)) {
    const std::string name = entry.path().filename();
    if (name.find('@') != std::string::npos && has_been_used(entry)) names.push_back(name);
  }
  if (names.size() > 1)
    std::erase_if(names,
                  [&](const auto& name) { return !name.starts_with(node.substr(0, at + 1)); });
  if (names.size() != 1 || names[0].ends_with(node.substr(at))) return std::nullopt;
  return root / names[0];
}

// Returns the directory's new path, or nothing if a node runs in it. A mount point keeps its name.
std::optional<FilePath> take_directory_over(const FilePath& former, const FilePath& own) {
  const FileDescriptor lock(::open((former / "lock").c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
  if (!lock || ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) return std::nullopt;
  std::error_code error;
  std::filesystem::rename(former, own, error);
  return error ? former : own;
}

ChosenDirectory find_directory(const std::string& node, const FilePath& root,
                               const FilePath& last) {
  const auto unusual = [](const FilePath& path, const std::string& what) {
    return ChosenDirectory{path, "this node " + what + "; set --data-dir to choose another"};
  };
  const FilePath own = root / node;
  if (has_been_used(own)) return {own, ""};
  if (!last.empty() && has_been_used(last))
    return unusual(last, "uses " + last.string() + ", where it last kept its data");
  if (const auto former = directory_of_former_name(node, root))
    if (const auto taken = take_directory_over(*former, own))
      return unusual(
          *taken, "takes over " + former->string() + ", the data directory of a former node name");
  return unusual(own, "starts with the empty data directory " + own.string());
}

}  // namespace

FilePath directory_links() {
  if (const char* const state = std::getenv("XDG_STATE_HOME"); state && *state != '\0')
    return FilePath(state) / "supervisorring";
  if (const char* const home = std::getenv("HOME"); home && *home != '\0')
    return FilePath(home) / ".local/state/supervisorring";
  return {};
}

ChosenDirectory choose_default_directory(const std::string& node, const FilePath& root,
                                         const FilePath& links) {
  std::error_code ignored;
  const FilePath link = links / node;
  const FilePath last = links.empty() ? FilePath() : std::filesystem::read_symlink(link, ignored);
  ChosenDirectory chosen =
      find_directory(node, std::filesystem::current_path(ignored) / root, last);
  if (!links.empty() && last != chosen.path) {
    std::filesystem::create_directories(links, ignored);
    std::filesystem::remove(link, ignored);
    std::filesystem::create_directory_symlink(chosen.path, link, ignored);
  }
  return chosen;
}

ChosenDirectory choose_directory(const std::string& option, const std::string& node,
                                 const FilePath& root, const FilePath& links) {
  const std::string intended = intended_path(option);
  if (intended != option && has_been_used(option))
    return {option,
            "--data-dir is taken literally, with its white space, quotes or ~, because that "
            "directory has data. To correct it, stop this node and rename the directory to " +
                (intended.empty() ? (root / node).string() : intended)};
  if (intended.empty()) return choose_default_directory(node, root, links);
  std::error_code ignored;
  const FilePath last = std::filesystem::read_symlink(links / node, ignored);
  for (const FilePath& former : {root / node, last})
    if (!former.empty() && has_been_used(former) && !has_been_used(intended))
      return {intended, "this node starts with the empty data directory " + intended +
                            ", and does not serve its data in " + former.string() +
                            ". To keep that, stop the node and move it there"};
  return {intended, ""};
}

}  // namespace supervisorring
