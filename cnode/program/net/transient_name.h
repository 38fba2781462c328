// TransientName: the node name of a command or an unnamed client.
//
// A BEAM keeps the name of every node that has connected as an atom, so these names are reused. A
// name consists of the network namespace and the lowest number that is free in it.
// erl/base/supervisorring_job.erl names one-off jobs in the same way.
#pragma once

#include <string>

#include "otp/util/file_descriptor.h"

namespace supervisorring {

class TransientName {
 public:
  // No other process gets the name while this object lives.
  explicit TransientName(const std::string& prefix);

  // Returns the part before the @.
  const std::string& alive() const { return alive_; }

 private:
  std::string alive_;
  FileDescriptor lock_;
};

}  // namespace supervisorring
