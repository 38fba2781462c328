#include "placement/membership/cluster_merge.h"

#include <utility>

#include "placement/owners/supervisors.h"
#include "storage/checkpoints/whole_version.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

namespace {

// A member that does not reach the older cluster never yields.
constexpr Duration kSiblingsYield = std::chrono::seconds(2);
// A member that cannot hand its states over must not keep the older cluster's new ids out for ever.
constexpr Duration kLongestIntake = std::chrono::seconds(60);

}  // namespace

void ForeignRows::send(ProcessContext& context, const Term& node,
                       const store::Message& message) const {
  const Term body = tuple(atom("foreign_rows"), binary(store::encode(message)));
  context.send_noconnect(tuple(kPeerName, node), peer_message(peer_box_.pid(), body));
}

void ForeignRows::lend(const store::Page& page) {
  lent_.clear();
  for (const store::Record& record : page.records)
    for (const store::Version& version : record.versions)
      if (version.side_rows.apart) lent_[version.side_rows.digest] = version.side_rows.apart->held;
}

// Damage marks the record, so that the next offer leaves it out.
store::Rows ForeignRows::answer(const store::FetchRows& fetch) const {
  const auto held = lent_.find(fetch.digest);
  if (held == lent_.end()) return {fetch.id};

  auto page = rows_of_whole_version(records_.replica(), *held->second, fetch.wanted.from);
  if (!page) return {fetch.id};
  return {fetch.id, store::Rows::Outcome::read, std::move(page).value()};
}

RowSource ForeignRows::source(const Term& node, const store::SideRows& rows) {
  return [this, node, digest = rows.digest](ProcessContext& context, const std::string& from,
                                            RowsAnswer then) {
    open_ = Request{context.time().now + kStoreTimeout, std::move(then)};
    send(context, node, store::FetchRows{++requests_, digest, {from}, {}});
  };
}

void ForeignRows::conclude(ProcessContext& context, Result<store::RowsPage> page) {
  if (const auto request = std::exchange(open_, std::nullopt))
    request->then(context, std::move(page));
}

Result<bool> ForeignRows::handle(ProcessContext& context, const Term& node, const Term& bytes) {
  auto message = store::decode_message(bytes.is_binary() ? bytes.bytes() : "");
  if (!message) return Error{"from " + to_text(node, 100) + ": " + message.error()};
  if (const auto* const fetch = std::get_if<store::FetchRows>(&*message))
    send(context, node, answer(*fetch));

  auto* const rows = std::get_if<store::Rows>(&*message);
  if (rows == nullptr || rows->id != requests_) return true;
  if (rows->outcome == store::Rows::Outcome::read) conclude(context, std::move(rows->page));
  else conclude(context, Error{"their member cannot read the rows of a state"});
  return true;
}

void ForeignRows::tick(ProcessContext& context) {
  if (open_ && context.time().now >= open_->until)
    conclude(context, Error{"their member does not send the rows of a state"});
}

void ClusterMerge::follow_intake(Instant now) {
  if (views_.claims().expects_states() == intake_.has_value()) return;
  if (intake_) intake_.reset();
  else intake_ = Intake{now, records_.replica().clock()};
  states_.forget_imports();
}

bool ClusterMerge::awaits_state_of(const ChildKey& child, Instant now) {
  if (!views_.claims().knows_other_cluster()) return false;
  // This member yields at its next tick, and the older cluster may have the state.
  if (phase_ == Phase::apart && views_.claims().cluster_to_join()) return true;

  follow_intake(now);
  return intake_ && now - intake_->since < kLongestIntake &&
         !states_.has_state_within(child, intake_->own);
}

void ClusterMerge::tell(ProcessContext& context, const Term& node, const Term& body) const {
  context.send_noconnect(tuple(kPeerName, node), peer_message(peer_box_.pid(), body));
}

void ClusterMerge::tick(ProcessContext& context) {
  std::erase_if(receipts_, [&](const auto& each) {
    if (!records_.replica().disk().synced().covers(each.second.clock)) return false;
    tell(context, each.first, each.second.message);
    return true;
  });
  rows_.tick(context);
  for (const auto& [node, body] : std::exchange(postponed_, {}))
    (void)handle_offer(context, node, body);  // It has been decoded before.
  const Instant now = context.time().now;
  follow_intake(now);

  if (phase_ == Phase::erases) return;
  if (identity_.state() == ClusterIdentity::State::superseded) return give_way(context);
  const auto older = views_.claims().cluster_to_join();
  if (!older) {
    rows_.lend({});
    if (std::exchange(phase_, Phase::apart) != Phase::apart) set_yielding(context, false);
    return;
  }
  if (phase_ == Phase::apart || older->cluster != older_) return begin_yielding(context, *older);

  // The first offer comes a tick after the yield, so each member of the older cluster expects it.
  const bool is_due = phase_ == Phase::offers ? now - offered_at_ > kStoreTimeout
                                              : !views_.claims().has_serving_sibling() ||
                                                    now - yielded_at_ >= kSiblingsYield;
  if (!is_due) return;
  phase_ = Phase::offers;
  offer(context);
}

void ClusterMerge::set_yielding(ProcessContext& context, bool yields) {
  identity_.set_yielding(yields);
  if (!yields) context.send(kPeerName, atom("$announce"));
  views_.refresh(context);
}

void ClusterMerge::become_learner_of(ProcessContext& context, ClusterId cluster) {
  identity_.become_learner_of(cluster);
  settings_.host->unkeep(kept_view_key());
  views_.refresh(context);
  views_.tell_everybody(context);
}

