#include "placement/owners/draining.h"

#include <algorithm>

#include "cluster/member/node_names.h"
#include "cluster/member/requests.h"
#include "otp/term/answer.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

const Term kDrainedKey = atom("drained");
const Term kCordonedKey = atom("cordoned");
const Term kAskedDrainKey = atom("asked_drain");

bool is_drain_value(const Term& value) {
  return value.is_atom("true") || value.is_atom("false") || value.is_atom("cordoned");
}

}  // namespace

// ---- asking ---------------------------------------------------------------------------------

bool Draining::in_effect(const Term& node) const {
  return std::ranges::binary_search(in_effect_, node, precedes);
}

bool Draining::any_cordoned() const {
  return std::ranges::any_of(in_effect_, [this](const Term& node) { return is_cordoned(node); });
}

std::optional<Term::Pair> Draining::entry() const {
  auto words = drains_.words();
  if (words.empty()) return std::nullopt;
  return Term::Pair{atom("drained"), to_term(words)};
}

// ---- telling --------------------------------------------------------------------------------

void Draining::started(ProcessContext& context) {
  const Term* const kept = settings_.host->kept(kDrainedKey);
  if (kept == nullptr || !kept->is_tuple(3)) return;
  const auto number = (*kept)[0].as_int64();
  if (!number || *number < 0 || !is_drain_value((*kept)[1])) return;
  drains_.resume(static_cast<std::uint64_t>(*number), (*kept)[1]);
  if (const Term* const asked = settings_.host->kept(kAskedDrainKey)) asked_ = *asked;
  if (self_drained()) move_rate_.limit((*kept)[2].as_int64(), context.time().now);
}

Result<bool> Draining::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  const Term* const said = entries.find("drained");
  const auto words =
      said ? read_words(*said, is_drain_value, "drained as a list of {Node, Number, Boolean}")
           : std::vector<MemberWord>{};
  if (drains_.heard(node, words ? *words : std::vector<MemberWord>{})) changed(context);
  return words ? Result<bool>(true) : Error{words.error()};
}

bool Draining::refresh(ProcessContext& context, const std::vector<MemberFacts>& up) {
  std::vector<Term> against;
  for (const MemberFacts& each : up)
    if (!each.is_ours) against.push_back(each.node);
  if (!against.empty() && drains_.set_own(atom("false"))) {
    note_ = "not drained any more: " + names(against) + " places children by all members";
    move_rate_.limit(std::nullopt, context.time().now);
    context.log(LogLevel::warning, note_);
    changed(context);
  }
  if (views_.has_older_members()) end_cordon(context, "legacy nodes are up");
  std::vector<Term> now = eligible(up).drained;
  now.swap(in_effect_);
  // Callers on the BEAM cannot tell by the ring where a cordoned member's children run.
  if (any_cordoned() != (settings_.host->kept(kCordonedKey) != nullptr))
    any_cordoned() ? settings_.host->keep(kCordonedKey, atom("true"))
                   : settings_.host->unkeep(kCordonedKey);
  if (now == in_effect_) return false;
  for (const Term& node : in_effect_)
    if (!std::ranges::binary_search(now, node, precedes))
      context.log(LogLevel::notice,
                  to_text(node, 100) + (is_cordoned(node) ? " is cordoned: it gets no new children"
                                                          : " is drained: it owns no children"));
  for (const Term& node : now)
    if (!in_effect(node) && ring_.is_up(node))
      context.log(
          LogLevel::notice,
          to_text(node, 100) + " owns children again" +
              (against.empty() ? "" : ": " + names(against) + " places them by all members"));
  return true;
}

// Keeps this member's drain for a successor of this program, and has the peer process tell the
// others. That process then calls refresh().
void Draining::changed(ProcessContext& context) {
  const MemberWord& own = drains_.own();
  const auto rate = move_rate_.a_second();
  settings_.host->keep(kDrainedKey, tuple(Term::unsigned_integer(own.number), own.value,
                                          rate ? integer(*rate) : atom("none")));
  context.send(kPeerName, atom("$announce"));
  supervisors_.notify_managers(context, MemberEvent::drain_changed);
}

