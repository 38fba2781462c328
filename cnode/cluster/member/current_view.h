// CurrentView: the agreement on views, as the stores see it.
//
// placement/membership/view_driver.h implements it.
#pragma once

#include "cluster/views/cluster_relations.h"
#include "otp/node/process.h"

namespace supervisorring {

class CurrentView {
 public:
  virtual ~CurrentView() = default;

  // Returns null before the first view, and while a legacy member is up.
  virtual const View* view() const = 0;
  virtual bool is_active() const = 0;
  // A legacy member is up, so there are no views.
  virtual bool has_older_members() const = 0;
  virtual bool knows_views(const Term& node) const = 0;
  virtual Kinship kinship_of(const Term& node) const = 0;
  virtual const ClusterIdentity& identity() const = 0;

  // Asks for a view with a higher number. Any process of the node may call it.
  virtual void renew(ProcessContext&) = 0;
  // A child or an operator wants to use saved states. Any process of the node may call it.
  virtual void want_to_save(ProcessContext&) = 0;
  // A replica may have caught up, or reached the disk.
  virtual void check_replicas(ProcessContext&) = 0;
};

}  // namespace supervisorring
