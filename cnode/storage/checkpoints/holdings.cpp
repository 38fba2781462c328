#include "storage/checkpoints/holdings.h"

#include <algorithm>

namespace supervisorring {

namespace {

const Term kKeptWriters = atom("checkpoint_lives");
constexpr std::size_t kMaxKeptWriters = 64;

Term lineage_key(const ChildKey& child) {
  return tuple(atom("lineage"), child.supervisor, child.id);
}

Term kept_epoch_key(const ChildKey& child) {
  return tuple(atom("epoch"), child.supervisor, child.id);
}

Term writer_term(const store::Dot& dot) { return integer(static_cast<std::int64_t>(dot.writer)); }

// A lineage is {[{Key, [{Writer, Sequence}]}]}. Returns its bases by their parts.
std::map<std::string, Basis> bases_in(const Term& lineage) {
  std::map<std::string, Basis> bases;
  if (!lineage.is_tuple(1) || !lineage[0].is_list()) return bases;
  for (const Term& part : lineage[0].elements()) {
    const auto key = part.is_tuple(2) && part[1].is_list() ? stored_key(part[0]) : std::nullopt;
    if (!key) continue;
    Basis& basis = bases[key->part];
    for (const Term& dot : part[1].elements())
      if (dot.is_tuple(2) && dot[0].is_int64() && dot[1].is_int64())
        basis.push_back({store::Writer{dot[0].to_int64()}, dot[1].to_int64()});
  }
  return bases;
}

}  // namespace

const Basis& Holdings::Holding::basis(const Part& part) const {
  static const Basis kNone;
  const auto found = bases.find(part);
  return found == bases.end() ? kNone : found->second.basis;
}

void Holdings::Holding::merges(const Part& part, const store::Version* version) {
  std::erase_if(merging, [&](const auto& each) { return each.first == part; });
  if (version) merging.emplace_back(part, version->dot);
}

Holdings::Holding& Holdings::holding(const Child& child, Role role) {
  return (role == Role::candidate ? candidates_ : holders_)[child.name];
}

const Holdings::Holding& Holdings::holder(const Child& child) const {
  static const Holding kNone;
  const auto found = holders_.find(child.name);
  return found == holders_.end() ? kNone : found->second;
}

bool Holdings::has_shadow(const Child& child) const {
  const auto found = candidates_.find(child.name);
  return found != candidates_.end() && found->second.shadow;
}

Holdings::Claimant Holdings::claimant_of(const Child& child, Role role) {
  Claimant& claimant = holding(child, role).claimant;
  while (claimant == Claimant::none) claimant = Claimant{++claimants_};
  return claimant;
}

Role Holdings::role_of(const Child& child, Claimant claimant) const {
  if (holder(child).claimant == claimant) return Role::holder;
  const auto candidate = candidates_.find(child.name);
  const bool is_candidate =
      candidate != candidates_.end() && candidate->second.claimant == claimant;
  return is_candidate ? Role::candidate : Role::retired;
}

bool Holdings::is_unused() const {
  return replica().header().history.last() == store::Position::none && holders_.empty() &&
         candidates_.empty();
}

store::Records Holdings::records_of(const Child& child) const {
  store::Records records = replica().group(child.name);
  std::erase_if(records, [](const auto& each) { return each->versions.empty() && !each->lost; });
  return records;
}

bool Holdings::runs_here(const ChildKey& child) const {
  const Supervisor* const local = tables_.table_of(child.supervisor);
  const auto view = local ? local->find(child.id) : std::nullopt;
  return view && view->state != Supervisor::ChildState::down;
}

void Holdings::changed(const store::Key& key) {
  const auto child = child_named(key.name);
  if (!child || !runs_here(*child)) return;
  const store::RecordPtr record = replica().find(key);
  const store::Versions& versions = record->versions;
  if (versions.empty()) return;
  if (versions.size() > 1 ||
      !std::ranges::contains(holder(*child).basis(key.part), versions[0].dot))
    contested_[child->supervisor].try_emplace(child->id);
}

// ---- the life of an instance -----------------------------------------------------------------

// An instance may overwrite a part that it has not read.
void Holdings::presume_bases(const Child& child, Holding& own) {
  for (const store::RecordPtr& record : records_of(child)) {
    const Part& part = record->key.part;
    if (const auto known = own.bases.find(part);
        known == own.bases.end() || known->second.is_presumed)
      own.bases[part] = {basis_of_new(record->versions, holder(child).basis(part), consistency()),
                         true};
  }
}

// A server that has found no record must not go on from one that arrives late. It would replace the
// state, and keep the messages that were sent with it.
void Holdings::drop_presumed_record(const Child& child, Holding& own) const {
  const auto record = own.bases.find(Part());
  if (record != own.bases.end() && record->second.is_presumed && tables_.is_unlisted(child))
    own.bases.erase(record);
}

void Holdings::begin(const ChildKey& key, Role role, bool shadow) {
  if (is_unused()) return;
  const Child child(key);
  Holding fresh{.shadow = shadow};
  presume_bases(child, fresh);
  for (const store::RecordPtr& record : shadow ? records_of(child) : store::Records()) {
    const Part& part = record->key.part;
    Holding& held = holding(child, Role::holder);
    held.merges(part, diverged_from(record->versions, held.basis(part)));
  }
  if (fresh.bases.empty()) return end(child, role);
  holding(child, role) = std::move(fresh);
  if (role == Role::holder) keep_lineage(child);
}

void Holdings::end(const ChildKey& child, Role role) {
  auto& holdings = role == Role::candidate ? candidates_ : holders_;
  if (!holdings.empty()) holdings.erase(stored_name(child));
  if (role != Role::holder || settings_.host->kind() != MemberKind::beam) return;
  settings_.host->unkeep(lineage_key(child));
  settings_.host->unkeep(kept_epoch_key(child));
}

void Holdings::barrier_passed(const Child& child) {
  if (!runs_here(child)) return;
  Holding& own = holding(child, Role::holder);
  if (std::exchange(own.is_current, true) || consistency() != Consistency::fenced) return;

  presume_bases(child, own);
  drop_presumed_record(child, own);
}

Holdings::Unwritten Holdings::adopt(const ChildKey& key, const Term& lineage) {
  if (is_unused() && lineage.is_nil()) return {};
  const Child child(key);
  Holding adopted = std::move(holding(child, Role::candidate));
  end(child, Role::candidate);
  const bool older = consistency() == Consistency::older;
  for (const store::RecordPtr& record : records_of(child)) {
    Holding::Based& based = adopted.bases[record->key.part];
    if (older || based.basis.empty())
      based = {basis_of_new(record->versions, based.basis, consistency()), true};
  }
  for (auto& [part, basis] : bases_in(older ? Term() : lineage)) {
    for (const store::Dot& dot : basis) replica().expect(dot);
    adopted.bases[part] = {std::move(basis)};
  }
  Unwritten unwritten = std::exchange(adopted.unwritten, {});
  if (adopted.bases.empty() && adopted.claimant == Claimant::none) end(child, Role::holder);
  else holding(child, Role::holder) = std::move(adopted);
  keep_lineage(child);
  return unwritten;
}

// ---- what a BEAM keeps for the next port program ---------------------------------------------

// It has the parts whose records have yet to arrive here, too.
Term Holdings::lineage_of(const Child& child) const {
  const Holding& own = holder(child);
  std::map<Part, Holding::Based> bases = own.bases;
  for (const store::RecordPtr& record : records_of(child))
    bases.try_emplace(record->key.part, Holding::Based{{}, true});
  bases.erase(kEpochPart);
  std::vector<Term> parts;
  for (const auto& [part, based] : bases) {
    if (based.is_presumed && !own.is_current && consistency() == Consistency::fenced) continue;
    std::vector<Term> dots;
    for (const store::Dot& dot : based.basis)
      dots.push_back(tuple(writer_term(dot), integer(dot.sequence)));
    parts.push_back(tuple(key_term({child.name, part}), Term::list(std::move(dots))));
  }
  return parts.empty() ? Term() : tuple(Term::list(std::move(parts)));
}

// The next port program finds an instance's epoch. Where states can diverge it also finds its
// basis, in two parts: what the instance has read or merged, and the writers that this member has
// been. So a save keeps nothing more.
void Holdings::keep_lineage(const Child& child) {
  if (settings_.host->kind() != MemberKind::beam) return;
  const Term lineage = consistency() == Consistency::fenced ? Term() : lineage_of(child);
  if (lineage.is_nil()) settings_.host->unkeep(lineage_key(child));
  else settings_.host->keep(lineage_key(child), lineage);
  const Epoch epoch = holder(child).epoch;
  if (epoch == Epoch::none) settings_.host->unkeep(kept_epoch_key(child));
  else settings_.host->keep(kept_epoch_key(child), to_term(epoch));
}

void Holdings::keep_writer() {
  if (settings_.host->kind() != MemberKind::beam || std::exchange(keeps_writer_, true)) return;
  std::vector<Term> writers{writer_term(replica().next_dot())};
  if (const Term* const kept = settings_.host->kept(kKeptWriters))
    writers.insert(writers.end(), kept->elements().begin(), kept->elements().end());
  if (writers.size() > kMaxKeptWriters) writers.pop_back();
  settings_.host->keep(kKeptWriters, Term::list(std::move(writers)));
}

// The instances beside a BEAM outlive the port program, which has forgotten what they have read.
void Holdings::inherit() {
  for (const Term& supervisor : tables_.supervisors()) {
    const Supervisor* const local = tables_.table_of(supervisor);
    const auto epochs = settings_.host->kept_for("epoch", supervisor);
    if (local && !is_unused())
      local->for_each([this, supervisor](const Supervisor::View& view) {
        if (view.state != Supervisor::ChildState::down) inherit(ChildKey{supervisor, view.spec.id});
      });
    for (const auto& [id, epoch] : epochs) {
      const Child child({supervisor, id});
      holding(child, Role::holder).epoch = Epoch{epoch.as_int64().value_or(0)};
      keep_lineage(child);
    }
  }
}

void Holdings::inherit(const Child& child) {
  const store::Records records = records_of(child);
  if (records.empty()) return;
  const auto kept = [this](const Term& key) {
    const Term* const value = settings_.host->kept(key);
    return value ? *value : Term();
  };
  const Term writers = kept(kKeptWriters);
  auto bases = bases_in(kept(lineage_key(child)));
  const Claimant claimant = holder(child).claimant;
  begin(child, Role::holder);
  Holding& own = holding(child, Role::holder);
  own.claimant = claimant;
  own.is_current = true;
  if (settings_.host->kind() != MemberKind::beam || consistency() != Consistency::branching) return;
  // Under `keep_all` the latest version may be that of an instance on another member.
  for (const store::RecordPtr& record : records) {
    Basis& basis = bases[record->key.part];
    for (const store::Version& version : record->versions)
      if (!std::ranges::contains(basis, version.dot) &&
          (!version.value || std::ranges::contains(writers.elements(), writer_term(version.dot))))
        basis.push_back(version.dot);
    own.bases[record->key.part] = {basis};
  }
  keep_lineage(child);
}

// ---- merges ----------------------------------------------------------------------------------

void Holdings::absorb(const ChildKey& key, const Term& lineage) {
  const Child child(key);
  auto merged = bases_in(lineage);
  for (const store::RecordPtr& record : records_of(child)) {
    Basis& basis = holding(child, Role::holder).bases[record->key.part].basis;
    if (consistency() != Consistency::branching)
      basis = basis_of_new(record->versions, basis, consistency());
    std::ranges::copy(merged[record->key.part], std::back_inserter(basis));
  }
  keep_lineage(child);
}

void Holdings::discard(ProcessContext& context, const ChildKey& child, const Term& lineage) {
  if (consistency() != Consistency::branching) return;
  for (const auto& [part, lost] : bases_in(lineage)) {
    const store::Key key{stored_name(child), part};
    // If this fails, they stay and are merged later.
    if (diverged_from(replica().find(key)->versions, lost) &&
        records_.write(context, {.key = key, .replaces = lost}))
      changed(key);
  }
}

// ---- for the child manager -------------------------------------------------------------------

class Holdings::OfSupervisor final : public SavedStates {
 public:
  OfSupervisor(Holdings& holdings, Term supervisor)
      : holdings_(holdings), supervisor_(std::move(supervisor)) {}

