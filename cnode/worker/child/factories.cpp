#include <algorithm>
#include <optional>

#include "supervisorring/worker.h"
#include "worker/child/registrations.h"

extern "C" void supervisorring_library() {}

namespace supervisorring {
namespace {

// The value of `name` in a keyword list; nullptr: none, or no keyword list.
const Term* name_option(const Term& options) {
  if (!options.is_proper_list()) return nullptr;
  for (const Term& option : options.elements()) {
    if (option.is_tagged("name", 2)) return &option[1];
  }
  return nullptr;
}

Error refused(const Term& arguments) {
  return {
      "expected an atom, {local, Name} or {global, Name} as the name of a C++ child, or "
      "{via, supervisorring, {Supervisor, Id}}, got " +
      to_text(arguments, 300)};
}

// These registries look a child up by its id, so there is nothing to register.
bool is_name_by_id(const Term& name) {
  return name.is_tagged("via", 3) && name[2].is_tuple(2) &&
         (name[1].is_atom("supervisorring") || name[1].is_atom("Elixir.Supervisorring") ||
          name[1].is_atom("Elixir.DistributedSupervisor.Registry"));
}

// {global, Name}, {via, _, _}, {local, Name}, or Name itself as Elixir writes it.
bool take_name(const Term& given, Term& name) {
  if (given.is_tagged("global", 2) || is_name_by_id(given)) return name = given, true;
  const Term& bare = given.is_tagged("local", 2) ? given[1] : given;
  if (!bare.is_atom()) return false;
  name = bare.is_atom("nil") || bare.is_atom("undefined") ? Term() : bare;
  return true;
}

// It has a value from the start of names_registered_by() until that returns.
thread_local std::optional<std::vector<std::string>> registered_names;

void note_registration(std::string name) {
  if (registered_names) registered_names->push_back(std::move(name));
}

}  // namespace

std::vector<std::string> names_registered_by(const std::function<void()>& add) {
  registered_names.emplace();
  add();
  return std::exchange(registered_names, std::nullopt).value_or(std::vector<std::string>());
}

void WorkerRegistry::add(std::string_view module, GenServerFactory make, WorkerOptions options) {
  note_registration(std::string(module));
  modules_.insert_or_assign(
      std::string(module),
      Entry{std::make_shared<const GenServerFactory>(std::move(make)), options});
}

void WorkerRegistry::add(std::string_view module, std::string_view function, GenServerFactory make,
                         WorkerOptions options) {
  note_registration(std::string(module) + ":" + std::string(function));
  functions_.insert_or_assign(
      {std::string(module), std::string(function)},
      Entry{std::make_shared<const GenServerFactory>(std::move(make)), options});
}

void WorkerRegistry::add_ring(std::string_view name, GenServerFactory process,
                              WorkerOptions options) {
  note_registration("GenServerring " + std::string(name));
  rings_.insert_or_assign(
      std::string(name),
      Entry{std::make_shared<const GenServerFactory>(std::move(process)), options});
}

std::vector<Worker> WorkerRegistry::rings() const {
  std::vector<Worker> rings;
  for (const auto& [name, entry] : rings_)
    rings.push_back({entry.make, entry.options, atom("Elixir.GenServerring"), {}, atom(name)});
  return rings;
}

std::vector<std::string> WorkerRegistry::names() const {
  std::vector<std::string> names;
  for (const auto& [module, entry] : modules_) names.push_back(module);
  for (const auto& [key, entry] : functions_) names.push_back(key.first + ":" + key.second);
  std::sort(names.begin(), names.end());
  return names;
}

std::vector<WorkerRegistry::Class> WorkerRegistry::classes() const {
  std::vector<Class> classes;
  classes.reserve(modules_.size() + functions_.size());
  for (const auto& [module, entry] : modules_) classes.push_back({module, {}, entry.options});
  for (const auto& [key, entry] : functions_)
    classes.push_back({key.first, key.second, entry.options});
  return classes;
}

bool WorkerRegistry::has(std::string_view module) const { return modules_.contains(module); }

Error WorkerRegistry::unknown(const Term& module) const {
  std::string text = "no C++ class for " + to_text(module, 300) + "; --workers has loaded:";
  for (const std::string& name : names()) text += " " + name;
  if (modules_.empty() && functions_.empty()) text += " none";
  return {text};
}

Result<Worker> WorkerRegistry::resolve(const Term& start) const {
  if (!start.is_tuple(3) || !start[0].is_atom() || !start[1].is_atom() ||
      !start[2].is_proper_list()) {
    return Error{"expected {Module, Function, Arguments}, got " + to_text(start, 300)};
  }
  const bool is_start_link = start[1].is_atom("start_link") || start[1].is_atom("start");
  const std::string module(start[0].atom_name());
  const auto exact = functions_.empty()
                         ? functions_.end()
                         : functions_.find({module, std::string(start[1].atom_name())});
  if (exact != functions_.end())
    return with_arguments(start[0], exact->second, start[2].elements());
  if (module == "supervisorring_server" && start[2].size() == 3 && start[2][0].is_atom()) {
    const auto entry = modules_.find(start[2][0].atom_name());
    if (entry == modules_.end()) return unknown(start[2][0]);
    return found(start[2][0], entry->second, start[2][1], Term());
  }
  if (is_start_link && module == "gen_server") return resolve_gen_server(start[2]);
  if (is_start_link && module == "Elixir.GenServer") return resolve_elixir_gen_server(start[2]);
  const auto by_module = modules_.find(module);
  if (is_start_link && by_module != modules_.end())
    return with_arguments(start[0], by_module->second, start[2].elements());
  return unknown(tuple(start[0], start[1], integer(static_cast<std::int64_t>(start[2].size()))));
}

Result<Worker> WorkerRegistry::resolve_gen_server(const Term& arguments) const {
  const bool named = arguments.size() == 4;
  if (!named && arguments.size() != 3) return refused(arguments);
  const std::size_t at = named ? 1 : 0;
  Term name;
  if (named && (!arguments[0].is_tuple() || !take_name(arguments[0], name)))
    return refused(arguments);
  if (!arguments[at].is_atom()) return refused(arguments);
  const auto entry = modules_.find(arguments[at].atom_name());
  if (entry == modules_.end()) return unknown(arguments[at]);
  return found(arguments[at], entry->second, arguments[at + 1], name);
}

Result<Worker> WorkerRegistry::resolve_elixir_gen_server(const Term& arguments) const {
  if ((arguments.size() != 2 && arguments.size() != 3) || !arguments[0].is_atom())
    return refused(arguments);
  Term name;
  const Term* option = arguments.size() == 3 ? name_option(arguments[2]) : nullptr;
  if (option && !take_name(*option, name)) return refused(arguments);
  const auto entry = modules_.find(arguments[0].atom_name());
  if (entry == modules_.end()) return unknown(arguments[0]);
  return found(arguments[0], entry->second, arguments[1], name);
}

Result<Worker> WorkerRegistry::with_arguments(const Term& module, const Entry& entry,
                                              std::span<const Term> arguments) const {
  Term name;
  const auto all = [given = arguments] {
    return Term::list(std::vector<Term>(given.begin(), given.end()));
  };
  if (!arguments.empty()) {
    const Term* option = name_option(arguments.back());
    if (arguments.front().is_tagged("local", 2) || arguments.front().is_tagged("global", 2) ||
        arguments.front().is_tagged("via", 3)) {
      if (!take_name(arguments.front(), name)) return refused(all());
      arguments = arguments.subspan(1);
    } else if (option) {
      if (!take_name(*option, name)) return refused(all());
      if (arguments.size() > 1) arguments = arguments.first(arguments.size() - 1);
    }
  }
  Term argument = arguments.size() == 1
                      ? arguments[0]
                      : Term::list(std::vector<Term>(arguments.begin(), arguments.end()));
  return found(module, entry, std::move(argument), std::move(name));
}

Result<Worker> WorkerRegistry::found(const Term& module, const Entry& entry, Term argument,
                                     Term name) const {
  return Worker{entry.make, entry.options, module, std::move(argument), std::move(name)};
}

}  // namespace supervisorring
