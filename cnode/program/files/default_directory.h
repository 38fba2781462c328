// Chooses a C node's data directory, which by default is data/NAME@HOST below the working
// directory.
//
// A node does not start empty where its data seems to be close by, since only the user can tell
// whether that is so. erl/base/supervisorring_data_dir.erl does the same for a BEAM, whose
// directories have other names.
#pragma once

#include <filesystem>
#include <string>

#include "supervisorring/result.h"

namespace supervisorring {

struct ChosenDirectory {
  std::string path;
  std::string warning;  // This is empty if nothing is unusual.
};

// Returns the folder in which release 0.9 has linked each node's last directory, or an empty path
// if the user has no home.
std::filesystem::path directory_links();

// `option` is the value of `data_dir`, and `root` the folder `data`. Data under the option's
// literal spelling comes first. It changes no file, and leaves errors of access to
// DataDirectory::open.
Result<ChosenDirectory> choose_directory(const std::string& option, const std::string& node,
                                         const std::filesystem::path& root,
                                         const std::filesystem::path& links);

}  // namespace supervisorring
