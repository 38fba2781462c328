#include "placement/owners/child_faults.h"

#include <algorithm>
#include <array>

#include "otp/supervisor/lost_child.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

using FaultKind = ChildFault::Kind;

constexpr std::int64_t kFaultVersion = 1;
constexpr std::array kFaultKinds{"escalated", "killed_node", "killed_in_first_start"};

Term fault_name(const ChildFault& fault) {
  return tuple(fault.child.supervisor, fault.child.id, integer(fault.token));
}

Term fault_value(const ChildFault& fault) {
  return tuple(integer(kFaultVersion), atom(kFaultKinds.at(static_cast<std::size_t>(fault.kind))),
               binary(fault.text));
}

std::optional<ChildFault> read_fault(const Term& name, const Term& value) {
  if (!name.is_tuple(3) || !name[2].is_int64() || !value.is_tuple(3) ||
      value[0] != integer(kFaultVersion) || !value[2].is_binary())
    return std::nullopt;
  const auto* const kind =
      std::ranges::find_if(kFaultKinds, [&](const char* each) { return value[1].is_atom(each); });
  if (kind == kFaultKinds.end()) return std::nullopt;
  return ChildFault{{name[0], name[1]},
                    name[2].to_int64(),
                    static_cast<FaultKind>(kind - kFaultKinds.begin()),
                    std::string(value[2].bytes())};
}

void ignore_result(ProcessContext&, const StoreResult&) {}

}  // namespace

// ---- the file --------------------------------------------------------------------------------

Bytes write_crash_file(const std::vector<ChildFault>& faults) {
  const Term records = list_term(
      faults, [](const ChildFault& it) { return tuple(fault_name(it), fault_value(it)); });
  return external_form(tuple(atom("crash"), integer(kFaultVersion), records));
}

Result<std::vector<ChildFault>> read_crash_file(const Bytes& content) {
  const Result<Term> file = decode_whole(content);
  if (!file) return Error{file.error()};
  const Error malformed{"expected {crash, 1, Records}, got " + to_text(*file, 200)};
  if (!file->is_tagged("crash", 3) || (*file)[1] != integer(kFaultVersion) ||
      !(*file)[2].is_proper_list())
    return malformed;
  std::vector<ChildFault> faults;
  for (const Term& record : (*file)[2].elements()) {
    auto fault = record.is_tuple(2) ? read_fault(record[0], record[1]) : std::nullopt;
    if (!fault) return malformed;
    faults.push_back(*std::move(fault));
  }
  return faults;
}

// ---- the records -----------------------------------------------------------------------------

ChildFaults::ChildFaults(const RingView& ring, const Supervisors& supervisors)
    : ring_(ring), supervisors_(supervisors) {}

void ChildFaults::start(std::vector<ChildFault> of_crash_file) {
  stores_->children.visit_faults(
      [this](const Term& name, const Term& value) { changed(name, value); });
  unpublished_ = std::move(of_crash_file);
  for (const ChildFault& fault : unpublished_) changed(fault_name(fault), fault_value(fault));
}

void ChildFaults::changed(const Term& name, const std::optional<Term>& value) {
  if (!name.is_tuple(3)) return;
  if (listener_ != nullptr) listener_->changed(name, value);
  const auto is_it = [&](const ChildFault& fault) { return fault_name(fault) == name; };
  if (!value && std::ranges::any_of(unpublished_, is_it)) return;
  const Term child = tuple(name[0], name[1]);
  std::vector<Known>& records = by_child_[child];
  std::erase_if(records, [&](const Known& known) { return is_it(known.fault); });
  if (auto fault = value ? read_fault(name, *value) : std::nullopt)
    records.push_back({*std::move(fault)});
  if (records.empty()) by_child_.erase(child);
}

void ChildFaults::record(ProcessContext& context, const ChildFault& fault,
                         const StoreAnswer& then) {
  // It must not be the second of two.
  const auto is_of_build = [&](const Known& known) { return known.fault.build() == fault.build(); };
  if (fault.token == ChildFault::token_of_call(fault.build()) && has(fault.child) &&
      std::ranges::any_of(by_child_.at(key(fault.child)), is_of_build))
    return then(context, StoreResult::ok());
  write(context, fault_name(fault), fault_value(fault), then);
}