  bool has(const Term& id) const override { return !states(id).empty(); }

  bool has_state(const Term& id) const override {
    return std::ranges::any_of(states(id),
                               [](const auto& each) { return supervisorring::has_state(*each); });
  }

  // The worst of all parts counts. Older members do not keep what tells it.
  Standing standing(const Term& id) const override {
    const Consistency how = holdings_.consistency();
    Standing worst = Standing::unsaved;
    if (how == Consistency::older || !holdings_.queue_.has_been_available()) return worst;
    for (const store::RecordPtr& record : states(id)) {
      const Holding& own = holder(id);
      Standing part = standing_in(*record, own.basis(record->key.part), how);
      // A server on demand has no conflict function, and has saved all that it has.
      if (part == Standing::diverged && holdings_.tables_.is_unlisted(child(id)) &&
          is_shorter(id, *record))
        part = Standing::stale;
      if (part == Standing::stale && is_known(own, record->key.part)) return part;
      if (part == Standing::stale) part = Standing::latest;
      worst = std::max(worst, part);
    }
    return worst;
  }

  bool has_branches(const Term& id) const override {
    if (holdings_.consistency() != Consistency::branching) return false;
    return std::ranges::any_of(states(id), [](const store::RecordPtr& record) {
      const store::Versions& versions = record->versions;
      return diverged_from(versions, basis_of_new(versions, {}, Consistency::branching)) != nullptr;
    });
  }

