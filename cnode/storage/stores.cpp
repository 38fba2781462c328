#include "storage/stores.h"

namespace supervisorring {

Stores::Stores(const RingView& ring, const MemberSettings& settings, const Peers& peers,
               PostBox& peer_box, CurrentView& views, const ChildTables& tables,
               ChildHolders& holders, FaultListener& fault_listener, const DatabaseOptions& options)
    : lists(ring, settings, peers, views, tables, fault_listener, *this),
      records(ring, settings, peers, peer_box, views, *this),
      checkpoints(ring, settings, views, tables, holders, records, lists),
      database(options.connection
                   ? std::make_unique<Database>(ring, settings, peers, peer_box, views, tables,
                                                holders, fault_listener, options)
                   : nullptr),
      peers_(peers) {}

std::string Stores::other_store(const Term& node) const {
  const PeerInfo* const there = peers_.find(node);
  if (!there || !(there->hello || there->has_no_such_process)) return "";
  if (there->is_outdated)
    return to_text(node) +
           " runs a release before 0.4 (upgrade all members to 0.4 first, or stop them all and "
           "then upgrade)";
  const Term own = database ? database->name() : Term();
  if (own.is_nil() != there->store.is_nil())
    return to_text(node) + (database ? " does not use PostgreSQL, and this node does"
                                     : " uses PostgreSQL, and this node does not");
  const bool differs = there->store.is_binary() &&
                       (own.is_binary() ? own != there->store : database->session.lacks_tables());
  return differs ? to_text(node) + " uses another PostgreSQL database or schema" : "";
}

}  // namespace supervisorring
