// The C++ twin of the server in lib/node/pulse.ex.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <string>
#include <vector>

#include "journal.h"
#include "supervisorring/durable.h"

namespace supervisorring::chaos {

struct Counts {
  std::int64_t ticks = 0, saves = 0;
};
SR_STATE(Counts, 1, ticks, saves);

class Pulse : public Actor<Pulse, Counts> {
 public:
  void setup(Term id) {
    if (id.is_tagged("poisonous", 2) && access("poison", F_OK) == 0) poison();
  }

  void start(std::int64_t id, std::vector<std::int64_t> others, std::int64_t period_ms) {
    durable::schedule<&Pulse::tick>(
        atom("tick"), durable::every(std::chrono::milliseconds(period_ms)), id, others);
    save();
  }

  void tick(std::int64_t id, std::vector<std::int64_t> others) {
    ++state.ticks;
    for (const std::int64_t other : others)
      durable::tell<&Pulse::beat>("Elixir.Pulses", other, id, other, state.ticks);
    beat(id, id, state.ticks);
  }

  void beat(std::int64_t from, std::int64_t to, std::int64_t count) {
    const std::string path = "pulses/" + std::to_string(from) + "-" + std::to_string(to);
    const int file = open(path.c_str(), O_WRONLY | O_CREAT, 0644);
    if (ftruncate(file, count) != 0) std::abort();
    close(file);
  }

  CallReaction handle_call(const Term& request, const From& from) override;
  void answer(Term from) { reply(From{std::move(from)}, atom("ok")); }

  void save() { ++state.saves; }

  void by_timer(Term handler) {
    durable::schedule(handler, durable::after(std::chrono::milliseconds(500)), handler);
    save();
  }

  void by_message(Term id, Term handler) {
    durable::tell("Elixir.Pulses", id, handler.atom_name());
    save();
  }

  void flood(Term supervisor, Term id, std::int64_t bytes) {
    durable::tell<&Pulse::pad>(supervisor.atom_name(), id, std::string(bytes, 'x'));
  }

  void pad(std::string /*padding*/) {}

  Task<> hang() {
    while (access("hang", F_OK) == 0) co_await delay(std::chrono::seconds(2));
  }

  // No fault handler sees this signal, as when the kernel runs out of memory.
  void poison() {
    const Term member = atom(journal::member_of(process().node_name()));
    journal::record("event", atom("nil"), atom("nil"),
                    {{atom("event"), atom("kill")}, {atom("member"), member}});
    std::raise(SIGKILL);
  }
};
SR_HANDLERS(Pulse, start, tick, beat, save, by_timer, by_message, flood, pad, hang, poison, answer);

inline GenServer::CallReaction Pulse::handle_call(const Term& request, const From& from) {
  if (!request.is_tagged("reply_after", 2)) return Actor::handle_call(request, from);
  save();
  process().send_after(std::chrono::milliseconds(request[1].to_int64()),
                       tuple(atom("answer"), from.term));
  return noreply();
}

}  // namespace supervisorring::chaos
