#include "worker/child/plain_runner.h"

#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "otp/term/extent.h"
#include "supervisorring/actor_base.h"
#include "supervisorring/codec.h"
#include "supervisorring/external_format.h"
#include "supervisorring/term_cursors.h"
#include "worker/child/child_strand.h"
#include "worker/child/encoded_call.h"

namespace supervisorring {
namespace {

namespace action = child_action;

// A From is usually passed on near the top of a tuple, and a search of all messages would be slow.
constexpr int kMentionDepth = 3;
bool mentions(const Term& term, const Term& part, int depth) {
  return term == part || (depth > 0 && term.is_tuple() &&
                          std::ranges::any_of(term.elements(), [&](const Term& element) {
                            return mentions(element, part, depth - 1);
                          }));
}

// A call that the callback has passed on is answered by somebody else, unseen from here.
void note_deferred(ChildStrand& strand, const Term& from, std::size_t first_action) {
  const auto actions = strand.turn_actions().subspan(first_action);
  const auto answers = [&](const ChildAction& any) {
    const auto* const reply = std::get_if<action::Reply>(&any);
    return reply != nullptr && reply->from == from;
  };
  const auto carries_from = [&](const auto* sent) {
    return sent != nullptr && sent->to != strand.pid() &&
           mentions(sent->message, from, kMentionDepth);
  };
  const auto passes_on = [&](const ChildAction& any) {
    return carries_from(std::get_if<action::Send>(&any)) ||
           carries_from(std::get_if<action::Cast>(&any));
  };

  if (std::ranges::any_of(actions, answers)) return;
  strand.act(action::Defer{from, std::ranges::any_of(actions, passes_on)});
}

Bytes encoded_state(const ChildStrand& strand) {
  if (const ActorBase* const actor = strand.actor()) {
    detail::TermWriter out;
    if (actor->state_to_bytes(out, detail::WithVersion::yes)) {
      if (std::optional<Bytes> bytes = out.take()) return *std::move(bytes);
    }
  }

  const std::optional<Term> state = strand.object()->save_state();
  if (!state) throw std::logic_error("a checkpoint needs save_state()");
  if (const auto cause = too_deep_to_share(measure(*state)))
    throw GenServer::Exit{unsupported_term(*cause)};
  return external_form(*state);
}

}  // namespace

Result<Bytes> encode_state_within(std::size_t limit, const Term& state) {
  // A state whose binaries alone are too large need not be encoded.
  const TermExtent extent = measure(state);
  std::size_t size = extent.binary_bytes;

  Bytes encoded;
  if (size <= limit) {
    // A buffer that grows would need twice the memory. Few elements take more than a float's bytes.
    encoded.reserve(size + extent.elements * 10 + 4096);
    encode(state, AtomEncoding::minor_version_2, encoded);
    size = encoded.size();
  }
  if (size <= limit) return encoded;
  return Error{"save_state() gives " + std::to_string(size) + " bytes, the limit is " +
               std::to_string(limit)};
}

PlainRunner& PlainRunner::shared() {
  // It is never destroyed, since threads may be left behind when the program ends.
  static auto* const runner = new PlainRunner;
  return *runner;
}

void PlainRunner::activate(const std::optional<Term>& state) {
  if (state) ChildStrand::running().object()->load_state(*state);
}

void PlainRunner::serve(const GenServer::From& from, const Term& request, WallMs /*deadline*/) {
  ChildStrand& strand = ChildStrand::running();
  const std::size_t first_action = strand.turn_actions().size();
  auto handled = encoded_call::handle(*strand.object(), request, from);
  if (!handled) return strand.act(action::Reply{from.term, encoded_call::refusal()});
  GenServer::CallReaction& reaction = *handled;

  if (auto* const reply = std::get_if<GenServer::Reply>(&reaction)) {
    action::Reply answer{from.term, std::move(reply->value)};
    if (reply->waits) checkpoint(std::move(answer));
    else strand.act(std::move(answer));
  } else if (auto* const stop = std::get_if<GenServer::Stop>(&reaction)) {
    std::optional<action::Reply> last_reply;
    if (stop->reply) last_reply = action::Reply{from.term, std::move(*stop->reply)};
    strand.end(std::move(stop->reason), ChildStrand::CallTerminate::yes, std::move(last_reply));
  } else {
    note_deferred(strand, from.term, first_action);
  }
}

void PlainRunner::merge(const Term& state) { ChildStrand::running().object()->conflict(state); }

void PlainRunner::handler_stops(Term reason) {
  ChildStrand::running().end(std::move(reason), ChildStrand::CallTerminate::yes);
}

void PlainRunner::reply(const Term& from, Term value) {
  ChildStrand::running().act(action::Reply{from, std::move(value)});
}

void PlainRunner::checkpoint(std::optional<action::Reply> reply) {
  auto& replies = ChildStrand::running().wanted_checkpoint();
  if (!replies) replies.emplace();
  if (reply) replies->push_back(std::move(*reply));
}

void PlainRunner::save_now(RequestId request) {
  ChildStrand& strand = ChildStrand::running();
  auto replies =
      std::exchange(strand.wanted_checkpoint(), {}).value_or(std::vector<action::Reply>());

  const Term state = Binary::adopt(encoded_state(strand)).term();
  strand.act(action::Checkpoint{state, std::move(replies), request});
}

ChildAction PlainRunner::freeze(PauseStep step) {
  std::optional<Term> state = ChildStrand::running().object()->save_state();
  if (!state) return action::Frozen{step, std::nullopt};

  auto encoded = encode_state_within(kLargestState, *state);
  if (!encoded) return action::StateTooLarge{step, encoded.error()};
  return action::Frozen{step, std::move(state), StatePieces(std::move(encoded).value())};
}

}  // namespace supervisorring