void ChildFaults::note(ProcessContext& context, const ChildFault& fault) {
  unpublished_.push_back(fault);
  changed(fault_name(fault), fault_value(fault));
  publish_crashes(context);
}

void ChildFaults::write(ProcessContext& context, const Term& name, const Term& value,
                        const StoreAnswer& then) {
  stores_->children.write(context, atom(kFaultsKey), name, value, then);
}

void ChildFaults::remove(ProcessContext& context, const ChildFault& fault,
                         const StoreAnswer& then) {
  const Term name = fault_name(fault);
  const auto is_it = [&](const ChildFault& each) { return fault_name(each) == name; };
  if (std::erase_if(unpublished_, is_it) > 0 && unpublished_.empty())
    context.remove_file(kCrashFileName);
  erase(context, name, then);
}

void ChildFaults::erase(ProcessContext& context, const Term& name, const StoreAnswer& then) {
  if (!stores_->children.keeps(atom(kFaultsKey), name)) {
    changed(name, std::nullopt);
    return then(context, StoreResult::ok());
  }
  if (stores_->database) stores_->store.remove(context, {atom(kFaultsKey), name}, then);
  else stores_->children.write(context, atom(kFaultsKey), name, std::nullopt, then);
}

void ChildFaults::release(ProcessContext& context, const ChildKey& child, const StoreAnswer& then) {
  server_loops_.forget(key(child).hash());
  if (!has(child)) return then(context, StoreResult::ok());
  remove(context, ChildFault(by_child_.at(key(child)).back().fault),
         [this, child, then](ProcessContext& in, const StoreResult& result) {
           if (result) release(in, child, then);
           else then(in, result);
         });
}

void ChildFaults::publish_crashes(ProcessContext& context) {
  if (unpublished_.empty() || !ring_.settled() || !stores_->children.is_complete() ||
      std::exchange(publishing_, true))
    return;
  const ChildFault fault = unpublished_.back();
  record(context, fault,
         [this, token = fault.token](ProcessContext& in, const StoreResult& result) {
           publishing_ = false;
           if (!result) return;
           std::erase_if(unpublished_,
                         [token](const ChildFault& each) { return each.token == token; });
           if (unpublished_.empty()) in.remove_file(kCrashFileName);
         });
}

// ---- quarantine ------------------------------------------------------------------------------

std::optional<Term> ChildFaults::quarantine(const ChildKey& child) const {
  if (!has(child)) return std::nullopt;
  const auto concerns = [&, concern = concern_of_(child)](Build build) {
    return concern == Concern::every_build ||
           (concern == Concern::own_build && (build == build_ || build == Build::any));
  };
  int kills = 0;
  for (const Known& known : by_child_.at(key(child))) {
    if (known.fault.kind == FaultKind::escalated) continue;
    if (known.fault.text != ChildFault::kActivationKillsNode && !concerns(known.fault.build()))
      continue;
    if (++kills == 2 || known.fault.kind == FaultKind::killed_in_first_start)
      return tuple(atom("quarantined"), binary(known.fault.text));
  }
  return std::nullopt;
}

void ChildFaults::set_build(Build build) {
  if (std::exchange(build_, build) != build) server_loops_ = no_server_loops();
}

std::optional<Term> ChildFaults::bars_start(const ChildKey& child) const {
  const auto loop =
      server_loops_.next_timeout() ? server_loops_.find(key(child).hash()) : std::nullopt;
  return loop ? tuple(atom("backoff"), loop->reason) : quarantine(child);
}

void ChildFaults::request_faulted(const ChildKey& server, const std::string& text,
                                  HasCaller has_caller, Instant now) {
  if (const SupervisorState* const sup = supervisors_.find(server.supervisor))
    sup->servers->failures().crashed(server.id, {.count = 1, .reason = text}, now);

  const CrashLoops::Place place = key(server).hash();
  if (has_caller == HasCaller::no &&
      !server_loops_.failed(place, server.id, lost::by_own_fault(text), CrashLoops::Failed::running,
                            now))
    server_loops_.started(place, now);
}

