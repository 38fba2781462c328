#include "beam_child.h"

#include <algorithm>

#include "otp/term/answer.h"

namespace supervisorring::sim {

void BeamChild::started(ProcessContext& context) {
  home_.copies->emplace(id_.atom_name());
  counted_ = true;
  if (home_.starts_fail) return context.exit(atom(kStartRefused));
  init(context);
}

void BeamChild::handle_message(ProcessContext& context, const Term& message) {
  mailbox_.push_back(message);
  go_on(context);
}

void BeamChild::ended(ProcessContext& context, const Term& reason) {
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

void BeamChild::finish_init(ProcessContext& context) {
  const auto row = shim_->rows.find(context.self());
  if (row == shim_->rows.end()) return;
  row->second.state = ChildRow::State::running;
  Shim::report(context, tuple(atom("child_started"), shim_->config.supervisor, row->second.token,
                              ok_answer(context.self())));
  busy_ = false;
}

void BeamChild::go_on(ProcessContext& context) {
  while (!busy_) {
    const auto next = suspended_ ? std::ranges::find_if(mailbox_, is_system) : mailbox_.begin();
    if (next == mailbox_.end()) return;
    const Term message = std::move(*next);
    mailbox_.erase(next);
    if (is_system(message)) context.reply(message[1], handle_system(message[2][1]));
    else handle(context, message);
  }
}

std::optional<Term> BeamChild::receive() {
  const auto next = std::ranges::find_if_not(mailbox_, is_system);
  if (next == mailbox_.end()) return std::nullopt;
  Term message = std::move(*next);
  mailbox_.erase(next);
  return message;
}

// `suspend` returns whether another caller has got in since `watch`.
Term BeamChild::handle_system(const Term& request) {
  if (request.is_atom("take_mailbox")) {
    std::erase_if(mailbox_, std::not_fn(is_call));
    const auto requests = std::ranges::stable_partition(mailbox_, is_system);
    const Term taken = Term::list(std::vector<Term>(requests.begin(), requests.end()));
    mailbox_.erase(requests.begin(), requests.end());
    return taken;
  }
  if (request.is_atom("watch")) disturbed_ = false;
  else suspended_ = request.is_atom("suspend");
  return Term::boolean(disturbed_);
}

void BeamChild::ask_store(ProcessContext& context, const char* function,
                          std::vector<Term> arguments, Shim::Answered then) {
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

}  // namespace supervisorring::sim