Term Draining::refusal(ProcessContext& context) const {
  std::vector<Term> legacy, silent;
  std::size_t others = 0;
  for (const Term& node : ring_.up()) {
    if (node == context.node_name()) continue;
    const PeerInfo* const peer = peers_.find(node);
    if (peer && peer->legacy) legacy.push_back(node);
    else if (!peer || !peer->hello) silent.push_back(node);
    others += said(node) ? 0 : 1;
  }
  if (!ring_.settled() || ring_.leaving() || !ring_.is_up(context.node_name()))
    return atom("not_up");
  if (!legacy.empty()) return tuple(atom("legacy_members"), Term::list(std::move(legacy)));
  if (!silent.empty()) return tuple(atom("not_heard_yet"), Term::list(std::move(silent)));
  if (others == 0) return atom("no_other_member");
  std::vector<Term> only_here;
  for (const auto& [name, sup] : supervisors_)
    if (resolver_->only_here(*sup, OwnerResolver::Without::drained)) only_here.push_back(sup->name);
  return only_here.empty() ? Term::nil()
                           : tuple(atom("only_owner"), Term::list(std::move(only_here)));
}

Term Draining::drain(ProcessContext& context, std::optional<std::int64_t> moves_a_second) {
  if (Term why = self_drained() ? Term::nil() : refusal(context); !why.is_nil())
    return error_answer(std::move(why));
  note_.clear();
  forget_asked();
  move_rate_.limit(moves_a_second, context.time().now);
  drains_.set_own(atom("true"));
  context.log(LogLevel::notice,
              "this node is asked to be drained" +
                  (moves_a_second ? ", " + std::to_string(*moves_a_second) + " moves a second"
                                  : std::string()));
  changed(context);
  return atom("ok");
}

Term Draining::cordon(ProcessContext& context) {
  Term why = said(ring_.self()) ? Term::nil() : refusal(context);
  if (why.is_nil() && views_.has_older_members()) why = atom("older_members");
  if (!why.is_nil()) return error_answer(std::move(why));
  return ask_for(context, atom("cordoned"), "this node is asked to be cordoned");
}

void Draining::end_cordon(ProcessContext& context, const std::string& why) {
  if (!is_cordoned(ring_.self())) return;
  drains_.set_own(atom("false"));
  note_ = "not cordoned any more: " + why;
  context.log(LogLevel::warning, note_);
  changed(context);
}

void Draining::forget_asked() {
  if (std::exchange(asked_, std::nullopt)) settings_.host->unkeep(kAskedDrainKey);
}

void Draining::drain_without_database(ProcessContext& context) {
  if (self_drained()) return;
  settings_.host->keep(kAskedDrainKey, asked_.emplace(drains_.own().value));
  drains_.set_own(atom("true"));
  note_ = "drained until it reaches PostgreSQL again, which other members do";
  context.log(LogLevel::warning, note_);
  changed(context);
}

void Draining::database_is_back(ProcessContext& context) {
  if (!asked_) return;
  drains_.set_own(*asked_);
  forget_asked();
  note_.clear();
  changed(context);
}

Term Draining::undrain(ProcessContext& context) {
  return ask_for(context, atom("false"), "this node is asked to own children again");
}

// The operator wants a value other than `true`.
Term Draining::ask_for(ProcessContext& context, const Term& value, const char* log_line) {
  note_.clear();
  move_rate_.limit(std::nullopt, context.time().now);
  forget_asked();
  if (!drains_.set_own(value)) return atom("ok");
  context.log(LogLevel::notice, log_line);
  changed(context);
  return atom("ok");
}

}  // namespace supervisorring
