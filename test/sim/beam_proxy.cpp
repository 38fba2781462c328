// The process that stands for a C++ child on a BEAM, as in supervisorring_proxy.erl.
#include "beam_shim.h"
#include "otp/term/answer.h"

namespace supervisorring::sim {
namespace {

class BeamProxy : public Process {
 public:
  explicit BeamProxy(ShimPtr shim) : shim_(std::move(shim)) {}

  void started(ProcessContext& context) override {
    const auto row = shim_->rows.find(context.self());
    if (row == shim_->rows.end()) return;
    row->second.state = ChildRow::State::running;
    report(context, tuple(atom("proxy_started"), shim_->config.supervisor, row->second.token,
                          ok_answer(context.self())));
  }

  // The guard of a handoff suspends only BEAM processes. Its request waits its turn here.
  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("$gen_call", 3) && message[2].is_tagged("sys", 2))
      context.reply(message[1], message[2][1].is_atom("take_mailbox") ? Term() : atom("false"));
    else if (message.is_tagged("end_proxy", 2)) context.exit(message[1]);
    else report(context, tuple(atom("message"), context.self(), message));
  }
  bool handles_system_messages() const override { return true; }

  void ended(ProcessContext& context, const Term& reason) override {
    shim_->rows.erase(context.self());
    if (reason.is_atom("killed"))
      report(context, tuple(atom("proxy_exit"), context.self(), context.self(), reason));
  }

 private:
  // A successor of the program knows nothing of this child.
  void report(ProcessContext& context, const Term& input) const {
    context.send(atom(kBeamPortName), tuple(atom("of_proxy"), integer(generation_), input));
  }

  const ShimPtr shim_;
  const std::int64_t generation_ = shim_->generation;
};

}  // namespace

std::unique_ptr<Process> new_beam_proxy(ShimPtr shim) {
  return std::make_unique<BeamProxy>(std::move(shim));
}

}  // namespace supervisorring::sim
