#include "program/cli/check_command.h"

#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <optional>
#include <unordered_map>

#include "cluster/member/supervisor_definition.h"
#include "program/runtime/shared_object.h"
#include "storage/interface/backup_record.h"
#include "supervisorring/external_format.h"
#include "worker/child/trial_load.h"

namespace supervisorring {
namespace {

// Its functions throw admin::Refusal.
class StateCheck {
 public:
  StateCheck(const AdminOptions& options, Term supervisor, const WorkerRegistry& registry)
      : supervisor_(std::move(supervisor)), registry_(registry), client_(options, supervisor_) {}

  void run();

 private:
  static constexpr std::size_t kShown = 1000;

  void read_definition();
  void read_dynamic_children();
  std::optional<std::string> why_refused(const Term& id, BytesView stored) const;

  const Term supervisor_;
  const WorkerRegistry& registry_;
  AdminClient client_;
  std::optional<OnDemand> on_demand_;
  std::unordered_map<Term, Term> starts_;  // of other children, by id
};

void StateCheck::read_definition() {
  const Term definition = client_.ask("definition", {supervisor_});
  const auto checked = check_init(
      supervisor_, tuple(atom("ok"), definition.is_tagged("ok", 3) ? definition[2] : Term()));
  const auto* const init = std::get_if<SupervisorInit>(&checked);
  if (init == nullptr)
    throw admin::Refusal{ExitStatus::usage,
                         client_.options().name + " runs no supervisor " + to_text(supervisor_)};
  on_demand_ = init->flags.on_demand;
  for (const SharedSpec& spec : init->children) starts_[spec->id] = spec->start;
  if (!on_demand_) return read_dynamic_children();
  admin::value_or_refuse(ExitStatus::workers,
                         registry_.resolve(on_demand_->spec_for(Term()).start));
}

// Only a backup has the specs of children that do not run.
void StateCheck::read_dynamic_children() {
  for (Term cursor = atom("start"); !cursor.is_tagged("done", 2);) {
    const Term page = client_.ask("store", {tuple(atom("export"), cursor)});
    for (const Term& term : page[1].elements()) {
      if (!term[0].is_atom("child") || term[1] != supervisor_) continue;
      const auto record = admin::value_or_refuse(ExitStatus::no_answer, read_backup_record(term));
      const auto spec = check_child_spec(*decode_whole(*record.value.bytes), std::nullopt);
      starts_[record.child.id] = std::get<ChildSpec>(spec).start;
    }
    cursor = page[2];
  }
}

std::optional<std::string> StateCheck::why_refused(const Term& id, BytesView stored) const {
  if (!on_demand_ && !starts_.contains(id)) return "the store has no child spec for it";
  const Result<Term> state = decode_whole(stored);
  if (!state) return state.error();
  const Term start = on_demand_ ? on_demand_->spec_for(id).start : starts_.at(id);
  const std::optional<Term> reason = trial_load(registry_, {supervisor_, id}, start, *state);
  if (!reason) return std::nullopt;
  const Term& cause = reason->is_tagged("bad_state", 2) ? (*reason)[1] : *reason;
  return cause.is_binary() ? std::string(cause.bytes()) : to_text(cause, kShown);
}

void StateCheck::run() {
  read_definition();
  std::size_t states = 0, refused = 0;
  for (Term cursor = atom("start"); !cursor.is_atom("done");) {
    const Term page = client_.ask("stored_page", {supervisor_, cursor});
    for (const Term& id : page[1].elements()) {
      const Term saved = client_.ask("store", {tuple(atom("read"), supervisor_, id)})[1];
      if (saved.is_nil()) continue;
      ++states;
      const auto why = why_refused(id, saved[0].bytes());
      if (!why) continue;
      ++refused;
      std::cout << to_text(id, kShown) << '\t' << *why << '\n' << std::flush;
    }
    cursor = page[2];
  }
  if (refused > 0)
    throw admin::Refusal{
        ExitStatus::bad_input,
        std::to_string(refused) + " of " + std::to_string(states) + " states would be refused"};
  std::cout << "all " << states << " states load\n";
}

WorkerLibraries load_libraries(const std::vector<std::string>& paths, WorkerRegistry& registry) {
  WorkerLibraries libraries(registry);
  for (const std::string& path : paths)
    admin::value_or_refuse(ExitStatus::workers, libraries.load(path));

  for (const std::string& line : libraries.warnings()) std::cerr << "warning: " << line << '\n';
  return libraries;
}

}  // namespace

void list_classes(const std::vector<std::string>& files) {
  // A build runs this command, and must not hang with a library.
  constexpr unsigned kLongestLoadSeconds = 60;
  ::alarm(kLongestLoadSeconds);

  WorkerRegistry registry;
  const WorkerLibraries libraries = load_libraries(files, registry);
  for (const auto& [name, file] : libraries.files_by_name())
    std::cout << name << '\t' << file << '\n';

  // The destructors of a library may wait for threads that run as long as a node does.
  if (std::cout.flush()) std::_Exit(to_int(ExitStatus::ok));
}

void check_states(const CheckOptions& options) {
  const Term supervisor = admin::supervisor_named(options.supervisor);
  WorkerRegistry registry;
  load_libraries(options.workers, registry);
  StateCheck(options.node, supervisor, registry).run();
}

}  // namespace supervisorring
