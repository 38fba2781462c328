#include "cluster/views/views.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

// A request for a view is repeated after this many ticks without one.
constexpr int kTicksUntilAskedAgain = 4;
// Each refusal lengthens that pause, up to this factor, since every attempt uses up a number.
constexpr int kMaxBackOff = 30;
// The pause also grows by what the last view has taken, up to this many ticks. On slow disks, each
// view would otherwise be replaced before its members had written it down.
constexpr int kMaxTicksToInstall = 20;

// Some C nodes are not meant to have a vote (electorate.h).
bool lacks_vote(const Term& node, const Voters& voters, const Electorate& electorate) {
  return !voters.includes(node) && !electorate.is(node, Electorate::Kind::c_node);
}

}  // namespace

// ---- inputs ----------------------------------------------------------------------------------

void Views::start(std::optional<View> last) {
  promised_ = std::max(identity_.record().reserved, last ? last->number : ViewNumber::none);
  leader_.hear_of(promised_);
  if (last && last->find(self_)) view_ = std::move(last);
}

void Views::observe(views::Surroundings around) {
  for (const Term& supervisor : differences(around.weights, around_.weights)) renew(supervisor);
  if (around.retires != around_.retires || around.takes_part != around_.takes_part ||
      around.stands_down != around_.stands_down ||
      (identity_.uses_voters() && around.stop != around_.stop))
    outdate();
  // A refused view may succeed with other members, so the back-off starts over.
  if (around.up != around_.up || around.nodes != around_.nodes) refusals_ = 0;
  around_ = std::move(around);
  if (around_.takes_part) identity_.drop_obsolete_voters();

  // Such members start children without asking, so no view can vouch for a holder. But the voters
  // go on from their last view afterwards, which shows whether one has passed without this member.
  if (around_.older_members) {
    phase_ = Phase::none;
    if (!identity_.voters().exist()) view_.reset();
    outdate();
    refusal_.clear();
  }
  update_candidates();
  advance();
}

void Views::update_candidates() {
  NodeSet reachable = around_.reachable;
  for (const Term& node : around_.hidden) reachable.erase(node);
  for (const Term& node : candidates_.update(around_.up, reachable, view()))
    send(node, atom("probe"));
}

void Views::reconnected(const Term& node) {
  candidates_.reconnected(node);
  if (unsent_promise_ && unsent_promise_->node == node) unsent_promise_.reset();
  refusals_ = 0;
  tell_if_excluded(node);
  leader_.reconnected(node);
  // The old connection may have lost a declaration, or the request for a view.
  if ((view_ && view_->find(node)) || node == asked_) {
    outdate();
    asked_ = Term();
  }
}

void Views::identity_changed(ClusterIdentity::Change change) {
  using enum ClusterIdentity::Change;
  if (change == cluster) {
    phase_ = Phase::none;
    view_.reset();
    complete_ = ViewNumber::none;
  }
  if (change != intentions) is_promise_void_ = true;
  if (change != replica) refusal_.clear();

  outdate();
  asked_ = Term();
}

void Views::remove_voter(const Term& node) {
  forced_out_.insert(node);
  asked_ = Term();
  renew();
}

void Views::renew() {
  outdate();
  advance();
}

void Views::renew(const Term& supervisor) {
  outdated_ = true;
  amendments_.change(supervisor, promised_);
}

void Views::outdate() {
  outdated_ = true;
  amendments_.change_all(promised_);
}

void Views::say_goodbye() {
  if (std::exchange(gone_, true)) return;
  for (const Term& node : around_.reachable) send(node, atom("goodbye"));
}

