#include "otp/node/function_table.h"

#include <cstdio>
#include <cstdlib>

#include "otp/node/kernel.h"
#include "otp/node/process_info.h"

namespace supervisorring {
namespace {

// erlang:nodes/1. A connection is visible if both nodes are published.
std::variant<Term, RpcError> nodes_of_kind(const Kernel& kernel, const Term& asked) {
  bool own = false, visible = false, hidden = false;
  const Term kinds = asked.is_proper_list() ? asked : list({asked});
  for (const Term& kind : kinds.elements()) {
    if (kind.is_atom("this")) own = true;
    else if (kind.is_atom("visible")) visible = true;
    else if (kind.is_atom("hidden")) hidden = true;
    else if (kind.is_atom("connected")) visible = hidden = true;
    else if (kind.is_atom("known")) own = visible = hidden = true;
    else return RpcError{atom("error"), atom("badarg")};
  }
  std::vector<Term> nodes;
  if (own) nodes.push_back(kernel.identity.node());
  for (const Term& node : kernel.connections.connected())
    if (kernel.connections.offers(node, DFLAG_PUBLISHED) ? visible : hidden) nodes.push_back(node);
  return Term::list(std::move(nodes));
}

RpcFunction whereis_or(const char* none) {
  return [none](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
    if (!arguments[0].is_atom()) return done(RpcError{atom("error"), atom("badarg")});
    done(context.whereis(arguments[0]).value_or(atom(none)));
  };
}

}  // namespace

void FunctionTable::define(const Term& module, const Term& function, std::size_t arity,
                           Entry entry) {
  if (functions_.emplace(Key{module, function, arity}, std::move(entry)).second) return;
  std::fprintf(stderr, "define_function: %s:%s/%zu is defined already\n", to_text(module).c_str(),
               to_text(function).c_str(), arity);
  std::abort();
}

const FunctionTable::Entry* FunctionTable::find(const Term& module, const Term& function,
                                                std::size_t arity) const {
  const auto found = functions_.find(Key{module, function, arity});
  return found == functions_.end() ? nullptr : &found->second;
}

void define_builtin_functions(Kernel& kernel) {
  const Term erlang = atom("erlang");
  auto define = [&](const char* name, std::size_t arity, RpcFunction body) {
    kernel.functions.define(erlang, atom(name), arity, {std::move(body)});
  };
  define("node", 0, [](ProcessContext& context, std::vector<Term>, RpcDone done) {
    done(context.node_name());
  });
  define("is_alive", 0,
         [](ProcessContext&, std::vector<Term>, RpcDone done) { done(Term::boolean(true)); });
  define("registered", 0, [&kernel](ProcessContext&, std::vector<Term>, RpcDone done) {
    done(Term::list(kernel.processes.names()));
  });
  define("whereis", 1, whereis_or("undefined"));
  define("processes", 0, [&kernel](ProcessContext&, std::vector<Term>, RpcDone done) {
    std::vector<Term> pids;
    for (const ProcessEntry* entry : kernel.processes.in_order()) pids.push_back(entry->pid);
    done(Term::list(std::move(pids)));
  });
  define("system_info", 1, [](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
    if (!arguments[0].is_atom("wordsize")) return done(RpcError{atom("error"), atom("badarg")});
    done(integer(sizeof(void*)));
  });
  define("nodes", 0, [&kernel](ProcessContext&, std::vector<Term>, RpcDone done) {
    done(nodes_of_kind(kernel, atom("visible")));
  });
  define("nodes", 1, [&kernel](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
    done(nodes_of_kind(kernel, arguments[0]));
  });
  kernel.functions.define(atom("Elixir.Process"), atom("whereis"), 1, {whereis_or("nil")});
  define_process_info(kernel);
}

}  // namespace supervisorring
