#include "storage/stores.h"

#include "cluster/member/release.h"

namespace supervisorring {

std::string BackendCheck::other_store(const Term& node) const {
  const PeerInfo* const there = peers_.find(node);
  if (!there || !(there->hello || there->has_no_such_process)) return "";
  if (there->is_outdated())
    return to_text(node) + " runs a release before " + to_text(kOldestPeer) +
           " (upgrade all members to " + to_text(kOldestPeer) +
           " first, or stop them all and then upgrade)";
  const Term own = database_ ? database_->name() : Term();
  if (own.is_nil() != there->store.is_nil())
    return to_text(node) + (database_ ? " does not use PostgreSQL, and this node does"
                                      : " uses PostgreSQL, and this node does not");
  const bool differs = database_ != nullptr && there->store.is_binary() &&
                       (own.is_binary() ? own != there->store : database_->session.lacks_tables());
  return differs ? to_text(node) + " uses another PostgreSQL database or schema" : "";
}

Stores::Stores(const RingView& ring, const MemberSettings& settings, const Peers& peers,
               PostBox& peer_box, CurrentView& views, const ChildTables& tables,
               ChildHolders& holders, FaultListener& fault_listener, const DatabaseOptions& options)
    : database(options.connection
                   ? std::make_unique<Database>(ring, settings, peers, peer_box, views, tables,
                                                holders, fault_listener, options)
                   : nullptr),
      backends(peers, database.get()),
      lists(ring, settings, peers, views, tables, fault_listener, backends),
      records(ring, settings, peers, peer_box, views, backends),
      checkpoints(ring, settings, views, tables, holders, records, lists) {
  lists.limit_sources([this](const Term& node) { return records.has_writes_set_aside(node); });
}

bool Stores::awaits_data(Joiner member) const {
  if (database) return member.is_new && !database->lists.is_loaded();
  return lists.awaits_copy() || (member.is_new && lists.is_fetching()) ||
         (member.is_outside && records.is_learner());
}

bool Stores::is_slow_to_load() const {
  return lists.is_copying() || lists.lacks_source() || records.progress() ||
         (database && database->session.outage());
}

Stores::Transfer Stores::transfer() const {
  if (lists.awaits_copy()) return Transfer::specs;
  return records.progress() ? Transfer::checkpoints : Transfer::none;
}

void Stores::view_installed(ProcessContext& context) {
  lists.synchronize(context);
  records.ring_changed(context);
}

SyncPoint Stores::begin_sync() {
  SyncPoint point{records.replica().clock(), lists.given()};
  records.replica().hurry();
  return point;
}

bool Stores::has_synced(const SyncPoint& point) const {
  return lists.written() >= point.specs &&
         records.replica().disk().synced().covers(point.checkpoints);
}

void Stores::pause_disk(ProcessContext& context, bool is_paused) {
  records.pause_disk(context, is_paused);
}

void Stores::fence(ProcessContext& context) {
  lists.fence(context);
  checkpoints.fence(context);
}

void Stores::ring_changed(ProcessContext& context) {
  lists.ring_changed(context);
  records.ring_changed(context);
}

}  // namespace supervisorring
