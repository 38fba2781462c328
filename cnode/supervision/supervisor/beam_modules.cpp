#include "supervision/supervisor/beam_modules.h"

#include <algorithm>
#include <utility>

#include "cluster/member/requests.h"

namespace supervisorring {

// An activation waits for it, and its caller has 5 s by default.
constexpr Duration kModuleAnswer = std::chrono::seconds(1);

bool can_be_fallback(const Peers& peers, const Term& node, const Term& supervisor) {
  const PeerInfo* const peer = peers.find(node);
  return peer != nullptr && peer->is_beam() && !peer->leaving && peer->hello->runs(supervisor);
}

bool all_know_fallbacks(const Peers& peers) {
  return std::ranges::none_of(peers.ring.up(), [&](const Term& node) {
    const PeerInfo* const peer = peers.find(node);
    return peer != nullptr && peer->legacy;
  });
}

std::vector<Term> BeamModules::beams() const {
  if (!sup_.manager || sup_.manager->members().nobody()) return {};

  std::vector<Term> nodes;
  for (const Term& node : sup_.manager->holders().others())
    if (sup_.manager->members().ring()->has(node) && can_be_fallback(peers_, node, sup_.name))
      nodes.push_back(node);
  return nodes.empty() || all_know_fallbacks(peers_) ? nodes : std::vector<Term>();
}

std::vector<Term> BeamModules::beams(const Term& module, HasModule wanted) const {
  const auto asked = modules_.find(module);
  if (asked == modules_.end()) return wanted == HasModule::unknown ? beams() : std::vector<Term>();

  std::vector<Term> nodes = beams();
  std::erase_if(nodes, [&](const Term& node) {
    const auto question = asked->second.find(node);
    return wanted != (question == asked->second.end() ? HasModule{} : question->second.answer);
  });
  return nodes;
}

void BeamModules::ask_about(ProcessContext& context, const ChildSpec& spec) {
  if (!may_decline() || spec.is_on_demand()) return;
  const Term module = start_target(spec).module;
  if (modules_.try_emplace(module).second) ask_all(context, module);
}

void BeamModules::ask_again(ProcessContext& context) {
  for (auto& [module, questions] : modules_) {
    std::erase_if(questions, [this](const auto& each) {
      return !peers_.ring.is_up(each.first) && each.second.waiting.empty();
    });
    ask_all(context, module);
  }
}

void BeamModules::ask_all(ProcessContext& context, const Term& module) {
  for (const Term& node : beams()) ask(context, module, node, [](auto&, const auto&) {});
}

void BeamModules::ask(ProcessContext& context, const Term& module, const Term& node,
                      CallContinuation then) {
  auto& waiting = modules_[module][node].waiting;
  waiting.push_back(std::move(then));
  if (waiting.size() > 1) return;

  const auto answered = [=, this](ProcessContext& own, const CallResult& result) {
    Question& question = modules_[module][node];
    const bool has_module = result.value.is_tagged("module", 2) || result.value.is_atom("true");
    if (result.ok) question.answer = has_module ? HasModule::yes : HasModule::no;
    for (const auto& each : std::exchange(question.waiting, {})) each(own, result);
  };
  // BEAMs mostly have the same classes, and a class wins over a module.
  context.erpc(node, atom(may_decline() ? "code" : "supervisorring_module_check"),
               atom(may_decline() ? "ensure_loaded" : "runs_module"), {module},
               sup_.flags.on_demand ? kModuleAnswer : kChangeTimeout, answered);
}

void BeamModules::find_server_module(ProcessContext& context, const Found& then) {
  if (!sup_.flags.on_demand) return then(context, false);
  const Term& module = sup_.flags.on_demand->module;
  if (!beams(module, HasModule::yes).empty()) return then(context, true);
  const std::vector<Term> unasked = beams(module, HasModule::unknown);
  if (unasked.empty()) return then(context, false);

  ask(context, module, unasked.front(), [=, this](ProcessContext& own, const CallResult& answer) {
    if (answer.ok) find_server_module(own, then);
    else then(own, true);
  });
}

}  // namespace supervisorring
