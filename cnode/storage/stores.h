// Stores: a member's backends, and the choice between them.
#pragma once

#include <memory>
#include <string>
#include "storage/checkpoints/embedded_store.h"
#include "storage/postgres/database.h"
#include "storage/specs/replicated_lists.h"
#include "storage/sync_point.h"

namespace supervisorring {

// Compares this member's backend with those that the others have announced.
class BackendCheck final : public StoreCheck {
 public:
  // `database` is null with the embedded store.
  BackendCheck(const Peers& peers, const Database* database) : peers_(peers), database_(database) {}

  std::string other_store(const Term& node) const override;

 private:
  const Peers& peers_;
  const Database* const database_;
};

class Stores {
 public:
  // The references outlive this object.
  Stores(const RingView&, const MemberSettings&, const Peers&, PostBox& peer_box, CurrentView&,
         const ChildTables&, ChildHolders&, FaultListener&, const DatabaseOptions&);

  std::string other_store(const Term& node) const { return backends.other_store(node); }
  bool is_embedded() const { return database == nullptr; }
  Epoch highest_epoch() const { return checkpoints.highest(); }

  // ---- what the member found on its disk -------------------------------------------------------
  store::CopyState copy_state() const { return records.replica().header().copy_state; }
  bool lacks_checkpoints() const {
    return records.has_disk() && copy_state() != store::CopyState::whole;
  }
  bool has_lost_specs() const { return lists.is_lost(); }
  void note_earlier_view() { lists.note_earlier_view(); }

  // ---- fetching the data -----------------------------------------------------------------------
  struct Joiner {
    bool is_new;      // The member has promised no view, and holds no child.
    bool is_outside;  // No other member counts on it to stay in its view.
  };
  // Tells whether the member has to fetch data before it takes part in a view.
  bool awaits_data(Joiner) const;
  // Tells whether that takes too long for the others to wait.
  bool is_slow_to_load() const;
  // Returns the snapshot transfer that the embedded store waits for.
  enum class Transfer : std::uint8_t { none, specs, checkpoints };
  Transfer transfer() const;
  bool knows_all_replicas() const { return records.has_heard_all(); }

  // ---- following the views ---------------------------------------------------------------------
  void view_installed(ProcessContext&);
  // Tells whether this member has all writes of the installed view's members.
  bool has_caught_up() const { return lists.has_caught_up() && records.has_all_of_group(); }
  // All that the member has now is on its disk when has_synced() is true of the result.
  SyncPoint begin_sync();
  bool has_synced(const SyncPoint&) const;
  // While they are paused, the checkpoints do not go to the disk.
  void pause_disk(ProcessContext&, bool is_paused);
  // Fails the writes that are still open.
  void fence(ProcessContext&);
  void ring_changed(ProcessContext&);
  // Decides again whether the specs are replicated to that node.
  void refresh_peer(ProcessContext& context, const Term& node) {
    lists.refresh_peer(context, node);
  }
  // Decides again to which nodes the checkpoints are replicated.
  void clusters_changed(ProcessContext& context) { records.ring_changed(context); }

  const std::unique_ptr<Database> database;
  const BackendCheck backends;
  // The embedded store, which stays empty on a member with a database.
  ReplicatedLists lists;
  ReplicaDriver records;
  EmbeddedStore checkpoints;
  SpecStore& children = database ? static_cast<SpecStore&>(database->lists) : lists;
  Store& store = database ? static_cast<Store&>(database->store) : checkpoints;
};

}  // namespace supervisorring
