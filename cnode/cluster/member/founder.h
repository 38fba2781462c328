// Founder: whether this member's ring may save states, as the stores see it.
//
// placement/membership/policy_agreement.h implements it.
#pragma once

#include <string>

#include "otp/node/process.h"

namespace supervisorring {

// What the node's surroundings say about founding a cluster.
struct FoundingGround {
  bool is_development = true;
  bool is_unnamed = false;      // No command can reach the node.
  bool lacks_data_dir = false;  // It is a release, whose folder the next deploy may replace.
  // Another VM holds this directory, so the node has a temporary one. It is "" otherwise.
  std::string held_directory = {};
};

class Founder {
 public:
  virtual ~Founder() = default;

  // Tells whether saves have to wait.
  virtual bool awaits_founding() const = 0;
  // Returns the cause and its remedy, for a ring that awaits its founding or lacks its tables.
  virtual std::string why_unfounded() const = 0;
  // Tells whether this member needs no operator, or has been told by one.
  virtual bool may_found() const = 0;
  // A child or an operator wants to use saved states. Any process of the node may call it.
  virtual void want_founding(ProcessContext&) = 0;
};

}  // namespace supervisorring
