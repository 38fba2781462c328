#include "storage/interface/spec_store.h"

#include <algorithm>

#include "cluster/member/requests.h"

namespace supervisorring {

namespace {

// Returns null if the stored term is not a child spec.
SharedSpec listed_child(OrReason<ChildSpec> checked) {
  auto* const spec = std::get_if<ChildSpec>(&checked);
  if (spec == nullptr) return {};
  spec->in_list = true;
  return std::move(*spec);
}

// The SpecSource of one supervisor: its part of the common map.
class ListOfSupervisor : public SpecSource {
 public:
  ListOfSupervisor(SpecStore& lists, Term supervisor)
      : lists_(lists), supervisor_(std::move(supervisor)) {}

  void started() override {
    changed_ = true;
    ++life_;
    reading_ = false;
  }
  void read(ProcessContext& context, Then then) override {
    if (std::exchange(reading_, true)) return;
    const auto read = [this, alive = shared_from_this(), life = life_,
                       then = std::move(then)](ProcessContext& own) {
      if (life != life_) return;
      reading_ = false;
      then(own);
    };
    lists_.when_complete(context, [read, pid = context.self()](ProcessContext& in) {
      if (in.self() == pid) read(in);
      else in.run_in(pid, read);
    });
  }
  bool reading() const override { return reading_; }
  bool complete() const override { return lists_.is_complete(); }
  SharedSpecs children() const override { return lists_.children(supervisor_); }
  SharedSpec find(const Term& id) const override { return lists_.find(supervisor_, id); }
  std::optional<NamedChanges> changes() override {
    auto changes = lists_.changes(supervisor_, read_);
    return std::exchange(changed_, false) ? std::nullopt : std::move(changes);
  }
  bool spreads_itself() const override { return !lists_.legacy_member_up(); }
  bool adds_while_starting() const override { return lists_.adds_while_starting(); }
  bool keeps(const Term& id) const override { return lists_.keeps(supervisor_, id); }
  bool is_confirmed(const Term& id) const override { return lists_.is_confirmed(supervisor_, id); }
  bool is_void(const Term& spec) const override { return lists_.is_void(spec); }
  std::optional<StartAttempt> attempt_of(const Term& id) const override {
    return attempt_in(lists_.spec_of(tuple(supervisor_, id)).value_or(Term()));
  }

  OrReason<ChildSpec> parse(const Term& spec) override { return lists_.parse(spec); }
  void find_keeper(ProcessContext& context, const Term&, Found then) override {
    then(context, std::optional<Term>());  // of the modules that legacy members ask for
  }
  bool propose(const ChildSpec& child, const Term& spec) override {
    return child.restart != RestartType::temporary && !lists_.legacy_member_up() &&
           lists_.propose(supervisor_, child.id, spec);
  }
  // No other member may start a temporary child when its own is lost, so none has to know it.
  void add(ProcessContext& context, const ChildSpec& child, const Term& spec,
           Answer then) override {
    if (child.restart == RestartType::temporary) return then(context, StoreResult::ok());
    write(context, child.id, spec, std::move(then));
  }
  void remove(ProcessContext& context, const Term& id, Answer then) override {
    write(context, id, std::nullopt, std::move(then));
  }
  void retract(ProcessContext& context, const Term& id, Answer then) override {
    lists_.retract(context, supervisor_, id, std::move(then));
  }
  void confirm(ProcessContext& context, const Term& id, Answer then) override {
    lists_.confirm(context, supervisor_, id, std::move(then));
  }

 private:
  void write(ProcessContext& context, const Term& id, const std::optional<Term>& spec,
             Answer then) {
    if (lists_.legacy_member_up()) return then(context, no_keeper(id));
    lists_.write(context, supervisor_, id, spec, std::move(then));
  }