void Views::tick() {
  for (const Term& node : candidates_.tick()) send(node, atom("probe"));
  const bool is_promised = promised_ > (view_ ? view_->number : ViewNumber::none);
  if (refusal_.empty() && (is_promised || phase_ == Phase::installed))
    ticks_installing_ = std::min(ticks_installing_ + 1, kMaxTicksToInstall);
  // The pause is longer for each member, so that a large ring is not flooded with requests.
  const auto patience = kTicksUntilAskedAgain * std::max(refusals_, 1) + ticks_of_last_install_ +
                        static_cast<int>(candidates_.nodes().size() / 8);
  // Another view would only have to be written too.
  const bool only_awaits_disks = phase_ == Phase::installed && !outdated_ &&
                                 !leader_.is_proposing() && promised_ == view_->number &&
                                 confirmations_.are_complete(*view_);
  if (wants_view() && !only_awaits_disks && ++ticks_waited_ >= patience) {
    ticks_waited_ = 0;
    asked_ = Term();
    outdate();
    if (around_.departing && !around_.up.contains(self_))
      for (const Term& node : around_.reachable) send(node, atom("hands_off"));
    leader_.repeat_prepare(as_leader().last);
  }
  advance();
}

void Views::caught_up() {
  phase_ = Phase::active;
  complete_ = view_->number;
  const Voters& voters = identity_.voters();
  if (!voters.changing()) is_admitted_ = !lacks_vote(self_, voters, around_.electorate);
  for (const Term& node : std::exchange(forced_out_, {}))
    if (view_->find(node) == nullptr) effects_.emplace_back(views::Remove{node});
  identity_.view_is_active();
  advance();
}

void Views::synced() {
  const Term& first = view_->members.front().node;
  if (first == self_) leader_.handle_synced(self_);
  else if (view_->voters.exist()) send(first, tuple(atom("active"), to_term(view_->number)));
  advance();
}

Result<bool> Views::received(const Term& node, const Term& message) {
  if (gone_) return true;
  try {
    dispatch(node, message);
  } catch (const BadTerm& error) {
    return Error{"views, from " + to_text(node, 100) + ": " + error.what() + ", got " +
                 to_text(message, 200)};
  }
  advance();
  return true;
}

void Views::dispatch(const Term& node, const Term& message) {
  if (message.is_tagged("prepare", 4)) {
    Prepare prepare{node, read_view_number(message[1]), read_view_number(message[2]),
                    read_nodes(message[3])};
    if (!prepare.members.contains(self_) || *prepare.members.begin() != node)
      throw BadTerm("expected this member in the view, and the sender as its first");
    leader_.hear_of(prepare.number);
    // A prepare from a member that is not taken for the leader must not displace the leader's.
    if (!prepare_ || prepare_->leader != candidates_.leader() || node == candidates_.leader())
      prepare_ = std::move(prepare);
  } else if (message.is_tagged("promise", 3) || message.is_tagged("offer", 3)) {
    leader_.handle_promise(node, read_view_number(message[1]), read_promise(message[2]),
                           OnDisk{message[0].is_atom("promise")}, view());
  } else if (message.is_tagged("refused", 3) && message[2].is_binary()) {
    if (read_view_number(message[1]) == promised_) refused(std::string(message[2].bytes()));
  } else if (message.is_tagged("install", 2)) {
    handle_install(read_view(message[1]), kAllSupervisors);
  } else if (message.is_tagged("amend", 3)) {
    handle_amend(read_view(message[1]), read_supervisor_names(message[2]));
  } else if (message.is_tagged("installed", 2) || message.is_tagged("accepted", 2)) {
    handle_installed(node, read_view_number(message[1]), OnDisk{message[0].is_atom("installed")});
  } else if (message.is_tagged("active", 2)) {
    if (view_ && view_->number == read_view_number(message[1])) leader_.handle_synced(node);
  } else if (message.is_tagged("renew", 2)) {
    leader_.handle_renew(node, read_view_number(message[1]), as_leader());
  } else if (message.is_tagged("excluded", 2)) {
    handle_excluded(node, read_view_number(message[1]));
  } else if (message.is_atom("probe")) {
    if (around_.departing || around_.up.contains(self_)) send(node, atom("alive"));
  } else if (message.is_atom("alive")) {
    candidates_.answered(node);
  } else if (message.is_atom("hands_off")) {
    candidates_.hands_off(node);
    update_candidates();
  } else if (message.is_atom("goodbye")) {
    candidates_.said_goodbye(node);
  } else {
    throw BadTerm("expected a message of the protocol");
  }
}

