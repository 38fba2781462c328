#include "cluster/gossip/ring_records.h"

#include <algorithm>
#include <iterator>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

using namespace membership;

RingRecords::RingRecords(MemberState& me, const HashAgreement& hashing,
                         const MembershipConfig& config)
    : me_(me),
      hashing_(hashing),
      partitions_(config.partitions),
      majority_(config.majority),
      format_(hashing.format()) {
  if (config.ring_file) {
    nodes_in_file_ = config.ring_file->nodes.version();
    file_form_ = config.ring_file->form;
  }
  facts_in_file_ = config.facts;
}

void RingRecords::resume() {
  me_.recorded_nodes = me_.nodes.ascending();
  me_.recorded_up = me_.up.ascending();
}

std::optional<std::vector<Term>> RingRecords::record(const std::string& why) {
  recorded_ = me_.versions();
  std::optional<std::vector<Term>> before;
  if (std::exchange(recorded_members_, me_.membership_versions()) != me_.membership_versions()) {
    before = me_.recorded_up;
    note_changed(why);
  }
  persist_nodes();
  publish();
  return before;
}

void RingRecords::note_changed(const std::string& why) {
  std::vector<Term> now_nodes = me_.nodes.ascending(), now_up = me_.up.ascending(), changed;
  const auto tell = [&](const std::vector<Term>& of, const std::vector<Term>& but,
                        const char* state) {
    std::vector<Term> members;
    std::ranges::set_difference(of, but, std::back_inserter(members), precedes);
    if (members.empty()) return;
    std::string subject;
    for (const Term& member : members)
      (subject += subject.empty() ? "" : ", ") += member.atom_name();
    me_.log(Level::info, subject + (members.size() == 1 ? " is " : " are ") + state + ", " + why);
    changed.insert(changed.end(), members.begin(), members.end());
  };
  tell(now_nodes, me_.recorded_nodes, "in the ring");
  tell(me_.recorded_nodes, now_nodes, "out of the ring");
  tell(now_up, me_.recorded_up, "up");
  tell(me_.recorded_up, now_up, "down");
  if (!changed.empty()) ++changes_, last_changed_ = std::move(changed);
  me_.recorded_nodes = std::move(now_nodes);
  me_.recorded_up = std::move(now_up);
}

// Only once this member is in the ring: a file that names no other says that there is none.
void RingRecords::persist_nodes() {
  const bool in_ring =
      me_.phase == MemberPhase::entering || me_.phase == MemberPhase::aside || me_.takes_part();
  if (!in_ring || nodes_in_file_ == me_.nodes.version()) return;
  me_.emit(Persist{kRingFileName, write_ring_file(me_.nodes, file_form_, hashing_.format())});
  nodes_in_file_ = me_.nodes.version();
}

void RingRecords::format_changed() {
  persist_facts();
  const HashFormat format = hashing_.format();
  if (std::exchange(format_, format) != format) {
    me_.log(Level::notice, "children are placed with the hash format of OTP " +
                               std::to_string(otp_of_hash_format(format)));
    if (std::exchange(nodes_in_file_, std::nullopt)) persist_nodes();
  }
  publish();
}

// The name changes only once the disk is a member under it.
void RingRecords::persist_facts() {
  const Term before = facts_in_file_ ? facts_in_file_->node : Term();
  const RingFacts facts{hashing_.format(), me_.settled ? me_.self : before};
  if (std::exchange(facts_in_file_, facts) != facts)
    me_.emit(Persist{kRingFactsFileName, write_ring_facts(facts)});
}

void RingRecords::partitions_are(PartitionPolicy policy) {
  partitions_ = policy;
  publish();
}

void RingRecords::exclude(Exclusion exclusion) {
  me_.exclusion = std::move(exclusion);
  shown_.reset();
  publish();
}

void RingRecords::publish() {
  const bool quorum =
      partitions_ == PartitionPolicy::quorum && me_.takes_part() && !mutated(Mutation::no_quorum);
  const bool minority =
      quorum &&
      (me_.exclusion.hides_all || majority_ == Majority::absent ||
       (majority_ == Majority::by_gossip && in_minority(me_.recorded_nodes, me_.recorded_up)));
  const bool leaving = me_.phase == MemberPhase::leaving || me_.phase == MemberPhase::gone;
  const Shown shown{recorded_members_,
                    {.settled = me_.settled && !minority,
                     .leaving = leaving,
                     .format = hashing_.format(),
                     .minority = minority},
                    leaving || me_.phase == MemberPhase::aside};
  if (shown_ == shown) return;
  shown_ = shown;
  RingState state = shown.flags;
  for (const Term& node : me_.recorded_up)
    (node != me_.self && me_.exclusion.hides(node) ? state.hidden : state.up).push_back(node);
  if (std::exchange(minority_, minority) != minority) tell_of_minority(state.up.size());
  state.nodes = me_.recorded_nodes;
  if (shown.hides_self) std::erase(state.up, me_.self);
  me_.emit(Publish{std::move(state)});
}

void RingRecords::tell_of_minority(std::size_t up) {
  const std::string count =
      std::to_string(up) + " of " + std::to_string(me_.recorded_nodes.size()) + " members are up";
  const bool lacks_voters = majority_ == Majority::absent && 2 * up > me_.recorded_nodes.size();
  if (minority_)
    me_.log(Level::warning, "this node is in a minority: " +
                                (lacks_voters ? "too few voters of its cluster are up" : count) +
                                "; nothing runs here until there are more");
  else me_.log(Level::notice, "this node is no longer in a minority: " + count);
}

}  // namespace supervisorring
