#include "program/files/default_directory.h"

#include <cstdlib>
#include <optional>
#include <system_error>
#include <vector>

#include "program/files/data_directory.h"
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
  if (names.size() != 1 || names[0].ends_with(node.substr(at)) ||
      !DataDirectory::is_unlocked(root / names[0]))
    return std::nullopt;
  return root / names[0];
}

Error names_directory(const FilePath& empty, const FilePath& used) {
  return {"this node would start empty in " + empty.string() + ", although " + used.string() +
          " seems to have its data. Set --data-dir to the directory that it is to use"};
}

}  // namespace

FilePath directory_links() {
  if (const char* const state = std::getenv("XDG_STATE_HOME"); state && *state != '\0')
    return FilePath(state) / "supervisorring";
  if (const char* const home = std::getenv("HOME"); home && *home != '\0')
    return FilePath(home) / ".local/state/supervisorring";
  return {};
}

Result<ChosenDirectory> choose_directory(const std::string& option, const std::string& node,
                                         const FilePath& root, const FilePath& links) {
  std::error_code ignored;
  const FilePath own = std::filesystem::current_path(ignored) / root / node;
  const std::string intended = intended_path(option);
  if (intended != option && has_been_used(option))
    return ChosenDirectory{
        option,
        "--data-dir is taken literally, with its white space, quotes or ~, because that "
        "directory has data. To correct it, stop this node and rename the directory to " +
            (intended.empty() ? own.string() : intended)};

  const FilePath chosen = intended.empty() ? own : FilePath(intended);
  if (has_been_used(chosen)) return ChosenDirectory{chosen, ""};

  if (intended.empty()) {
    const FilePath last = std::filesystem::read_symlink(links / node, ignored);
    if (!links.empty() && !last.empty() && has_been_used(last)) return names_directory(own, last);
    if (const auto former = directory_of_former_name(node, own.parent_path()))
      return names_directory(own, *former);
    return ChosenDirectory{own, "this node starts with the empty data directory " + own.string() +
                                    "; set --data-dir to choose another"};
  }

  // The user may have named the volume in which the default directory is.
  if (has_been_used(chosen / node)) return names_directory(chosen, chosen / node);
  if (const auto former = directory_of_former_name(node, chosen))
    return names_directory(chosen, *former);
  if (!has_been_used(own)) return ChosenDirectory{chosen, ""};
  return ChosenDirectory{chosen, "this node starts with the empty data directory " + intended +
                                     ", and does not serve its data in " + own.string() +
                                     ". To keep that, stop the node and move it there"};
}

}  // namespace supervisorring
