#include "cluster/member/store_result.h"

#include <array>

#include "otp/node/process.h"
#include "otp/term/answer.h"

namespace supervisorring {

namespace {

// These atoms are part of the API, and of the protocol between members.
constexpr std::array kStoreErrorNames{
    std::pair{StoreError::superseded, "superseded"},
    std::pair{StoreError::no_quorum, "no_quorum"},
    std::pair{StoreError::store_unavailable, "store_unavailable"},
    std::pair{StoreError::not_replicated, "not_replicated"},
    std::pair{StoreError::deleted, "deleted"},
    std::pair{StoreError::running, "running"},
    std::pair{StoreError::member_restarted, "member_restarted"},
    std::pair{StoreError::no_supervisor, "no_supervisor"},
    std::pair{StoreError::needs_whole, "needs_whole"},
};

std::optional<StoreError> store_error_named(std::string_view text) {
  for (const auto& [error, name] : kStoreErrorNames)
    if (text == name) return error;
  return std::nullopt;
}

}  // namespace

StoreResult StoreResult::from_term(const Term& answer) {
  if (!answer.is_tagged("error", 2)) return StoreResult(answer);
  const Term& why = answer[1];
  if (why.is_tagged("held_by", 2)) return {StoreError::held_by, why[1]};
  if (const auto error = why.is_atom() ? store_error_named(why.atom_name()) : std::nullopt)
    return *error;
  return {StoreError::permanent, why};
}

Term StoreResult::reason() const {
  if (!error_) return {};
  for (const auto& [error, name] : kStoreErrorNames)
    if (is(error)) return atom(name);
  return is(StoreError::held_by) ? tuple(atom("held_by"), term_) : term_;
}

Term StoreResult::to_term() const { return error_ ? error_answer(reason()) : term_; }

StoreAnswer answer_as_term(TermAnswer then) {
  return [then = std::move(then)](ProcessContext& context, const StoreResult& result) {
    then(context, result.to_term());
  };
}

StoreAnswer answer_in_caller(ProcessContext& context, StoreAnswer then) {
  return [self = context.self(), then = std::move(then)](ProcessContext& in,
                                                         const StoreResult& result) {
    in.run_in(self, [then, result](ProcessContext& own) { then(own, result); });
  };
}

bool is_refused_claim(const Term& reason) {
  if (!reason.is_atom()) return reason.is_tagged("held_by", 2);
  const auto error = store_error_named(reason.atom_name());
  return error == StoreError::superseded || error == StoreError::no_quorum ||
         error == StoreError::store_unavailable || error == StoreError::not_replicated;
}

}  // namespace supervisorring