std::vector<Term> ChildFaults::quarantined(const Term& supervisor) const {
  std::vector<Term> ids;
  for (const auto& [child, records] : by_child_)
    if (child[0] == supervisor && quarantine({child[0], child[1]})) ids.push_back(child[1]);
  return ids;
}

// ---- escalation ------------------------------------------------------------------------------

bool ChildFaults::has_escalated(const ChildKey& child) const {
  return has(child) && std::ranges::any_of(by_child_.at(key(child)), [](const Known& known) {
           return known.fault.kind == FaultKind::escalated;
         });
}

bool ChildFaults::backs_off(const SupervisorState& sup, const Term& id, Instant now) const {
  if (quarantine({sup.name, id})) return true;
  const auto incarnation = incarnations_.find(sup.name);
  if (incarnation == incarnations_.end() || incarnation->second.suspects.contains(id)) return false;
  return has_escalated({sup.name, id}) ||
         (now < incarnation->second.probation_until && !sup.is_static(id));
}

void ChildFaults::supervisor_started(const Term& supervisor) {
  incarnations_.erase(supervisor);
  incarnations_[supervisor];
}

void ChildFaults::children_known(const Term& supervisor, Instant now) {
  std::optional<Instant>& until = incarnations_[supervisor].probation_until;
  if (until) return;
  const bool escalated = std::ranges::any_of(by_child_, [&](const auto& each) {
    return each.first[0] == supervisor && has_escalated({supervisor, each.first[1]});
  });
  until = escalated ? now + kProbation : now;
}

void ChildFaults::gave_up(ProcessContext& context, const SupervisorState& sup, const Term& id,
                          const Term& reason) {
  const bool comes_back = sup.list->keeps(id) || (sup.manager && sup.manager->names().spec_of(id));
  if (!comes_back || sup.is_static(id)) return;
  // The global supervisor counts the ends of the local one for two periods, in whole seconds.
  const std::chrono::seconds counted(2 * std::min<std::int64_t>(sup.flags.period, 1 << 30) + 2);
  auto& suspects = incarnations_[sup.name].suspects;
  suspects.try_emplace(id);
  for (auto& [suspect, until] : suspects) until = context.time().now + counted;
  if (has_escalated({sup.name, id})) return;
  const auto token = static_cast<std::int64_t>(context.random() >> 8);
  record(context, {{sup.name, id}, token, FaultKind::escalated, to_text(reason, 500)},
         ignore_result);
}

bool ChildFaults::is_over(Known& known, Instant now) {
  const ChildKey& child = known.fault.child;
  SupervisorState* const sup = supervisors_.find(child.supervisor);
  if (known.fault.kind != FaultKind::escalated) {
    if (!known.quiet_since) known.quiet_since = now;
    return now - *known.quiet_since >= kFaultExpires && build_ != Build::any && !quarantine(child);
  }
  if (!sup || !sup->runs() || !sup->local) return false;
  const auto& suspects = incarnations_[sup->name].suspects;
  if (const auto suspect = suspects.find(child.id); suspect != suspects.end())
    return now >= suspect->second;
  const auto view = sup->local->find(child.id);
  const Term pid = view ? view->pid : Term();
  const bool is_quiet = pid.is_pid() || (sup->manager && !sup->manager->names().spec_of(child.id));
  if (std::exchange(known.pid, pid) != pid || !is_quiet || !known.quiet_since)
    known.quiet_since = now;
  return now - *known.quiet_since >= kRecovered;
}

void ChildFaults::tick(ProcessContext& context) {
  publish_crashes(context);
  const Instant now = context.time().now;
  while (const auto place = server_loops_.take_due(now)) server_loops_.started(*place, now);
  std::vector<ChildFault> over;
  for (auto& [child, records] : by_child_)
    for (Known& known : records)
      if (is_over(known, now)) {
        known.quiet_since = now;
        over.push_back(known.fault);
      }
  for (const ChildFault& fault : over) {
    incarnations_[fault.child.supervisor].suspects.erase(fault.child.id);
    remove(context, fault, ignore_result);
  }
}

}  // namespace supervisorring
