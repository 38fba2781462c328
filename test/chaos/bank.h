// The C++ twin of the account in lib/node/bank.ex.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "supervisorring/durable.h"

namespace supervisorring::chaos {

struct Transfers {
  std::vector<std::int64_t> paid, credited, fired;
};
SR_STATE(Transfers, 1, paid, credited, fired);

struct BankAccount : Actor<BankAccount, Transfers> {
  void pay(std::int64_t payee, std::int64_t value) {
    durable::tell<&BankAccount::credit>("Elixir.Bank", payee, value);
    durable::schedule<&BankAccount::fire>(
        integer(value), durable::after(std::chrono::milliseconds(value % 4000)), value);
    state.paid.push_back(value);
  }
  void credit(std::int64_t value) { state.credited.push_back(value); }
  void fire(std::int64_t value) { state.fired.push_back(value); }
  Transfers read() const { return state; }
};
SR_HANDLERS(BankAccount, pay, credit, fire, read);

}  // namespace supervisorring::chaos
