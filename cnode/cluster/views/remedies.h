// Why a member waits for its cluster, and what an operator can do about it.
//
// The status, the log, a command and a caller's error all have these texts.
#pragma once

#include <string>

#include "cluster/views/cluster_identity.h"

namespace supervisorring {

// REQUIRES: the member may not save, is in no view, or lacks its tables.
std::string why_waits(const ClusterIdentity&);
std::string why_data_dir_is_needed();

// Returns a setting as the users of that language write it, such as `bootstrap: :auto`.
std::string spell_setting(NodeLanguage, const std::string& name, const std::string& value);

}  // namespace supervisorring
