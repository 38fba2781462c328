// Makes a data directory that of a member which knows another one.
#pragma once

#include "cluster/gossip/ring_file.h"
#include "temporary_directory.h"

namespace supervisorring::testing {

inline void write_ring_of_two(const TemporaryDirectory& directory) {
  LwwSet nodes;
  for (const char* name : {"a@h", "b@h"}) nodes.put(atom(name), std::chrono::seconds(1));
  directory.file(kRingFileName, write_ring_file(nodes, {}, HashFormat::minor_version_1));
}

}  // namespace supervisorring::testing
