#include "placement/legacy/legacy_closures.h"

#include <algorithm>

#include "cluster/member/requests.h"
#include "otp/term/answer.h"
#include "otp/term/big_endian.h"
#include "otp/term/tags.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

// The terms of a NEW_FUN_EXT follow its tag, size, arity, Uniq, Index and NumFree.
constexpr std::size_t kFunTermsAt = 1 + 4 + 1 + 16 + 4 + 4;
constexpr std::size_t kArityAt = 5, kUniqAt = 6, kIndexAt = 22, kNumFreeAt = 26;
constexpr std::size_t kFreeVariables = 2;    // [Sup, Id] or [Sup, Spec]
constexpr std::size_t kTermsBeforeFree = 4;  // module, OldIndex, OldUniq, pid

void executed(ProcessContext& context, const Term& from, const Term& result) {
  context.send(from[0], tuple(from[1], atom("executed"), result));
}

// `fun_info`: such as {name, '-start_child/2-fun-0-'}. []: another function than the four.
Term operation_of(const Term& fun_info) {
  if (!fun_info.is_tagged("name", 2)) return Term();
  for (const char* operation : {"start_child", "terminate_child", "delete_child", "restart_child"})
    if (fun_info[1].is_atom("-" + std::string(operation) + "/2-fun-0-")) return atom(operation);
  return Term();
}

}  // namespace

std::string LegacyClosure::key() const {
  return std::string(module.atom_name()) + '\0' + uniq + '\0' + std::to_string(index);
}

std::optional<LegacyClosure> read_legacy_closure(const Term& fun) {
  if (fun.type() != TermType::fun) return std::nullopt;
  const BytesView bytes = fun.bytes();
  if (bytes.size() < kFunTermsAt || static_cast<unsigned char>(bytes[0]) != detail::NEW_FUN_EXT)
    return std::nullopt;
  if (bytes[kArityAt] != 0 || detail::get32(bytes, kNumFreeAt) != kFreeVariables)
    return std::nullopt;
  // The rest are terms, one after the other: read them as the elements of one tuple.
  Bytes elements;
  elements += static_cast<char>(detail::SMALL_TUPLE_EXT);
  elements += static_cast<char>(kTermsBeforeFree + kFreeVariables);
  elements += bytes.substr(kFunTermsAt);
  const auto decoded = decode_body(elements);
  if (!decoded || !decoded->term[0].is_atom()) return std::nullopt;
  const auto free = decoded->term.elements().subspan(kTermsBeforeFree);
  return LegacyClosure{decoded->term[0],
                       std::string(bytes.substr(kUniqAt, 16)),
                       detail::get32(bytes, kIndexAt),
                       {free.begin(), free.end()}};
}

const Term* LegacyClosures::known(const std::string& key) const {
  const auto it = std::ranges::find(known_, key, &std::pair<std::string, Term>::first);
  return it == known_.end() ? nullptr : &it->second;
}

void LegacyClosures::run(ProcessContext& context, const Term& request) {
  const Term& from = request[2];
  const auto refuse = [&] {
    executed(context, from, error_answer(tuple(atom("no_beam"), context.node_name())));
  };
  const auto closure = read_legacy_closure(request[3]);
  // The BEAM's module `supervisorring` is this project's: the sender's closures cannot run there.
  if (!closure || !closure->module.is_atom("supervisorring")) {
    if (!on_beam_) return refuse();
    return ask_beam(context, "run", {request[3], from[1], tuple(sup_, request[1])}, request);
  }
  // The compiler chooses the order of free variables.
  const auto sup = std::ranges::find(closure->free, sup_);
  if (sup == closure->free.end()) return refuse();
  const std::string key = closure->key();
  const Term* const operation = known(key);
  if (operation == nullptr) return ask_sender(context, key, request);
  if (operation->is_nil()) return refuse();
  carry_out(context, *operation, closure->free[sup == closure->free.begin() ? 1 : 0], from);
}

void LegacyClosures::await_run(ProcessContext& context, const Term& request) {
  ask_beam(context, "await_run", {request[2][1]}, request);
}

void LegacyClosures::ask_beam(ProcessContext& context, const char* function,
                              std::vector<Term> arguments, const Term& request) {
  context.erpc(context.node_name(), atom("$beam"), atom(function), std::move(arguments),
               Duration::max(), [this, request](ProcessContext& own, const CallResult& answer) {
                 if (!answer.ok && answer.value.is_atom("moved")) return again_(own, request);
                 executed(own, request[2], answer.ok ? answer.value : error_answer(answer.value));
               });
}

void LegacyClosures::ask_sender(ProcessContext& context, const std::string& key,
                                const Term& request) {
  if (waiting_.size() >= kMaxWaitingClosures)
    return executed(context, request[2],
                    error_answer(tuple(atom("too_many_waiting_calls"), context.node_name())));
  const bool asked = std::ranges::find(waiting_, key, &Waiting::key) != waiting_.end();
  waiting_.push_back({key, request});
  if (asked) return;
  const Term node = request[2][0].node();
  context.erpc(node, atom("erlang"), atom("fun_info"), {request[3], atom("name")}, kFunInfoTimeout,
               [this, key, node](ProcessContext& ctx, CallResult answer) {
                 sender_answered(ctx, key, node, answer);
               });
}

void LegacyClosures::sender_answered(ProcessContext& context, const std::string& key,
                                     const Term& node, const CallResult& answer) {
  if (answer.ok) {
    known_.emplace_back(key, operation_of(answer.value));
    if (known_.size() > kMaxKnownClosures) known_.pop_front();
  } else {
    context.log(LogLevel::warning,
                "functions of " + to_text(node) + " for children of " + to_text(sup_) +
                    " are refused: it did not say what they are: " + to_text(answer.value, 200));
  }
  std::vector<Term> ready;
  std::erase_if(waiting_, [&](Waiting& each) {
    if (each.key != key) return false;
    ready.push_back(std::move(each.request));
    return true;
  });
  // Requests of a sender that did not answer are refused. Other senders are asked in their turn.
  for (const Term& request : ready) {
    if (!answer.ok && request[2][0].node() == node)
      executed(context, request[2], error_answer(tuple(atom("no_beam"), context.node_name())));
    else again_(context, request);
  }
}

void LegacyClosures::carry_out(ProcessContext& context, const Term& operation, const Term& argument,
                               const Term& from) {
  context.call(sup_, tuple(operation, argument), CallOptions{kChangeTimeout},
               [this, operation, from](ProcessContext& ctx, CallResult answer) {
                 if (operation.is_atom("start_child") || operation.is_atom("delete_child"))
                   read_handlers_soon(ctx);
                 executed(ctx, from, answer_to_change(answer));
               });
}

void LegacyClosures::read_handlers_soon(ProcessContext& context) {
  const Instant now = context.time().now;
  if (handlers_read_at_ - now >= kHandlerToldWithin / 2) return;
  handlers_read_at_ = now + kHandlerToldWithin;
  context.send_after(kHandlerToldWithin, context.self(),
                     tuple(atom("$gen_cast"), atom("sync_children")));
}

}  // namespace supervisorring
