// Stores: a member's backends, and the choice between them.
#pragma once

#include <memory>
#include <string>
#include "storage/checkpoints/embedded_store.h"
#include "storage/postgres/database.h"
#include "storage/specs/replicated_lists.h"

namespace supervisorring {

class Stores final : public StoreCheck {
 public:
  // The references outlive this object.
  Stores(const RingView&, const MemberSettings&, const Peers&, PostBox& peer_box, CurrentView&,
         const ChildTables&, ChildHolders&, FaultListener&, const DatabaseOptions&);

  std::string other_store(const Term& node) const override;

  // The embedded store, which stays empty on a member with a database.
  ReplicatedLists lists;
  ReplicaDriver records;
  EmbeddedStore checkpoints;
  const std::unique_ptr<Database> database;
  SpecStore& children = database ? static_cast<SpecStore&>(database->lists) : lists;
  Store& store = database ? static_cast<Store&>(database->store) : checkpoints;

 private:
  const Peers& peers_;
};

}  // namespace supervisorring