// ---- agreeing --------------------------------------------------------------------------------

bool Views::wants_view() const {
  return takes_part() &&
         (outdated_ || phase_ == Phase::none || phase_ == Phase::excluded ||
          phase_ == Phase::installed || promised_ > view_->number || leader_.is_proposing());
}

void Views::advance() {
  confirm_stored();
  const Term leader = candidates_.leader();
  if (!takes_part() || leader != self_) leader_.resign();
  if (!takes_part()) return;
  answer_prepare();

  if (leader != self_) {
    if (!outdated_ || asked_ == leader || !around_.reachable.contains(leader)) return;
    asked_ = leader;
    const ViewNumber above = std::max(promised_, leader_.floor(around_.highest_epoch));
    return send(leader, tuple(atom("renew"), to_term(above)));
  }

  if (phase_ == Phase::active) leader_.change_voters(as_leader());
  leader_.propose(as_leader());
  const NodeSet* const members = leader_.awaits_own_promise();
  if (members == nullptr || breaks_lease(*members)) return;

  auto outcome = leader_.conclude(as_leader(), own_promise(ViewNumber::none, kAllSupervisors),
                                  amendments_.pending());
  if (!outcome) return;
  promise(outcome->number, outcome->members);
  if (outcome->view) handle_install(std::move(*outcome->view), std::move(outcome->scope));
  else refused(outcome->view.error());
}

ViewLeader::Member Views::as_leader() const {
  return {.around = around_,
          .candidates = candidates_.nodes(),
          .view = view(),
          .last = view_ ? view_->number : ViewNumber::none,
          .promised = promised_,
          .has_news = outdated_};
}

bool Views::may_grant_lease(const Term& node, ViewNumber its_view) const {
  const View::Member* const member = view() ? view_->find(node) : nullptr;
  return member != nullptr && member->since <= its_view && promised_members_.contains(node) &&
         candidates_.nodes().contains(node);
}

// A member that has said goodbye, or yields to another cluster, has given up its lease.
bool Views::breaks_lease(const NodeSet& members) const {
  return std::ranges::any_of(around_.lease_holders, [&](const Term& node) {
    return !members.contains(node) && around_.reachable.contains(node) &&
           !candidates_.has_departed(node);
  });
}

void Views::answer_prepare() {
  if (!prepare_ || breaks_lease(prepare_->members)) return;
  const NodeSet &members = prepare_->members, &alive = candidates_.nodes();
  const auto is_known = [&](const Term& node) {
    return node == self_ || (alive.contains(node) && around_.reachable.contains(node));
  };
  const auto is_dropped = [&](const Term& node) {
    return view() && view_->find(node) && !members.contains(node);
  };
  // The prepare waits until this member agrees about who is alive. Otherwise the leader alone could
  // exclude a member that still serves.
  if (!std::ranges::all_of(members, is_known) || std::ranges::any_of(alive, is_dropped)) return;

  const Prepare prepare = *std::exchange(prepare_, std::nullopt);
  // Epochs derive from the view number, so it has to exceed every epoch in the store.
  const ViewNumber taken = std::max(promised_, view_of(around_.highest_epoch));
  // The leader has repeated its prepare while the promise waits for the disk.
  if (unsent_promise_ && unsent_promise_->node == prepare.leader && prepare.number == promised_)
    return;
  if (prepare.number <= taken) return send(prepare.leader, tuple(atom("renew"), to_term(taken)));
  promise(prepare.number, prepare.members);
  const bool may_amend = has_members(view(), prepare.members) && view_->number == prepare.known;
  Promise given = own_promise(prepare.known, may_amend ? amendments_.pending() : kAllSupervisors);
  if (!identity_.uses_voters()) given.replica = ReplicaId::none;
  const Term number = to_term(prepare.number), body = to_term(given);
  unsent_promise_ = views::Send{prepare.leader, tuple(atom("promise"), number, body)};
  confirm_stored();
  // The leader needs every answer, but only a quorum of disks, so a slow disk delays no view.
  if (unsent_promise_ && prepare.leader != self_)
    send(prepare.leader, tuple(atom("offer"), number, body));
}

