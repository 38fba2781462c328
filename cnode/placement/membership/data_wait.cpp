#include "placement/membership/data_wait.h"

#include "placement/owners/supervisors.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

constexpr const char* kCopyingTopic = "filling";

}  // namespace

// The promise of a port program binds the one that replaces it.
bool DataWait::has_promised() const {
  return views_.view() != nullptr || views_.promised() > reserved_at_start_ ||
         settings_.host->kept(kept_view_key()) != nullptr;
}

// No other member counts on this one to stay in its view.
bool DataWait::is_outside() const {
  if (peers_.has_legacy()) return false;
  if (const View* const view = views_.view())
    return view->members.size() == 1 || views_.phase() == Views::Phase::excluded;
  return identity_.facts().lacks_data || settings_.host->kept(kept_view_key()) == nullptr;
}

bool DataWait::lacks_data() const {
  // A member that is far behind cannot serve its ids, so it leaves the view until it has the data.
  if (identity_.voters().exist() && stores_->records.is_far_behind()) return true;

  const bool is_new = !has_promised() && !peers_.has_legacy() && !supervisors_.hold_children();
  return stores_->awaits_data({.is_new = is_new, .is_outside = is_outside()});
}

bool DataWait::is_catching_up() const {
  if (!stores_->is_embedded() || !reserved_at_start_ ||
      identity_.state() == ClusterIdentity::State::undecided)
    return false;

  switch (stores_->transfer()) {
    case Stores::Transfer::specs: return true;
    case Stores::Transfer::checkpoints:
      return waits_ || views_.phase() != Views::Phase::active || identity_.gives_way();
    case Stores::Transfer::none: break;
  }
  return views_.view() == nullptr && is_outside() &&
         (lacks_data() || !stores_->knows_all_replicas());
}

void DataWait::refresh(ProcessContext& context, DiskIsDown disk) {
  waits_ = lacks_data();
  const bool was_copying = peers_.is_copying(self());
  const bool copies =
      waits_ && (was_copying || disk == DiskIsDown::yes || stores_->is_slow_to_load());
  if (copies == was_copying) return;

  peers_.set_copying(self(), copies);
  context.log(LogLevel::notice,
              copies ? "this node is fetching the children and checkpoints of the ring"
                     : "has fetched the children and checkpoints of the ring");
  for (const Term& node : peers_.nodes()) tell(context, node);
}

void DataWait::repeat_to(ProcessContext& context, const Term& node) const {
  if (peers_.is_copying(self())) tell(context, node);
}

void DataWait::tell(ProcessContext& context, const Term& node) const {
  send_to_peer(context, node, tuple(atom(kCopyingTopic), Term::boolean(peers_.is_copying(self()))));
}

bool DataWait::handle(const Term& node, const Term& body) {
  if (!body.is_tagged(kCopyingTopic, 2)) return false;
  peers_.set_copying(node, body[1].is_atom("true") && peers_.knows_views(node));
  return true;
}

}  // namespace supervisorring
