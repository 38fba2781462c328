// The C++ twin of scripted_server.erl. `block` keeps its thread, and `await` suspends the handler.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <thread>

#include "supervisorring/durable.h"
#include "supervisorring/external_format.h"

using namespace supervisorring;

struct ScriptedCount {
  std::int64_t count = 0;
};
SR_STATE(ScriptedCount, 1, count);

class Scripted : public Actor<Scripted, ScriptedCount>, public Activated, public UpgradesRows {
 public:
  Task<> setup(Term id) {
    id_ = std::move(id);
    run_script("init");
    if (id_[1].is_tagged("continue", 2)) co_await delay(kPoll);
    run_script("continue");
  }
  void activate() override {
    if (id_[1].is_atom("counts_activations")) ++state.count;
    run_script("activate");
  }
  Term upgrade_row(std::int64_t version, std::string_view, const Term& old) override {
    return tuple(atom("upgraded"), integer(version), old);
  }
  CallReaction handle_call(const Term& request, const From& from) override;

  Term large(std::size_t bytes) {
    ++state.count;
    return binary(std::string(bytes, 'x'));
  }

  Task<std::int64_t> run(Term steps) {
    for (const Term& step : steps.elements()) {
      while (is_waiting("await", step)) co_await delay(kPoll);
      if (step.is_tagged("call", 3)) co_await call_other(step[1], step[2]);
      else carry_out(step);
    }
    co_return state.count;
  }

  Task<std::vector<Term>> rows(std::vector<Term> operations) {
    std::vector<Term> results;
    for (const Term& operation : operations) results.push_back(co_await use_rows(operation));
    co_return results;
  }

 private:
  static constexpr std::chrono::milliseconds kPoll{5};

  static bool is_waiting(const char* how, const Term& step) {
    return step.is_tagged(how, 2) && !std::filesystem::exists(step[1].bytes());
  }

  static Task<> call_other(Term id, Term steps) {
    try {
      co_await call_child(id[0].atom_name(), id, "run", steps).within(std::chrono::seconds(20));
    } catch (const RequestFailed& failure) { throw Exit{failure.reason()}; }
  }

  Task<Term> use_rows(Term operation) {
    if (operation.is_tagged("delete_range", 3)) {
      const std::string collection(operation[1].atom_name());
      co_return integer(co_await durable::delete_rows(collection, range_of(operation[2])));
    }
    if (!operation.is_tagged("get", 3) && !operation.is_tagged("range", 3)) {
      change_rows(operation);
      co_return atom("ok");
    }
    const std::string collection(operation[1].atom_name());
    if (operation.is_tagged("get", 3))
      co_return (co_await durable::get_row(collection, operation[2])).value_or(atom("none"));
    co_return as_term(co_await durable::rows(collection, range_of(operation[2])));
  }

  void change_rows(const Term& operation) {
    if (operation.is_tagged("put", 4))
      durable::put_row(operation[1].atom_name(), operation[2], operation[3]);
    if (operation.is_tagged("delete", 3))
      durable::delete_row(operation[1].atom_name(), operation[2]);
    if (operation.is_tagged("fill", 5))
      for (std::int64_t key = operation[2].to_int64(); key <= operation[3].to_int64(); ++key)
        durable::put_row(operation[1].atom_name(), key, operation[4]);
    if (operation.is_atom("crash")) carry_out(atom("raise"));
    if (operation.is_atom("delete_self")) carry_out(atom("delete"));
  }

  static durable::RowRange range_of(const Term& options) {
    durable::RowRange range;
    if (const Term* const key = options.find("after")) range = range.after(*key);
    if (const Term* const key = options.find("before")) range = range.before(*key);
    if (const Term* const count = options.find("first")) range = range.first(count->to_int64());
    if (const Term* const count = options.find("last")) range = range.last(count->to_int64());
    return range;
  }

  void run_script(const char* callback) {
    if (!id_[1].is_tagged(callback, 2)) return;
    std::ifstream file(std::string(id_[1][1].bytes()), std::ios::binary);
    const Term steps = decode_whole(std::string(std::istreambuf_iterator<char>(file), {})).value();
    for (const Term& step : steps.elements()) carry_out(step);
  }