void Views::promise(ViewNumber number, const NodeSet& members) {
  promised_ = number;
  promised_members_ = members;
  outdated_ = is_promise_void_ = false;
  asked_ = Term();
  ticks_waited_ = 0;
  unsent_promise_.reset();
  identity_.reserve(number);
}

Promise Views::own_promise(ViewNumber leader_knows, const ViewScope& scope) const {
  const ViewRecord& record = identity_.record();
  const ViewNumber installed = view_ ? view_->number : record.installed;
  const bool tells_view = view_ && installed != leader_knows;
  return {.installed = installed,
          .complete = complete_,
          .view = tells_view ? std::optional(view_within(*view_, {})) : std::nullopt,
          .voters = record.voters,
          .weights = weights_within(around_.weights, scope),
          .retires = around_.retires,
          .replica = record.replica,
          .is_copy = record.directory != identity_.facts().environment.directory,
          .stop = around_.stop,
          .cluster_size = around_.cluster_size,
          .founding = identity_.founding(),
          .forced_out = forced_out_,
          .scope = scope};
}

void Views::refused(std::string why) {
  refusals_ = why == refusal_ ? std::min(refusals_ + 1, kMaxBackOff) : 0;
  refusal_ = std::move(why);
}

// This member has installed no view since its promise, which named the one that is amended.
void Views::handle_amend(View view, SupervisorSet changed) {
  if (!has_members(this->view(), view.nodes())) return;
  for (View::Member& member : view.members)
    member.weights = amend(view_->find(member.node)->weights, changed, member.weights);
  handle_install(std::move(view), std::move(changed));
}

void Views::handle_install(View view, ViewScope scope) {
  const View::Member* const own = view.find(self_);
  if (!own || !takes_part() || is_promise_void_ || view.number != promised_ ||
      (view_ && view_->number == promised_))
    return;
  // `since` changes when a view has passed without this member, even one that it never heard of.
  const bool continues = view_ && view_->find(self_)->since == own->since;
  const bool same_ring = view_ && view.voters.exist() && view_->voters.ring == view.voters.ring;
  // Every write that is acknowledged from memory reaches all members of its view.
  if (continues && complete_ == view_->number) complete_ = view.number;
  is_admitted_ = is_admitted_ && continues;
  view_ = std::move(view);
  amendments_.installed(view_->number, scope);
  phase_ = Phase::installed;
  ticks_waited_ = 0;
  leader_.view_installed();
  refusal_.clear();
  refusals_ = 0;
  // The others have to hear of a new replica id.
  if ((view_->voters.exist() || identity_.voters().exist()) && identity_.record_view(*view_))
    outdate();
  for (const Term& node : around_.reachable) tell_if_excluded(node);
  // Only a quorum of the same ring can have taken its children over. Otherwise both instances are
  // valid, and are merged.
  const bool fenced = same_ring && !continues && !mutated(Mutation::no_fencing);
  effects_.emplace_back(views::Installed{fenced, std::move(scope)});
  unsent_promise_.reset();
  owed_installed_ = view_->nodes();
  handle_installed(self_, view_->number, OnDisk::no);
  confirm_stored();
  for (const Term& node : owed_installed_)
    if (node != self_) send(node, tuple(atom("accepted"), to_term(view_->number)));
  confirmations_.forget_before(view_->number);
  update_candidates();
}

