// A counter as a gen_server on a BEAM, together with its keeper.
#include <algorithm>
#include <deque>

#include "beam_shim.h"
#include "term/answer.h"

namespace supervisorring::sim {
namespace {

class BeamCounter : public Process {
 public:
  BeamCounter(ShimPtr shim, Term id)
      : shim_(std::move(shim)), home_(*shim_->config.counters), id_(std::move(id)) {}

  void started(ProcessContext& context) override {
    home_.copies->emplace(id_.atom_name());
    counted_ = true;
    if (home_.starts_fail) return context.exit(atom(kStartRefused));
    if (!home_.saves) return finish_init(context);
    ask_store(context, "restore", {Term()}, [this](ProcessContext& own, const Term& result) {
      if (!result.is_tagged("ok", 2)) return own.exit(result[1]);
      if (result[1].is_tuple(1)) state_.load(result[1][0]);
      finish_init(own);
    });
  }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("$gen_call", 3)) return;
    mailbox_.push_back(message);
    go_on(context);
  }

  void ended(ProcessContext& context, const Term& reason) override {
    if (counted_) home_.copies->erase(home_.copies->find(std::string(id_.atom_name())));
    const auto found = shim_->rows.find(context.self());
    if (found == shim_->rows.end()) return;
    ChildRow& row = found->second;
    const Term& sup = shim_->config.supervisor;
    const bool ran = row.state == ChildRow::State::running;
    row.state = ran ? ChildRow::State::exited : ChildRow::State::failed;
    row.reason = reason;
    Shim::report(context, ran ? tuple(atom("child_exited"), sup, context.self(), reason)
                              : tuple(atom("child_started"), sup, row.token, error_answer(reason)));
  }

 private:
  static bool is_system(const Term& call) { return call[2].is_tagged("sys", 2); }

  void finish_init(ProcessContext& context) {
    const auto row = shim_->rows.find(context.self());
    if (row == shim_->rows.end()) return;
    row->second.state = ChildRow::State::running;
    Shim::report(context, tuple(atom("child_started"), shim_->config.supervisor, row->second.token,
                                ok_answer(context.self())));
    busy_ = false;
  }

  void go_on(ProcessContext& context) {
    while (!busy_) {
      const auto next = suspended_ ? std::ranges::find_if(mailbox_, is_system) : mailbox_.begin();
      if (next == mailbox_.end()) return;
      const Term call = std::move(*next);
      mailbox_.erase(next);
      if (is_system(call)) context.reply(call[1], handle_system(call[2][1]));
      else handle_call(context, call[1], call[2]);
    }
  }

  // `suspend` returns whether another caller has got in since `watch`.
  Term handle_system(const Term& request) {
    if (request.is_atom("take_mailbox")) {
      const auto requests = std::ranges::stable_partition(mailbox_, is_system);
      const Term taken = Term::list(std::vector<Term>(requests.begin(), requests.end()));
      mailbox_.erase(requests.begin(), requests.end());
      return taken;
    }
    if (request.is_atom("watch")) disturbed_ = false;
    else suspended_ = request.is_atom("suspend");
    return Term::boolean(disturbed_);
  }

  void handle_call(ProcessContext& context, const Term& from, const Term& request) {
    disturbed_ = disturbed_ || !CounterState::is_transfer(request);
    if (request.is_atom("crash")) return busy_ = true, context.exit(atom("crash"));
    if (request.is_atom("epoch")) return tell_epoch(context, from);
    const Term reply = state_.handle(request);
    if (!home_.saves || !CounterState::is_increment(request)) return context.reply(from, reply);
    ask_store(context, "save", {Term(), state_.save()},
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

  // The process handles nothing else until the store has answered.
  void ask_store(ProcessContext& context, const char* function, std::vector<Term> arguments,
                 Shim::Answered then) {
    busy_ = true;
    const auto row = shim_->rows.find(context.self());
    if (row == shim_->rows.end()) return;
    arguments.insert(arguments.begin(), {shim_->config.supervisor, id_, row->second.role});
    Shim::request(context, function, Term::list(std::move(arguments)),
                  [this, then = std::move(then)](ProcessContext& own, const Term& answer) {
                    busy_ = false;
                    then(own, answer.is_tagged("ok", 2) ? answer[1] : answer);
                    if (shim_->rows.contains(own.self()) &&
                        shim_->rows.at(own.self()).state == ChildRow::State::running)
                      go_on(own);
                  });
  }

  const ShimPtr shim_;
  const CounterHome& home_;
  const Term id_;
  CounterState state_{shim_->config.counters, id_};
  Term epoch_;
  std::deque<Term> mailbox_;
  bool counted_ = false, busy_ = true, suspended_ = false, disturbed_ = false;
};

}  // namespace

std::unique_ptr<Process> new_beam_counter(ShimPtr shim, const Term& id) {
  return std::make_unique<BeamCounter>(std::move(shim), id);
}

}  // namespace supervisorring::sim
