// FoundingGround: what a node's surroundings say about founding a cluster.
#pragma once

#include <cstdint>
#include <string>

namespace supervisorring {

// A remedy is written in the syntax of the node that needs it.
enum class NodeLanguage : std::uint8_t { cpp, erlang, elixir };

struct FoundingGround {
  bool is_development = true;
  bool is_unnamed = false;  // No command can reach the node.
  // It is a BEAM outside development whose data would be in a folder that a deploy may replace.
  bool lacks_data_dir = false;
  // Another VM holds this directory, so the node has a temporary one. It is "" otherwise.
  std::string held_directory = {};
  NodeLanguage language = NodeLanguage::cpp;
};

}  // namespace supervisorring
