// A counter as a gen_server on a BEAM.
#include "beam_child.h"

namespace supervisorring::sim {
namespace {

class BeamCounter : public BeamChild {
 public:
  using BeamChild::BeamChild;

 private:
  void init(ProcessContext& context) override {
    if (!home_.saves) return finish_init(context);
    ask_store(context, "restore_bytes", {Term()}, [this](ProcessContext& own, const Term& result) {
      if (!result.is_tagged("ok", 2)) return own.exit(result[1]);
      if (result[1].is_tuple(2)) state_.load(decode_whole(result[1][0].bytes()).value());
      finish_init(own);
    });
  }

  void handle(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("$gen_call", 3)) handle_call(context, message[1], message[2]);
  }

  void handle_call(ProcessContext& context, const Term& from, const Term& request) {
    disturbed_ = disturbed_ || !CounterState::is_transfer(request);
    if (request.is_atom("crash")) return stop(context, atom("crash"));
    if (request.is_atom("epoch")) return tell_epoch(context, from);
    const Term reply = state_.handle(request);
    if (!home_.saves || !CounterState::is_increment(request)) return context.reply(from, reply);
    ask_store(context, "save_bytes", {Term(), binary(external_form(state_.save()))},
              [this, from, reply, generation = shim_->generation](ProcessContext& own,
                                                                  const Term& result) {
                if (result.is_atom("ok")) return own.reply(from, reply);
                if (result[1].is_atom("not_replicated") || generation != shim_->generation)
                  return own.reply(from, atom("unknown"));
                state_.undo_increment();
                own.reply(from, atom("not_written"));
              });
  }

  void tell_epoch(ProcessContext& context, const Term& from) {
    if (epoch_.is_int64()) return context.reply(from, epoch_);
    ask_store(context, "claim_epoch", {}, [this, from](ProcessContext& own, const Term& result) {
      if (!result.is_tagged("ok", 2)) return own.exit(result[1]);
      own.reply(from, epoch_ = result[1]);
    });
  }

  Term epoch_;
};

}  // namespace

std::unique_ptr<Process> new_beam_counter(ShimPtr shim, const Term& id) {
  return std::make_unique<BeamCounter>(std::move(shim), id);
}

}  // namespace supervisorring::sim