  bool has_longer_branch(const Term& id) const override {
    return standing(id) == Standing::diverged &&
           std::ranges::any_of(states(id), [&](const auto& each) { return is_shorter(id, *each); });
  }

  bool is_outranked(const Term& id) const override {
    if (holdings_.holders_.empty()) return false;
    const Epoch own = holder(id).epoch;
    return own != Epoch::none &&
           highest_epoch(holdings_.replica().find({child(id).name, kEpochPart})->versions) > own;
  }

  Revision revision(const Term& id) const override {
    return Revision{holdings_.holders_.empty() ? 0 : holder(id).writes};
  }

  Term lineage(const Term& id) const override {
    return holdings_.is_unused() ? Term() : holdings_.lineage_of(child(id));
  }

  std::vector<Term> take_contested() override {
    std::vector<Term> ids;
    for (const auto& [id, nothing] : holdings_.contested_[supervisor_]) ids.push_back(id);
    holdings_.contested_.erase(supervisor_);
    return ids;
  }

  // Only the versions that were read count. Their writer may have saved again since.
  void settle(const Term& id) override {
    Holding& own = holdings_.holding(child(id), Role::holder);
    if (own.merging.empty())
      for (const store::RecordPtr& record : states(id))
        own.merges(record->key.part, diverged_from(record->versions, own.basis(record->key.part)));
    for (const auto& [part, dot] : std::exchange(own.merging, {}))
      own.bases[part].basis.push_back(dot);
    holdings_.keep_lineage(child(id));
  }