  SpecStore& lists_;
  const Term supervisor_;
  std::uint64_t read_ = 0;  // of the changes
  std::uint64_t life_ = 0;  // of the child manager
  bool reading_ = false;
};

}  // namespace

SpecStore::SpecStore(const Peers& peers, const ChildTables& tables, FaultListener& fault_listener)
    : peers_(peers), tables_(tables), fault_listener_(fault_listener) {}

std::unique_ptr<SpecSource> SpecStore::list_of(const Term& supervisor) {
  return std::make_unique<ListOfSupervisor>(*this, supervisor);
}

const OrReason<ChildSpec>& SpecStore::parse(const Term& spec) {
  if (!is_parsed(spec)) last_parsed_ = Parsed{spec, check_child_spec(spec, std::nullopt)};
  return last_parsed_->result;
}

SharedSpecs SpecStore::children(const Term& supervisor) const {
  SharedSpecs all;
  visit_specs([&](const Term& key, const Term& spec) {
    if (!key.is_tuple(2) || key[0] != supervisor) return;
    if (SharedSpec child = listed_child(check_child_spec(spec, std::nullopt)))
      all.push_back(std::move(child));
  });
  return all;
}

SharedSpec SpecStore::find(const Term& supervisor, const Term& id) const {
  const std::optional<Term> spec = spec_of(tuple(supervisor, id));
  if (!spec) return {};
  return listed_child(is_parsed(*spec) ? last_parsed_->result
                                       : check_child_spec(*spec, std::nullopt));
}

SharedSpecs SpecStore::one_of_each_module(const Term& supervisor) {
  auto& modules = supervisors_[supervisor].modules;
  SharedSpecs found;
  if (modules)
    for (const auto& [module, id] : *modules)
      if (SharedSpec child = find(supervisor, id); child && start_target(*child).module == module)
        found.push_back(std::move(child));
  if (modules && found.size() == modules->size()) return found;
  modules.emplace();
  found.clear();
  for (const SharedSpec& child : children(supervisor))
    if (modules->try_emplace(start_target(*child).module, child->id).second) found.push_back(child);
  return found;
}

std::optional<NamedChanges> SpecStore::changes(const Term& supervisor, std::uint64_t& read) {
  Children& children = supervisors_[supervisor];
  children.told = false;
  std::vector<Term> ids;
  const bool known = children.changes.since(read, ids);
  read = children.changes.count();
  if (!known) return std::nullopt;
  NamedChanges changes;
  changes.reserve(ids.size());
  for (const Term& id : ids) {
    if (is_static(supervisor, id)) return std::nullopt;
    const SharedSpec child = find(supervisor, id);
    changes.push_back({id, child ? std::optional(child) : std::nullopt});
  }
  return changes;
}

bool SpecStore::legacy_member_up() const {
  return std::ranges::any_of(peers_.ring.up(), [&](const Term& node) {
    const PeerInfo* const peer = peers_.find(node);
    return peer != nullptr && peer->legacy;
  });
}

bool SpecStore::is_static(const Term& supervisor, const Term& id) const {
  return tables_.is_static({supervisor, id});
}

void SpecStore::visit_faults(const SharedFunction<void(const Term&, const Term&)>& visit) const {
  visit_specs([&](const Term& key, const Term& value) {
    if (key.is_tagged(kFaultsKey, 2)) visit(key[1], value);
  });
}

void SpecStore::spec_changed(ProcessContext& context, const Term& key) {
  if (!key.is_tuple(2) || !key[0].is_atom())
    return context.log(
        LogLevel::warning,
        "the list of added children: expected {Supervisor, Id}, got " + to_text(key, 200));
  const std::optional<Term> spec = spec_of(key);
  if (key[0].is_atom(kFaultsKey)) return fault_listener_.changed(key[1], spec);
  const SharedSpec child = spec ? listed_child(parse(*spec)) : SharedSpec();
  if (spec && !child)
    return context.log(LogLevel::warning, "an added child of " + to_text(key[0], 100) +
                                              ": expected a child spec, got " +
                                              to_text(*spec, 200));
  Children& children = supervisors_[key[0]];
  children.changes.add(key[1]);
  if (child && children.modules) (*children.modules)[start_target(*child).module] = key[1];
  if (std::exchange(children.told, true)) return;
  context.cast(name_of_child_manager(key[0]), atom("sync_children"));
}

}  // namespace supervisorring