void ClusterMerge::give_way(ProcessContext& context) {
  phase_ = Phase::apart;
  // The next port program would adopt the children that still run, with their obsolete states.
  if (supervisors_.hold_children() || !views_.disk().file.is_lineage_stored()) return;

  // A former voter with an empty list still remembers the children that it has deleted.
  if (identity_.facts().situation.is_empty && !identity_.voters().exist()) {
    become_learner_of(context, identity_.record().lineage.cluster);
    return set_yielding(context, false);
  }

  settings_.host->unkeep(kept_view_key());
  const bool is_beam = settings_.host->kind() == MemberKind::beam;
  context.halt(is_beam ? kRestartsEmpty : to_int(ExitStatus::data_dir),
               "the cluster has been recovered without this member: the next start sets its data "
               "aside");
}

void ClusterMerge::begin_yielding(ProcessContext& context,
                                  const ClusterClaims::OtherCluster& older) {
  older_ = older.cluster;
  const store::Header& header = records_.replica().header();
  if (header.clock.empty() && header.records == 0) return become_learner_of(context, older_);

  context.log(LogLevel::warning,
              to_text(older.member, 100) +
                  " belongs to another cluster, which is older: this member "
                  "stops its children, hands its states to that one and joins it");
  phase_ = Phase::yields;
  yielded_at_ = context.time().now;
  from_ = {};
  has_damage_ = false;
  set_yielding(context, true);
  if (header.copy_state == store::CopyState::partial) begin_erasing(context);
}

// After a damaged record the last page has no clock, so that another member's copy is still taken.
void ClusterMerge::offer(ProcessContext& context) {
  offered_at_ = context.time().now;
  offer_ = context.make_ref();
  const auto older = views_.claims().cluster_to_join();
  if (!older || older->cluster != older_) return;
  auto page = states_.read_page(from_);
  if (!page) return context.log(LogLevel::error, "cannot hand over the states: " + page.error());
  std::erase_if(page->records, [&](const store::Record& record) {
    if (!record.is_damaged()) return false;
    context.log(LogLevel::warning, describe_key(record.key) + " is damaged here, and is left out");
    has_damage_ = true;
    return true;
  });
  rows_.lend(*page);
  next_ = page->is_last ? std::nullopt : std::optional(page->next);
  if (page->is_last && !has_damage_) page->clock = records_.replica().clock();
  tell(context, older->member,
       tuple(atom("foreign_states"), offer_, id_term(views_.claims().own().cluster),
             binary(store::encode(std::move(*page)))));
}

void ClusterMerge::handle_taken(ProcessContext& context) {
  if (!next_) return begin_erasing(context);
  from_ = *next_;
  offer(context);
}

// The member gives up its vote first, and names the older cluster only when nothing of its own is
// left. So a restart at any point finds it in one of the two.
void ClusterMerge::begin_erasing(ProcessContext& context) {
  phase_ = Phase::erases;
  become_learner_of(context, views_.claims().own().cluster);
  records_.erase_all(context, [this](ProcessContext& later) {
    phase_ = Phase::apart;
    become_learner_of(later, older_);
    set_yielding(later, false);
  });
}

Result<bool> ClusterMerge::handle_offer(ProcessContext& context, const Term& node,
                                        const Term& body) {
  auto message = store::decode_message(body[3].is_binary() ? body[3].bytes() : "");
  auto* const page = message ? std::get_if<store::Page>(&*message) : nullptr;
  if (page == nullptr || !body[2].is_int64())
    return Error{"from " + to_text(node, 100) + ": expected a page of states"};
  const ClusterId theirs{body[2].to_int64()};
  const ClusterClaim own = views_.claims().own();
  if (own.stage != ClusterClaim::Stage::serves || own.cluster >= theirs ||
      !may_merge(identity_, views_.claims().of(node)))
    return true;
  const Term receipt = tuple(atom("foreign_states_taken"), body[1]);
  const bool is_last = page->is_last;
  const bool has_rows = std::ranges::any_of(page->records, store::has_rows_apart);
  if (has_rows && std::exchange(takes_rows_, true)) {
    postponed_[node] = body;
    return true;
  }

  states_.take(context, theirs, std::move(*page),
               std::bind_front(&ForeignRows::source, &rows_, node),
               [=, this](ProcessContext& in, const Term& result) {
                 if (has_rows) takes_rows_ = false;
                 if (intake_ && result.is_atom("ok")) intake_->since = in.time().now;
                 if (result.is_atom("wait")) postponed_[node] = body;
                 else if (!result.is_atom("ok"))
                   in.log(LogLevel::warning,
                          "states of another cluster are not taken yet: " + to_text(result, 300));
                 else if (is_last) receipts_[node] = {receipt, records_.replica().clock()};
                 else tell(in, node, receipt);
               });
  return true;
}

std::optional<Result<bool>> ClusterMerge::handle(ProcessContext& context, const Term& node,
                                                 const Term& body) {
  if (body.is_tagged("foreign_states", 4)) return handle_offer(context, node, body);
  if (body.is_tagged("foreign_rows", 2)) {
    offered_at_ = context.time().now;
    return rows_.handle(context, node, body[1]);
  }
  if (!body.is_tagged("foreign_states_taken", 2)) return std::nullopt;
  if (phase_ == Phase::offers && body[1] == offer_) handle_taken(context);
  return Result<bool>(true);
}

}  // namespace supervisorring
