// A counter as a server on demand on a BEAM, as in supervisorring_server.erl.
#include <algorithm>

#include "beam_child.h"
#include "term/answer.h"
#include "worker/request_table.h"

namespace supervisorring::sim {
namespace {

class BeamServer : public BeamChild {
 public:
  using BeamChild::BeamChild;

 private:
  static constexpr Duration kFirstRequest = std::chrono::seconds(1);

  struct Reply {
    Term from, key, result;  // the key is [] for a plain call
  };

  static WallMs wall(ProcessContext& context) {
    return WallMs{context.time().wall / std::chrono::milliseconds(1)};
  }

  void init(ProcessContext& context) override {
    ask_store(context, "restore_bytes", {Term()}, [this](ProcessContext& own, const Term& result) {
      if (!result.is_tagged("ok", 2)) return stop(own, result[1]);
      if (result[1].is_tuple(2)) {
        const Term record = decode_whole(result[1][0].bytes()).value();
        state_.load(record[3]);
        requests_ = RequestTable(record[4], record[5]);
      }
      used_at_ = own.time().now + kFirstRequest;
      await_idleness(own);
      finish_init(own);
    });
  }

  // Handles all messages that wait, and then saves once.
  void handle(ProcessContext& context, const Term& first) override {
    for (std::optional<Term> next = first; next; next = stop_reason_ ? std::nullopt : receive()) {
      const Term& message = *next;
      if (message.is_tagged("$gen_call", 3)) serve(context, message[1], message[2]);
      else if (message.is_tagged("$forget", 2)) requests_.forget(message[1]);
      else if (message.is_atom("idle")) await_idleness(context);
      else if (message == tuple(atom("$gen_cast"), atom("$passivate")))
        stop_reason_ = tuple(atom("shutdown"), atom("passivated"));
    }
    if (std::exchange(must_save_, false)) save(context);
    else finish_batch(context);
  }

  // `request` is {'$request', Key, Expires, Keep, Save, Request}, or a plain one.
  void serve(ProcessContext& context, const Term& from, const Term& request) {
    used_at_ = context.time().now;
    if (!request.is_tagged("$request", 6)) {
      must_save_ = must_save_ || CounterState::is_increment(request);
      return replies_.push_back({from, Term(), state_.handle(request)});
    }
    const Term& key = request[1];
    if (const auto earlier = requests_.check(key, WallMs{request[2].to_int64()}, wall(context)))
      return replies_.push_back({from, key, *earlier});
    const Term result = ok_answer(state_.handle(request[5]));
    replies_.push_back({from, key, result});
    if (!request[4].is_atom("true") && !CounterState::is_increment(request[5])) return;
    requests_.begin(key, WallMs{request[3].to_int64()});
    requests_.answer(key, result);
    must_save_ = true;
  }

  void save(ProcessContext& context) {
    requests_.prune(wall(context));
    const Term record = server_record(state_.save(), requests_);
    ask_store(context, "save_bytes", {Term(), binary(external_form(record))},
              [this](ProcessContext& own, const Term& result) {
                if (!result.is_atom("ok")) {
                  // Callers repeat their requests, unless the store has refused this very state.
                  const Term reason = tuple(atom("not_saved"), result[1]);
                  std::erase_if(replies_, [&](const Reply& each) {
                    return each.key.is_nil() || !result[1].is_binary();
                  });
                  for (Reply& reply : replies_) reply.result = tuple(atom("failed"), reason);
                  stop_reason_ = tuple(atom("shutdown"), reason);
                }
                finish_batch(own);
              });
  }

  void finish_batch(ProcessContext& context) {
    for (const Reply& reply : std::exchange(replies_, {})) {
      const Term holder = requests_.has(reply.key) ? context.self() : atom("none");
      if (reply.key.is_nil()) context.reply(reply.from, reply.result);
      else context.reply(reply.from, tuple(atom("$served"), holder, reply.result));
    }
    if (stop_reason_) stop(context, *stop_reason_);
  }

  void await_idleness(ProcessContext& context) {
    const Duration period =
        std::chrono::milliseconds(shim_->config.flags.find("passivate_after")->to_int64());
    const Duration left = used_at_ + period - context.time().now;
    const bool is_idle = left <= Duration::zero();
    if (is_idle)
      context.send(shim_->config.supervisor, tuple(atom("passivate"), id_, context.self()));
    context.send_after(is_idle ? period : std::min(left, period), context.self(), atom("idle"));
  }

  RequestTable requests_;
  std::vector<Reply> replies_;
  std::optional<Term> stop_reason_;
  Instant used_at_;
  bool must_save_ = false;
};

}  // namespace

std::unique_ptr<Process> new_beam_server(ShimPtr shim, const Term& id) {
  return std::make_unique<BeamServer>(std::move(shim), id);
}

}  // namespace supervisorring::sim
