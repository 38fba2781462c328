#include "cluster/views/remedies.h"

#include <algorithm>

namespace supervisorring {

namespace {

constexpr const char* kSetDataDir =
    "set data_dir to a directory that the next deploy does not replace";

std::string command_for(const ClusterIdentity::Environment& node, const char* command) {
  return std::string("ringnode ") + command + " --name " + std::string(node.self.atom_name());
}

std::string advise_bootstrap(const ClusterIdentity::Environment& node) {
  const NodeLanguage language = node.ground.language;
  const std::string command = "run " + command_for(node, "bootstrap");
  if (language == NodeLanguage::cpp) return command;

  const std::string function = language == NodeLanguage::elixir ? "Supervisorring.bootstrap()"
                                                                : "supervisorring:bootstrap()";
  return node.ground.is_unnamed ? "call " + function : command + " or " + function;
}

std::string why_legacy_bars(const ClusterIdentity& identity) {
  const std::string cause =
      identity.state() == ClusterIdentity::State::learner
          ? "this node is new to its cluster, and gets no vote while a legacy node is up"
          : "nothing is saved while a legacy node is up, since no voters can fence its children";
  return cause + ". Stop the legacy nodes, or accept that a partition can lose updates, and set " +
         spell_setting(identity.facts().environment.ground.language, "partitions", "keep_all") +
         " on all others";
}

std::string why_unfounded(const ClusterIdentity::Facts& facts) {
  const ClusterIdentity::Environment& node = facts.environment;
  const std::string cause =
      facts.has_lost_states
          ? "this node was a voter, but states.db is missing from its data directory. Start the "
            "other members, or put that file back and restart. Without either, no cluster has "
            "been founded"
          : kNotFounded;
  // With `bootstrap: :auto` the directory is all that is missing.
  if (node.founds_itself) return cause + ", since " + why_data_dir_is_needed();

  const std::string first =
      node.ground.lacks_data_dir ? std::string(kSetDataDir) + ", and then " : "";
  if (node.ground.is_unnamed)
    return cause + ", and no command reaches a node without a name. For a new, empty cluster, " +
           first + "set " + spell_setting(node.ground.language, "bootstrap", "auto");
  return cause + ". " + kCheckBeforeFounding + "To start from a backup, " + first +
         "run ringnode restore. Only for a new, empty cluster, " + first + advise_bootstrap(node);
}

}  // namespace

std::string why_waits(const ClusterIdentity& identity) {
  using enum ClusterIdentity::State;
  const ClusterIdentity::Facts& facts = identity.facts();
  const ClusterIdentity::Environment& node = facts.environment;
  if (!node.ground.held_directory.empty())
    return "another VM uses the data directory " + node.ground.held_directory +
           ", so this one saves nothing; restart it after that VM, or with another data_dir";

  const ClusterIdentity::State state = identity.state();
  if (state == superseded)
    return "the cluster has been recovered without this node, which is about to restart empty";
  if (state == yielding) return "the node hands its states to an older cluster; wait for that";
  if (state == undecided)
    return "two clusters that share no data are connected, and this node joins neither. The status "
           "of their members tells them apart; stop the nodes of the unwanted one";

  if (facts.situation.is_beside_legacy) return why_legacy_bars(identity);
  if (facts.situation.is_restoring)
    return "a restore has founded this cluster, which serves no call before that has ended. If it "
           "was interrupted, run it again, or do without the rest by " +
           command_for(node, "resume");

  const bool needs_operator = !identity.may_found() && !facts.situation.has_states &&
                              (!identity.uses_voters() || identity.founding() == Founding::manual);
  if (needs_operator) return why_unfounded(facts);
  if (identity.uses_voters() || facts.outlook.has_founders) return "the cluster is being founded";
  return "too few of the ring's members are up to found a cluster; start the others. Only if they "
         "are gone for good, " +
         advise_bootstrap(node);
}

std::string why_data_dir_is_needed() {
  return std::string("this node would lose the cluster's data with its build: ") + kSetDataDir;
}

std::string spell_setting(NodeLanguage language, const std::string& name,
                          const std::string& value) {
  if (language == NodeLanguage::elixir) return name + ": :" + value;
  if (language == NodeLanguage::erlang) return "{" + name + ", " + value + "}";

  std::string flag = "--" + name + " " + value;
  std::ranges::replace(flag, '_', '-');
  return flag;
}

}  // namespace supervisorring