  static void post_retried(const Term& step) {
    const std::chrono::milliseconds pause(step[2].to_int64());
    const durable::Retry retry{step[1].to_int64(), pause, pause};
    const Term& post = step[3];
    if (post[0].is_atom("tell"))
      durable::tell<&Scripted::run>(retry, post[1][0].atom_name(), post[1], post[2]);
    else
      durable::schedule<&Scripted::run>(retry, post[1], durable::after(std::chrono::seconds(0)),
                                        post[2]);
  }

  void show_meta(const Term& step) { process().send(step[1], tuple(step[2], durable::meta())); }

  void carry_out(const Term& step) {
    while (is_waiting("block", step)) std::this_thread::sleep_for(kPoll);
    if (step.is_tagged("sleep", 2))
      std::this_thread::sleep_for(std::chrono::milliseconds(step[1].to_int64()));
    if (step.is_tagged("add", 2)) state.count += step[1].to_int64();
    if (step.is_tagged("note", 2))
      std::ofstream(std::string(step[1].bytes()), std::ios::app) << '.';
    if (step.is_tagged("digit", 2)) state.count = 10 * state.count + step[1].to_int64();
    if (step.is_tagged("expect", 2) && step[1] != integer(state.count)) throw Exit{step};
    if (step.is_tagged("tell", 3))
      durable::tell<&Scripted::run>(step[1][0].atom_name(), step[1], step[2]);
    if (step.is_tagged("schedule", 4))
      durable::schedule<&Scripted::run>(
          step[1], durable::after(std::chrono::milliseconds(step[2].to_int64())), step[3]);
    if (step.is_tagged("every", 4))
      durable::schedule<&Scripted::run>(
          step[1], durable::every(std::chrono::milliseconds(step[2].to_int64())), step[3]);
    if (step.is_tagged("retried", 4)) post_retried(step);
    if (step.is_tagged("postpone_below", 2) && state.count < step[1].to_int64())
      durable::postpone(std::chrono::milliseconds(20));
    if (step.is_tagged("bounce", 2))
      carry_out(tuple(atom("tell"), step[1],
                      list({tuple(atom("add"), integer(1)), tuple(step[0], id_)})));
    if (step.is_atom("kill_node")) std::abort();
    if (step.is_tagged("row", 2)) change_rows(step[1]);
    if (step.is_tagged("cancel", 2)) durable::cancel(step[1]);
    if (step.is_tagged("after_save", 3))
      durable::after_save([this, step] { process().send(step[1], step[2]); });
    if (step.is_tagged("put_meta", 2)) durable::put_meta(step[1]);
    if (step.is_tagged("show_meta", 3)) show_meta(step);
    if (step.is_tagged("show_meta_after_save", 3))
      durable::after_save([this, step] { show_meta(step); });
    if (step.is_atom("passivate")) process().terminate_child(id_[0], id_, [](const Answer&) {});
    if (step.is_atom("checkpoint")) checkpoint();
    if (step.is_tagged("link", 2)) process().link(step[1]);
    if (step.is_atom("raise")) throw std::runtime_error("asked");
    if (step.is_atom("exit")) throw Exit{tuple(atom("shutdown"), atom("asked"))};
    if (step.is_atom("answer")) reply(deferred_, integer(state.count));
    if (step.is_atom("delete")) process().delete_child(id_[0], id_, [](const Answer&) {});
  }

  Term id_;
  From deferred_;
};
SR_HANDLERS(Scripted, run, large, rows);

GenServer::CallReaction Scripted::handle_call(const Term& request, const From& from) {
  if (request.is_tagged("stop", 2)) return Stop{request[1], integer(++state.count)};
  if (!request.is_atom("defer")) return Actor::handle_call(request, from);
  deferred_ = from;
  ++state.count;
  return noreply();
}

SUPERVISORRING_WORKERS(registry) { registry.add<Scripted>("scripted_worker"); }
