// With which members EmbeddedStore shares its records, and who has them.
#include "storage/checkpoints/embedded_store.h"

namespace supervisorring {

namespace {

store::Member member_of(const Term& node) { return store::Member(node.atom_name()); }

bool has_spoken(const PeerInfo* peer) { return peer != nullptr && (peer->hello || peer->legacy); }

}  // namespace

void EmbeddedStore::drop_peer(const Term& node, Connected& known) {
  known.is_peer = false;
  replica_->disconnected(member_of(node));
}

// A member that has been removed from the ring still hands its children and its data over.
void EmbeddedStore::look_at_members() {
  const View* const view = views_.view();
  const auto belongs = [&](const Term& node) {
    return std::ranges::binary_search(ring_.nodes(), node, precedes) || (view && view->find(node));
  };
  for (auto& [node, known] : connected_) {
    if (known.is_peer || !belongs(node) || !(belongs(ring_.self()) || ring_.leaving()) ||
        !check_.other_store(node).empty() || views_.kinship_of(node) != Kinship::same)
      continue;
    known.is_peer = true;
    replica_->connected(member_of(node));
  }
  for (auto& [node, known] : connected_) {
    const PeerInfo* const peer = peers_.find(node);
    const bool hands_over = peer && peer->leaving && replica_->catch_up().is_fetching();
    if (known.is_peer &&
        ((!belongs(node) && !hands_over) || views_.kinship_of(node) == Kinship::foreign))
      drop_peer(node, known);
  }
  if (store::Group group = wanted_group(); group != group_) replica_->set_group(group_ = group);
}

store::Group EmbeddedStore::wanted_group() const {
  const Term& self = ring_.self();
  const auto is_connected = [&](const Term& node) {
    const auto known = connected_.find(node);
    return node == self || (known != connected_.end() && known->second.is_peer);
  };
  const View* const view = views_.view();
  const store::ViewId id{view ? static_cast<std::int64_t>(view->number) : 0};
  const bool is_known = view && id == group_.view;
  store::Group group =
      is_known ? group_ : store::Group{.view = id, .sync_disks = options_.sync_disks};
  group.has_absentees = !std::ranges::all_of(ring_.nodes(), is_connected);
  if (is_known) return group;
  if (!view) {
    for (const Term& node : ring_.up())
      if (node != self && (is_connected(node) || !has_spoken(peers_.find(node))))
        group.others.push_back(member_of(node));
    return group;
  }
  const NodeSet members = view->nodes();
  for (const Term& node : members)
    if (node != self) group.others.push_back(member_of(node));
  if (!view->voters.exist()) return group;

  const WriteQuorum quorum = view->write_quorum();
  std::ranges::transform(quorum.voters, std::back_inserter(group.present_voters), member_of);
  group.voter_disks = group.sync_disks > 0 ? quorum.size : std::min<std::size_t>(quorum.size, 1);
  if (members.size() < 3) return group;
  // Half of the voters can be a quorum by the tie-break, but no barrier would pass among them.
  if (!view->voters.has_strict_majority(members)) return group;
  for (const NodeSet* const set : {&view->voters.current, &view->voters.previous})
    if (!set->empty())
      std::ranges::transform(*set, std::back_inserter(group.voters.emplace_back()), member_of);
  return group;
}

// ---- who has the data ------------------------------------------------------------------------

// A new member must not found an empty store beside one that has a part of the real one.
bool EmbeddedStore::lacks_source() const {
  const store::Fill fill = replica_->header().fill;
  if (fill != store::Fill::empty)
    return fill == store::Fill::partial && !replica_->catch_up().is_fetching();
  const auto any_is = [this](store::Fill wanted) {
    return std::ranges::any_of(replica_->peers().all, [wanted](const auto& each) {
      return each.second.status && each.second.status->fill == wanted;
    });
  };
  return any_is(store::Fill::partial) && !any_is(store::Fill::whole);
}

std::optional<store::CopyProgress> EmbeddedStore::progress() const {
  const auto progress = replica_->catch_up().progress();
  return progress || !lacks_source() ? progress : store::CopyProgress{};
}

bool EmbeddedStore::is_learner() const {
  return progress() || std::ranges::any_of(connected_, [this](const auto& each) {
           const auto& [node, known] = each;
           const bool is_heard = replica_->peers().heard(node.atom_name()) != nullptr;
           const PeerInfo* const peer = peers_.find(node);
           return known.is_peer && !replica_->has_copied_from(node.atom_name()) &&
                  (ring_.is_up(node) || (is_heard && peer && peer->leaving));
         });
}

bool EmbeddedStore::has_heard_all() const {
  return std::ranges::all_of(ring_.up(), [this](const Term& node) {
    return node == ring_.self() || has_spoken(peers_.find(node));
  });
}

bool EmbeddedStore::has_all_of_group() const {
  return replica_->header().fill != store::Fill::partial &&
         std::ranges::all_of(group_.others, [this](const store::Member& member) {
           return replica_->has_all_of(member);
         });
}

EmbeddedStore::Heirs EmbeddedStore::heirs(ProcessContext& context, const store::Clock& clock,
                                          Kept kept) {
  Heirs heirs;
  for (const auto& [node, known] : connected_) {
    const PeerInfo* const info = peers_.find(node);
    if (!known.is_peer || !ring_.is_up(node) || !info || info->leaving) continue;
    const store::Peer* const peer = replica_->peers().heard(node.atom_name());
    if (peer && kept == Kept::on_disk && peer->status->disk == store::DiskState::failing) continue;
    const bool has_data =
        peer ? (kept == Kept::on_disk ? peer->status->synced : peer->clock).covers(clock)
             : clock.empty();
    (has_data ? heirs.with_data : heirs.without_data).insert(node);
    if (!has_data) replica_->ask_for_status(member_of(node));
  }
  step_soon(context);
  return heirs;
}

}  // namespace supervisorring
