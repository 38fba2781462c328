// The data directory of a C node that was given none: data/NAME@HOST below the working directory.
//
// If that does not exist, the node takes the directory that it used last, to which a link in the
// user's state directory leads. Failing that, it takes over the directory of its former name.
// erl/base/supervisorring_data_dir.erl does the same for a BEAM, whose directories have other
// names.
#pragma once

#include <filesystem>
#include <string>

namespace supervisorring {

struct ChosenDirectory {
  std::string path;
  std::string warning;  // This is empty if the directory was in its usual place.
};

// Returns the folder of the links, or an empty path if the user has no home.
std::filesystem::path directory_links();

// Chooses the directory, renames it if it had a former name, and updates the link. `root` is the
// folder `data`. Errors are left to DataDirectory::open.
ChosenDirectory choose_default_directory(const std::string& node, const std::filesystem::path& root,
                                         const std::filesystem::path& links);

// The same for any value of the option `data_dir`. Data under its literal spelling comes first.
ChosenDirectory choose_directory(const std::string& option, const std::string& node,
                                 const std::filesystem::path& root,
                                 const std::filesystem::path& links);

}  // namespace supervisorring
