#include "worker/remote/worker_host.h"

#include "otp/node/ring_time.h"
#include "otp/term/answer.h"
#include "worker/child/native_child.h"
#include "worker/child/trial_load.h"
#include "worker/remote/worker_messages.h"

namespace supervisorring {
namespace {

NativeRuntime::Committed whatever_role(StoreAnswer then) {
  return [then = std::move(then)](ProcessContext& own, const StoreResult& result, AsCandidate) {
    then(own, result);
  };
}

}  // namespace

// Looks at the callbacks as a member does, and reports the figures when they have changed.
class WorkerHost::Reporter final : public Process {
 public:
  explicit Reporter(WorkerHost& host) : host_(host) {}

  void started(ProcessContext& context) override { look_later(context); }
  void handle_message(ProcessContext& context, const Term&) override {
    NativeRuntime& runtime = host_.runtime_;
    runtime.look_at_callbacks(context);
    const Instant no_calls_until =
        runtime.has_open_calls() ? Instant() : runtime.impl().turns_back_calls_until;
    const Term figures =
        WorkerFigures{runtime.impl().callbacks.stuck(), runtime.calls(), no_calls_until}.term();
    if (std::exchange(reported_, figures) != figures) host_.tell(figures);
    look_later(context);
  }

 private:
  static void look_later(ProcessContext& context) {
    context.send_after(std::chrono::milliseconds(500), context.self(), atom("look"));
  }

  WorkerHost& host_;
  Term reported_;
};

WorkerHost::WorkerHost(Node& node, NativeRuntime& runtime, const WorkerRegistry& registry,
                       Term port)
    : node_(node), runtime_(runtime), registry_(registry), port_(std::move(port)) {
  connect_runtime();
  node.at_start([this](ProcessContext& context) {
    context.spawn(std::make_unique<Reporter>(*this), {.of_the_node = true});
  });
}

void WorkerHost::connect_runtime() {
  runtime_.set_beams([this](const Term&) { return std::vector{node_.name()}; });
  runtime_.set_cast_dropped([this](const SupervisedChild& child, Instant) {
    tell(tuple(atom("cast_dropped"), child.supervisor, child.id));
  });

  runtime_.set_checkpoint(
      [this](ProcessContext& child, const Term&, const Term& state, StoreAnswer then) {
        ask_store(child, tuple(atom("checkpoint"), state), whatever_role(std::move(then)));
      });
  runtime_.set_commit([this](ProcessContext& child, const Term&, const ServerWrite& write,
                             NativeRuntime::Committed then) {
    ask_store(child, tuple(atom("commit"), write.record_term(), write.edits_term()),
              std::move(then));
  });
  runtime_.set_read_rows(
      [this](ProcessContext& child, const Term&, const Term& query, StoreAnswer then) {
        ask_store(child, tuple(atom("read_rows"), query), whatever_role(std::move(then)));
      });
  runtime_.set_claim_epoch([this](ProcessContext& child, const Term&, StoreAnswer then) {
    ask_store(child, atom("claim_epoch"), whatever_role(std::move(then)));
  });

  runtime_.impl().tell_stub = [this](const Term& proxy, const Term& event) {
    if (event.is_tagged("ended", 3)) open_.erase(proxy);
    tell_stub(proxy, event);
  };
}

void WorkerHost::tell(const Term& news) {
  node_.tell_port_program(tuple(atom("worker_news"), port_, news));
}

void WorkerHost::tell_stub(const Term& proxy, const Term& event) {
  tell(tuple(atom("child"), proxy, event));
}

void WorkerHost::handle_input(ProcessContext& context, const Term& input) {
  if (input.is_tagged("stored", 5)) return handle_stored(context, input);
  if (input.is_tagged("start", 2)) return start(context, input);

  if (input.is_tagged("hello", 2)) {
    runtime_.impl().control = input[1];
  } else if (input.is_tagged("test_clock", 2)) {
    runtime_.impl().home->test_clock_ms = input[1].to_int64();
  } else if (input.is_tagged("check_import", 4)) {
    const Result<Term> checked = check_import(registry_, input[2], input[3]);
    const Term answer = checked ? ok_answer(*checked) : error_answer(binary(checked.error()));
    tell(tuple(atom("checked"), input[1], answer));
  } else if (input.is_tagged("turn_back_calls", 2)) {
    runtime_.turn_back_calls(Instant(Duration(input[1].to_int64())));
  } else if (input.is_tagged("read_lease", 2)) {
    context.read_lease_end() = Instant(Duration(input[1].to_int64()));
  } else if (input.is_tagged("time", 3)) {
    // The doubt comes first, so that no reader prunes by a new time without it.
    context.ring_time()->set_doubt(RingTime::Micros(input[2].to_int64()));
    context.ring_time()->set(context.time(), RingTime::Micros(input[1].to_int64()));
  }
}

void WorkerHost::start(ProcessContext& context, const Term& input) {
  const Term& proxy = proxy_in_remote_start(input);
  const auto started = [this, proxy](ProcessContext&, const NativeStartResult& result) {
    tell_stub(proxy, tuple(atom("started"), start_result_term(result)));
  };

  // A library that has changed since the port program last heard of it may lack the class.
  Result<NativeStart> native = remote_start_in(input, registry_);
  if (!native)
    started(context, NativeStartFailed{tuple(atom("bad_start"), binary(native.error()))});
  else if (start_native(context, runtime_, *std::move(native), started).is_pid())
    return node_.order(tuple(atom("spawned"), proxy));

  tell_stub(proxy, tuple(atom("ended"), atom("normal"), atom("false")));
}

// ---- the store -------------------------------------------------------------------------------

void WorkerHost::ask_store(ProcessContext& of_child, const Term& request,
                           NativeRuntime::Committed then) {
  const std::int64_t number = ++requests_;
  open_[of_child.self()].emplace(RequestNumber{number}, std::move(then));
  tell_stub(of_child.self(), tuple(atom("store"), integer(number), request));
}

void WorkerHost::handle_stored(ProcessContext& context, const Term& input) {
  const Term &proxy = input[1], &number = input[2], &result = input[3], &as_candidate = input[4];
  const auto of_child = open_.find(proxy);
  if (of_child == open_.end()) return;

  auto request = of_child->second.extract(RequestNumber{number.to_int64()});
  if (of_child->second.empty()) open_.erase(of_child);
  context.run_in(proxy, [then = std::move(request.mapped()), result,
                         role = AsCandidate{as_candidate.is_atom("true")}](ProcessContext& own) {
    then(own, StoreResult::from_term(result), role);
  });
}

}  // namespace supervisorring
