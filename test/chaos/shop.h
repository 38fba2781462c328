// The C++ side of lib/newcomers/shop.ex, and the flaws of its releases.
#pragma once

#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "supervisorring/durable.h"

namespace supervisorring::chaos {

struct Sales {
  std::int64_t value = 0, echoes = 0;
  std::vector<std::string> tags = {"new"};
};
SR_STATE(Sales, 1, value, echoes, tags);

struct FewerSales {
  std::int64_t value = 0, echoes = 0;
};
SR_STATE(FewerSales, 1, value, echoes);

struct MoreSales {
  std::int64_t value = 0, echoes = 0, discount = 5;
  std::vector<std::string> tags = {"new"};
};
SR_STATE(MoreSales, 1, value, echoes, discount, tags);

using Audit = std::tuple<std::int64_t, std::int64_t, std::int64_t>;

template <class Self, class State>
struct Till : Actor<Self, State> {
  std::int64_t increment() {
    const std::int64_t value = ++this->state.value;
    durable::put_row("sales", value, value);
    durable::schedule(integer(value), durable::after(std::chrono::milliseconds(300)), atom("echo"));
    return value;
  }
  void echo() { ++this->state.echoes; }
  Task<Audit> audit() const {
    const auto rows = co_await durable::rows<std::int64_t, std::int64_t>("sales");
    co_return Audit{this->state.value, std::ssize(rows), this->state.echoes};
  }
};

struct SoundTill : Till<SoundTill, Sales> {};
SR_HANDLERS(SoundTill, increment, echo, audit);

struct LaterTill : Till<LaterTill, MoreSales> {};
SR_HANDLERS(LaterTill, increment, echo, audit);

struct NarrowTill : Till<NarrowTill, FewerSales> {};
SR_HANDLERS(NarrowTill, increment, echo, audit);

struct ClosedTill : Till<ClosedTill, Sales> {};
SR_HANDLERS(ClosedTill, echo, audit);

struct BrokenTill : Till<BrokenTill, Sales> {
  void setup() { throw std::runtime_error("the price list is missing"); }
};
SR_HANDLERS(BrokenTill, increment, echo, audit);

struct ForgetfulTill : Actor<ForgetfulTill> {
  std::int64_t increment() { return ++value; }
  void echo() {}
  Audit audit() const { return {value, value, value}; }

  std::int64_t value = 0;
};
SR_HANDLERS(ForgetfulTill, increment, echo, audit);

template <class Self, class State>
struct Room : Actor<Self, State> {
  std::int64_t increment() {
    this->checkpoint();
    return ++this->state.value;
  }
  Audit audit() const { return {this->state.value, this->state.value, this->state.value}; }
  void follow(const Term& pid) { this->process().link(pid); }
};

struct SoundRoom : Room<SoundRoom, Sales> {};
SR_HANDLERS(SoundRoom, increment, audit, follow);

struct LaterRoom : Room<LaterRoom, MoreSales> {};
SR_HANDLERS(LaterRoom, increment, audit, follow);

// It has no checkpoint, and does not fit one message.
struct Index : Actor<Index, std::string> {
  void fill(std::size_t bytes) { state.assign(bytes, 'x'); }
  std::size_t size() const { return state.size(); }
};
SR_HANDLERS(Index, fill, size);

// These have no module, and run beside the BEAMs.
inline void add_release(WorkerRegistry& registry, std::string_view flaw) {
  registry.add<Index>("index");
  if (flaw == "added_field") {
    registry.add<LaterTill>("cpp_till");
    registry.add<LaterRoom>("cpp_room");
  } else {
    registry.add<SoundTill>("cpp_till");
    registry.add<SoundRoom>("cpp_room");
  }
}

// On a C node, this class stands for the module.
inline void add_canary(WorkerRegistry& registry, std::string_view flaw) {
  const std::string module = "Elixir.Chaos.Newcomers.Till";
  if (flaw == "saves_nothing") registry.add<ForgetfulTill>(module);
  else if (flaw == "lacks_field") registry.add<NarrowTill>(module);
  else if (flaw == "lacks_request") registry.add<ClosedTill>(module);
  else if (flaw == "setup_throws") registry.add<BrokenTill>(module);
  else registry.add<SoundTill>(flaw == "no_class" ? "misspelt" : module);
}

}  // namespace supervisorring::chaos