void Views::handle_installed(const Term& node, ViewNumber number, OnDisk on_disk) {
  confirmations_.note(node, number, on_disk);
  // Every member must have stopped acting on the old view, and enough disks must remember that.
  if (phase_ != Phase::installed || !confirmations_.are_complete(*view_) ||
      !confirmations_.are_durable(*view_))
    return;
  phase_ = Phase::catching_up;
  ticks_of_last_install_ = std::exchange(ticks_installing_, 0);
}

void Views::tell_if_excluded(const Term& node) {
  const ViewNumber installed = view_ ? view_->number : identity_.record().installed;
  if (installed != ViewNumber::none && !(view_ && view_->find(node)))
    send(node, tuple(atom("excluded"), to_term(installed)));
}

void Views::handle_excluded(const Term& node, ViewNumber number) {
  leader_.hear_of(number);
  // Only a member of its own view can tell this one that the view has been replaced.
  if (!view() || !view_->find(node) || number <= view_->number) return;
  outdate();
  if (view_->voters.exist() && !mutated(Mutation::no_fencing)) phase_ = Phase::excluded;
}

void Views::send(const Term& node, Term message) {
  effects_.emplace_back(views::Send{node, std::move(message)});
}

// ---- the disk --------------------------------------------------------------------------------

void Views::stored(ViewRecord record) {
  identity_.stored(std::move(record));
  advance();
}

void Views::confirm_stored() {
  const ViewRecord& stored = identity_.stored_record();
  const bool skips_disk = may_skip_disk(around_, identity_);
  if (unsent_promise_ && (stored.reserved >= promised_ || skips_disk))
    effects_.emplace_back(*std::exchange(unsent_promise_, std::nullopt));
  if (!view_) return owed_installed_.clear();
  // A view without voters is never written.
  const bool is_stored = !view_->voters.exist() || stored.installed == view_->number;
  for (const Term& node : std::exchange(owed_installed_, {})) {
    if (!is_stored && !skips_disk) owed_installed_.insert(node);
    else if (node == self_) handle_installed(self_, view_->number, OnDisk::yes);
    else send(node, tuple(atom("installed"), to_term(view_->number)));
  }
}

// ---- answers ---------------------------------------------------------------------------------

ViewProgress Views::progress() const {
  const bool has_been_active = view() != nullptr && complete_ != ViewNumber::none;
  return {.promised = promised_,
          .last = view_ ? view_->number : ViewNumber::none,
          .has_view = view() != nullptr,
          .has_been_active = has_been_active,
          .is_active = phase_ == Phase::active,
          .is_stable = phase_ == Phase::active && !wants_view(),
          .serves = has_been_active && phase_ != Phase::excluded && refusal_.empty() &&
                    !around_.stands_down};
}

bool Views::is_admitted() const {
  return is_admitted_ && !lacks_vote(self_, identity_.voters(), around_.electorate) &&
         identity_.is_stored();
}

BrokenInvariant Views::check_invariants() const {
  if (view_ && view_->find(self_) == nullptr) return "a member has a view without itself";
  if (view_ && view_->number > promised_) return "a view is newer than the last promise";
  if (phase_ == Phase::none) return std::nullopt;

  if (!view_) return "a member has a phase but no view";
  if (promised_ > identity_.record().reserved) return "a promised number is not reserved";
  if (complete_ > view_->number) return "a member vouches for a view that it has not installed";
  if (identity_.voters().exist() && view_->voters.exist() &&
      identity_.record().installed != view_->number)
    return "a view with voters is not recorded";
  if (phase_ != Phase::catching_up && phase_ != Phase::active) return std::nullopt;

  if (confirmations_.count_from(view_->number) < std::ssize(view_->members))
    return "a view is in use before all its members have confirmed it";
  if (phase_ == Phase::active && complete_ != view_->number)
    return "a member is active before it has caught up";
  return std::nullopt;
}

}  // namespace supervisorring
