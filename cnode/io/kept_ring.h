// What the data directory says about the ring and its children when a node starts.
//
// A missing file is no error. A damaged one is kept under another name, with a warning, and the
// node starts as if there were none. One that cannot be read is an error.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "io/data_directory.h"
#include "io/list_file.h"
#include "ownership/view.h"
#include "ring/ring_file.h"
#include "supervisorring/worker.h"

namespace supervisorring {

struct KeptRing {
  std::optional<RingFile> ring;
  std::optional<RingFacts> facts;
  std::optional<ViewRecord> views;
  std::unique_ptr<ListFile> list;  // of the children that were added
  std::vector<replica::Row> children;
  std::vector<std::string> warnings;
};

// Adds the ring file of each GenServerring as the argument of its process.
std::optional<Error> read_serverring_files(const DataDirectory& directory,
                                           std::vector<Worker>& rings);

Result<KeptRing> read_ring_files(const DataDirectory& directory);
// When the node has ended: who has forgotten the ring forgets its children, too.
void forget_list(const DataDirectory& directory);

}  // namespace supervisorring
