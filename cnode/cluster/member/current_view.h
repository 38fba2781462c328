// CurrentView: the agreement on views, as the stores see it.
//
// placement/membership/view_driver.h implements it.
#pragma once

#include "cluster/views/view.h"
#include "otp/node/process.h"

namespace supervisorring {

// Whether another member's data belongs to the cluster of this one.
enum class Kinship : std::uint8_t {
  same,
  undecided,  // this member has no cluster yet
  foreign,
};

class CurrentView {
 public:
  virtual ~CurrentView() = default;

  // Returns null before the first view, and while older members are up.
  virtual const View* view() const = 0;
  virtual bool is_active() const = 0;
  // A legacy member is up, so there are no views.
  virtual bool has_older_members() const = 0;
  virtual bool knows_views(const Term& node) const = 0;
  virtual Kinship kinship_of(const Term& node) const = 0;

  // Asks for a view with a higher number. Any process of the node may call it.
  virtual void renew(ProcessContext&) = 0;
  // A replica may have caught up, or reached the disk.
  virtual void check_replicas(ProcessContext&) = 0;
};

}  // namespace supervisorring
