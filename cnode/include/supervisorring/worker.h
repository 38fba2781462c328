// What a program or a shared object with workers includes: GenServer, and which class a child spec
// means.
//
//     class Counter : public GenServer {
//       CallReaction handle_call(const Term&, const From&) override {
//         return reply(integer(++count_));
//       }
//       std::int64_t count_ = 0;
//     };
//     SUPERVISORRING_WORKERS(registry) { registry.add<Counter>("Elixir.Counter"); }
//
// The child spec that starts a gen_server on a BEAM starts the C++ class here.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "supervisorring/gen_server.h"
#include "supervisorring/gen_serverring.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

struct WorkerOptions {
  // A thread for this child alone, for callbacks that compute or block for long
  bool own_thread = false;
  // Beside a BEAM, the children of this class run in an operating system process of their own, so
  // their faults restart no other class. That process loads the libraries again. A C node ignores
  // this option.
  bool own_process = false;
};

// What a child spec's start came to.
struct Worker {
  std::shared_ptr<const GenServerFactory> make;
  WorkerOptions options;
  Term module;    // the registered module, an atom
  Term argument;  // for init
  Term name;      // an atom, {global, Name}, {via, _, _}, or []
};

// Classes by the names that child specs use. A spec's start is {Module, Function, Arguments}:
//
// - {gen_server, start_link, [{local, Name}, Module, Arg, Options]}, with or without {local, Name},
//   or {'Elixir.GenServer', start_link, [Module, Arg, [{name, Name}, ...]]}:
//   the class that was added as Module, with init(Arg)
// - {Module, start_link, Arguments} or {Module, Function, Arguments}:
//   the class that was added as Module, or as Module and Function
//
// In the last two forms the name is the first argument, {local, Name}, or `name` in a keyword list
// that is the last of several arguments: that argument is taken away. init gets the one argument
// that remains, [] for none, or a list of several. {global, Name} works as well, and so does
// the child's own {via, supervisorring, {Supervisor, Id}}. Other registries are refused.
class WorkerRegistry {
 public:
  // `module`: as Erlang knows it, "Elixir.Counter" for Elixir's Counter. Adding a name again
  // replaces it.
  template <class T>
  void add(std::string_view module, WorkerOptions options = {}) {
    add(module, GenServerFactory([] { return std::make_unique<T>(); }), options);
  }
  void add(std::string_view module, GenServerFactory make, WorkerOptions options = {});
  void add(std::string_view module, std::string_view function, GenServerFactory make,
           WorkerOptions options = {});

  // The node runs a member of the GenServerring with this name, from its start on: a class that is
  // derived from GenServerring. Beside a BEAM this is not done; the BEAM has the member.
  template <class T>
  void add_ring(std::string_view name, WorkerOptions options = {}) {
    add_ring(name, ring_process(name, [] { return std::make_unique<T>(); }), options);
  }
  void add_ring(std::string_view name, GenServerFactory process, WorkerOptions options);
  std::vector<Worker> rings() const;

  // `start`: the {Module, Function, Arguments} of a child spec.
  Result<Worker> resolve(const Term& start) const;
  bool has(std::string_view module) const;  // it was added without a function
  bool empty() const { return modules_.empty() && functions_.empty(); }  // knows no factory
  // Registered modules and Module:Function pairs, sorted, as text.
  std::vector<std::string> names() const;
  struct Class {
    std::string module;
    std::optional<std::string> function;
    WorkerOptions options;
  };
  std::vector<Class> classes() const;

 private:
  struct Entry {
    std::shared_ptr<const GenServerFactory> make;
    WorkerOptions options;
  };
  Result<Worker> resolve_gen_server(const Term& arguments) const;
  Result<Worker> resolve_elixir_gen_server(const Term& arguments) const;
  Result<Worker> found(const Term& module, const Entry& entry, Term argument, Term name) const;
  Result<Worker> with_arguments(const Term& module, const Entry& entry,
                                std::span<const Term> arguments) const;
  Error unknown(const Term& module) const;

  std::map<std::string, Entry, std::less<>> modules_;
  std::map<std::pair<std::string, std::string>, Entry> functions_;
  std::map<std::string, Entry, std::less<>> rings_;
};

// Bumped when GenServer, WorkerRegistry, Term or its Node change their layout: a shared object of
// another version is refused.
inline constexpr std::uint32_t kWorkersAbi = 10;
inline constexpr const char* kWorkersAbiSymbol = "supervisorring_workers_abi";
inline constexpr const char* kWorkersSymbol = "supervisorring_workers";
inline constexpr const char* kLibrarySymbol = "supervisorring_library";  // only the library has it
using WorkersAbiFunction = std::uint32_t();
using WorkersFunction = void(WorkerRegistry&);

}  // namespace supervisorring

// The entry point of a shared object with workers, which `ringnode run --workers FILE` loads. It is
// linked without the library: it finds its symbols in the program.
#define SUPERVISORRING_WORKERS(registry)                                                         \
  extern "C" __attribute__((visibility("default"))) std::uint32_t supervisorring_workers_abi() { \
    return ::supervisorring::kWorkersAbi;                                                        \
  }                                                                                              \
  extern "C" __attribute__((visibility("default"))) void supervisorring_workers(                 \
      ::supervisorring::WorkerRegistry& registry)
