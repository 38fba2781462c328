// The C++ side of differential_SUITE. Oracle is the twin of oracle_server.erl.
#include "supervisorring/crdt.h"
#include "supervisorring/external_format.h"
#include "supervisorring/gen_serverring.h"
#include "supervisorring/worker.h"

using namespace supervisorring;

namespace {

Term described(const Term& payload) {
  return tuple(payload, crdt::value(payload), Term::boolean(crdt::check(payload).ok()));
}

Term updated(const Term& payload, const Term& context, const Term& actor, const Term& operation) {
  crdt::Writer writer{actor};
  if (!context.is_atom("nil")) writer.context = context;
  const Result<Term> result = crdt::update(payload, operation, writer);
  return result ? described(*result) : atom("refused");
}

Term evaluate(const Term& request) {
  const std::string_view what = request[0].atom_name();
  const Term& first = request[1];
  if (what == "echo") return first;
  if (what == "decode") return decode_whole(first.bytes()).value();
  if (what == "encode")
    return binary(external_form(first, static_cast<AtomEncoding>(request[2].to_int64())));
  if (what == "print") return binary(to_text(first));
  if (what == "parse") return parse_term(first.bytes()).value();
  if (what == "compare")
    return tuple(integer(compare(first, request[2])), integer(compare_exact(first, request[2])),
                 Term::boolean(first == request[2] && first.hash() == request[2].hash()));
  if (what == "merge") return described(crdt::merge(first, request[2]));
  return updated(first, request[2], request[3], request[4]);
}

class Oracle : public GenServer {
  std::optional<Term> save_state() override { return state_; }
  void load_state(const Term& state) override { state_ = state; }

  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("get")) return reply(state_);
    if (request.is_tagged("swap", 2)) return reply(std::exchange(state_, request[1]));
    if (request.is_tagged("stop", 3)) return stop(request[2], std::exchange(state_, request[1]));
    if (request.is_tagged("exit", 2)) throw Exit{tuple(atom("shutdown"), state_ = request[1])};
    if (request.is_tagged("nest", 2)) {
      for (auto left = request[1].to_int64(); left > 0; --left) state_ = tuple(state_);
      return reply(atom("ok"));
    }
    if (!request.is_tagged("relay", 3)) return reply(evaluate(request));
    process().call(request[1], evaluate(request[2]), std::chrono::minutes(1),
                   [this, from](const Answer& answer) { reply(from, answer.value); });
    return noreply();
  }
  Reaction handle_cast(const Term& pushed) override {
    state_ = Term::list({pushed}, state_);
    return noreply();
  }

  Term state_;
};

class Shared : public GenServerring {
  Term new_payload() override { return crdt::map(); }
  CallReaction handle_call(const Term& request, const From&) override {
    if (request.is_atom("get")) return reply(value());
    update(request);
    return reply(atom("ok"));
  }
};

}  // namespace

SUPERVISORRING_WORKERS(registry) {
  registry.add<Oracle>("oracle_worker");
  registry.add_ring<Shared>("shared");
}