 private:
  Child child(const Term& id) const { return ChildKey{supervisor_, id}; }
  const Holding& holder(const Term& id) const { return holdings_.holder(child(id)); }

  store::Records states(const Term& id) const {
    if (holdings_.is_unused()) return {};
    store::Records records = holdings_.records_of(child(id));
    std::erase_if(records, [](const auto& each) { return each->key.part == kEpochPart; });
    return records;
  }

  bool is_shorter(const Term& id, const store::Record& record) const {
    const Basis& basis = holder(id).basis(record.key.part);
    const store::Version* const own = to_restore(record.versions, basis, Consistency::branching);
    return own != nullptr &&
           own->number < to_restore(record.versions, {}, Consistency::branching)->number;
  }

  // False: the instance may only seem stale, because this member lags or did when it began.
  bool is_known(const Holding& own, const Part& part) const {
    if (own.is_current || !holdings_.records_.may_lag()) return true;
    const auto based = own.bases.find(part);
    return based != own.bases.end() && !based->second.is_presumed &&
           std::ranges::all_of(based->second.basis, [this](const store::Dot& dot) {
             return holdings_.replica().clock().covers(dot);
           });
  }

  Holdings& holdings_;
  const Term supervisor_;
};

std::unique_ptr<SavedStates> Holdings::states_of(const Term& supervisor) {
  return std::make_unique<OfSupervisor>(*this, supervisor);
}

}  // namespace supervisorring
