// FunctionTable: the functions that other nodes can call here, by module, name and arity.
#pragma once

#include <unordered_map>

#include "otp/node/node.h"

namespace supervisorring {

class FunctionTable {
 public:
  struct Entry {
    RpcFunction body;
    Callers callers = Callers::all;
  };

  // REQUIRES: not yet defined.
  void define(const Term& module, const Term& function, std::size_t arity, Entry entry);
  // nullptr: no such function.
  const Entry* find(const Term& module, const Term& function, std::size_t arity) const;

 private:
  struct Key {
    Term module, function;
    std::size_t arity;
    bool operator==(const Key&) const = default;
  };
  struct Hash {
    std::size_t operator()(const Key& key) const {
      return key.module.hash() * 31 + key.function.hash() * 7 + key.arity;
    }
  };
  std::unordered_map<Key, Entry, Hash> functions_;
};

class Kernel;
// Defines the functions of `erlang` and Elixir's Process that inspect a node and its processes.
void define_builtin_functions(Kernel& kernel);

}  // namespace supervisorring
