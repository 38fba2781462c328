// The C++ child of the chaos test: a list of unique values that records whatever happens to it.
//
// It takes the requests and writes the records of lib/node/ledger.ex, so that a child can be handed
// off between a BEAM node and a C node. Its argument is a Chaos.Child.
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <thread>

#include "account.h"
#include "bank.h"
#include "journal.h"
#include "pulse.h"
#include "supervisorring/worker.h"

using namespace supervisorring;

namespace {

class Ledger : public ActorBase {
 public:
  ~Ledger() override {
    if (!instance_.is_nil()) record("exit", {{atom("reason"), exit_reason_}});
  }

  InitResult init(const Term& child) override {
    if (child.at("fault").is_atom("abort")) std::abort();
    if (child.at("fault").is_atom("crash_loop")) {
      process().send_after(std::chrono::milliseconds(20), atom("crash"));
      return ok();
    }
    child_ = child;
    member_ = journal::member_of(process().node_name());
    instance_ = tuple(atom(member_), journal::now());
    record("init", {});
    fail_if_injected("fail_init");
    std::this_thread::sleep_for(duration("init_ms"));
    if (const char* caller = std::getenv("CHAOS_CALLER"))
      process().cast(tuple(atom("Elixir.Chaos.Load"), atom(caller)),
                     tuple(atom("focus"), child.at("id")));
    if (has("uses_epoch"))
      process().epoch([this](const Answer& epoch) {
        if (epoch.ok) record("epoch", {{atom("epoch"), epoch.value}});
      });
    return ok();
  }

  CallReaction handle_call(const Term& message, const From& from) override {
    const Term& request = unwrap(message);
    if (request.is_tagged("append", 2)) return handle_append(request[1], from);
    if (request.is_atom("read")) return reply(state());
    if (request.is_atom("export")) return reply(export_values());
    if (request.is_tagged("merge", 2)) merge(request[1]);
    else load_state(request[1]);
    return reply(atom("ok"));
  }

  Reaction handle_cast(const Term& message) override {
    append(unwrap(message)[1]);
    if (has("checkpoint")) checkpoint();
    return noreply();
  }

  Reaction handle_info(const Term& message) override {
    if (message.is_atom("crash")) return stop(atom("bad_row"));
    if (!message.is_tagged("deferred", 3)) return GenServer::handle_info(message);
    reply(From{message[1]}, message[2]);
    return noreply();
  }

  void terminate(const Term& reason) override { exit_reason_ = reason; }

  std::optional<Term> save_state() override {
    if (instance_.is_nil()) return std::nullopt;
    if (has("checkpoint")) return Term::list(values_);
    if (has("migrate")) return export_values();
    return std::nullopt;
  }

  void load_state(const Term& values) override {
    fail_if_injected("fail_migrate");
    values_.assign(values.elements().begin(), values.elements().end());
    record("adopt", {{atom("by"), atom("load_state")}, {atom("values"), values}});
  }

 protected:
  void merge(const Term& values) {
    for (const Term& value : values.elements())
      if (std::ranges::find(values_, value) == values_.end()) values_.push_back(value);
    record("adopt", {{atom("by"), atom("conflict")}, {atom("values"), Term::list(values_)}});
  }

 private:
  // A message is {Tag, {Module, Function, [Request]}}, as an Agent takes it.
  static const Term& unwrap(const Term& message) { return message[1][2][0]; }

  bool has(std::string_view trait) const { return child_.at(trait).is_atom("true"); }
  std::chrono::milliseconds duration(std::string_view trait) const {
    return std::chrono::milliseconds(child_.at(trait).to_int64());
  }
  Term state() const { return tuple(atom("state"), instance_, Term::list(values_)); }

  // It is suspended both before and after its change.
  Task<> append_in_coroutine(Term value, From from) {
    co_await delay(duration("defer_ms") / 10);
    append(value);
    if (has("checkpoint")) co_return reply_after_checkpoint(from, state());
    co_await delay(duration("defer_ms") / 10);
    reply(from, state());
  }

  CallReaction handle_append(const Term& value, const From& from) {
    // Half of the children have this trait, which means nothing else in C++.
    if (has("exits_on_error")) {
      run(append_in_coroutine(value, from));
      return noreply();
    }
    append(value);
    if (has("checkpoint")) return reply(state()).after_checkpoint();
    if (duration("defer_ms").count() == 0) return reply(state());
    process().send_after(duration("defer_ms"), tuple(atom("deferred"), from.term, state()));
    return noreply();
  }

  void append(const Term& value) {
    record("apply", {{atom("value"), value}});
    values_.insert(values_.begin(), value);
  }

  Term export_values() const {
    Term values = Term::list(values_);
    record("export", {{atom("values"), values}});
    return values;
  }

  void fail_if_injected(const std::string& fault) {
    if (access((fault + "." + member_).c_str(), F_OK) != 0) return;
    exit_reason_ = atom(fault);
    throw Exit{exit_reason_};
  }

  void record(std::string_view type, std::vector<Term::Pair> fields) const {
    journal::record(type, child_.at("id"), instance_, std::move(fields));
  }

  Term child_;
  Term instance_;
  Term exit_reason_ = atom("unknown");
  std::string member_;
  std::vector<Term> values_;
};

class MergingLedger : public Ledger {
  void conflict(const Term& other_state) override { merge(other_state); }
};

}  // namespace

// Each child has a thread, so that a slow init delays no other child.
SUPERVISORRING_WORKERS(registry) {
  registry.add<Ledger>("Elixir.Chaos.Plain", {.own_thread = true});
  registry.add<Ledger>("Elixir.Chaos.Migrating", {.own_thread = true});
  registry.add<MergingLedger>("Elixir.Chaos.Merging", {.own_thread = true});
  registry.add<chaos::Account>("Elixir.Chaos.Account");
  registry.add<chaos::BankAccount>("Elixir.Chaos.Bank");
  registry.add<chaos::Pulse>("Elixir.Chaos.Pulse");
}
