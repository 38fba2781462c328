// The C++ twin of the account in lib/node/bank.ex.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "supervisorring/durable.h"

namespace supervisorring::chaos {

struct Transfers {
  std::vector<std::int64_t> paid, credited, fired;
};
SR_STATE(Transfers, 1, paid, credited, fired);

struct Statement {
  std::vector<std::int64_t> paid, credited, fired;
  std::vector<std::pair<std::int64_t, std::int64_t>> journal;  // numbers and amounts
};
SR_MAP(Statement, paid, credited, fired, journal);

struct BankAccount : Actor<BankAccount, Transfers> {
  Task<void> pay(std::int64_t payee, std::int64_t value) {
    durable::tell<&BankAccount::credit>("Elixir.Bank", payee, value);
    durable::schedule<&BankAccount::fire>(
        integer(value), durable::after(std::chrono::milliseconds(value % 4000)), value);
    co_await book(-value);
    state.paid.push_back(value);
  }
  Task<void> credit(std::int64_t value) {
    co_await book(value);
    state.credited.push_back(value);
  }
  void fire(std::int64_t value) { state.fired.push_back(value); }
  Task<Statement> read() const {
    auto journal = co_await durable::rows<std::int64_t, std::int64_t>("journal");
    co_return Statement{state.paid, state.credited, state.fired, std::move(journal)};
  }

 private:
  static Task<void> book(std::int64_t amount) {
    const auto range = durable::RowRange().last(1);
    const auto last = co_await durable::rows<std::int64_t, std::int64_t>("journal", range);
    durable::put_row("journal", last.empty() ? 1 : last.front().first + 1, amount);
  }
};
SR_HANDLERS(BankAccount, pay, credit, fire, read);

}  // namespace supervisorring::chaos
