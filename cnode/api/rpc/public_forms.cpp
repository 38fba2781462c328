#include "api/rpc/public_forms.h"

namespace supervisorring {

namespace {

constexpr const char* kErlangModule = "supervisorring";
constexpr const char* kElixirModule = "Elixir.Supervisorring";

RpcFunction defined_function(const Node& node, const char* name, std::size_t arity) {
  return *node.function(atom(kErlangModule), atom(name), arity);
}

RpcFunction without_options(const RpcFunction& with_options) {
  return [with_options](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
    arguments.push_back(Term::nil());
    with_options(context, std::move(arguments), std::move(done));
  };
}

// The supervisor may run only on other members.
RpcFunction removing_child(const RpcFunction& at_host) {
  return [at_host](ProcessContext& context, const std::vector<Term>& arguments, RpcDone done) {
    const Term &supervisor = arguments.front(), &id = arguments.back();
    at_host(context, {supervisor, atom("carry_out_removal"), id}, std::move(done));
  };
}

// Only the command tells an operator that the cluster has been founded before. The tools of an
// Erlang release print a binary as numbers, so that module has a string.
RpcFunction bootstrapping(const RpcFunction& cluster, std::string_view module) {
  return [cluster, is_erlang = module == kErlangModule](
             ProcessContext& context, const std::vector<Term>&, const RpcDone& done) {
    cluster(context, {atom("bootstrap")}, [done, is_erlang](std::variant<Term, RpcError> result) {
      const Term* const answer = std::get_if<Term>(&result);
      if (answer != nullptr && answer->is_atom("already_founded")) result = atom("ok");
      else if (answer != nullptr && answer->is_tagged("error", 2) && is_erlang)
        result = tuple(atom("error"), Term::string((*answer)[1].bytes()));
      done(std::move(result));
    });
  };
}

}  // namespace

void define_public_forms(Node& node) {
  for (const char* const name : {"call", "cast"})
    node.define_function(kElixirModule, name, 4, defined_function(node, name, 4));

  for (const char* const module : {kErlangModule, kElixirModule}) {
    for (const char* const name : {"call", "cast"})
      node.define_function(module, name, 3, without_options(defined_function(node, name, 4)));
    node.define_function(module, "remove_child", 2,
                         removing_child(defined_function(node, "at_host", 3)));
    node.define_function(module, "bootstrap", 0,
                         bootstrapping(defined_function(node, "cluster", 1), module),
                         Callers::operators);
  }
}

}  // namespace supervisorring
