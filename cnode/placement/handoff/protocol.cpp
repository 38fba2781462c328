#include "placement/handoff/protocol.h"

#include <algorithm>

namespace supervisorring::handoff {

namespace {

constexpr const char* kIntents[] = {"start", "ask"};

Instance read_instance(const Term& step) {
  if (!step[1].is_pid() || !step[2].is_pid()) throw BadTerm("expected the pids of an instance");
  return {step[1], step[2], step[3].is_atom("true")};
}

Term history_term(History history) {
  return history ? integer(*history / std::chrono::milliseconds(1)) : Term();
}

History read_history(const Term& term) {
  constexpr std::chrono::milliseconds kCentury = std::chrono::years(100);
  if (term.is_nil()) return std::nullopt;
  return std::clamp(std::chrono::milliseconds(term.to_int64()), {}, kCentury);
}

// The intent `shadow` never travels.
struct StepWriter {
  Term operator()(const Offer& offer) const {
    return tuple(atom(offer.is_fallback ? "fallback_offer" : "offer"), offer.spec,
                 offer.holder.is_pid() ? offer.holder : atom(kIntents[offer.intent == Intent::ask]),
                 Term::boolean(offer.native));
  }
  Term operator()(const Commit& commit) const {
    return tuple(atom("commit"), commit.candidate, commit.state, commit.lineage, commit.claim,
                 history_term(commit.history), Term::boolean(commit.outranks));
  }
  Term operator()(const Open&) const { return atom("open"); }
  Term operator()(const Abort&) const { return atom("abort"); }
  Term operator()(const Piece& piece) const {
    return tuple(atom("piece"), Term::unsigned_integer(piece.offset),
                 Term::unsigned_integer(piece.total), piece.bytes);
  }
  Term operator()(const NextPiece&) const { return atom("next_piece"); }
  Term operator()(const Vacant&) const { return atom("vacant"); }
  Term operator()(const Started& step) const {
    const Instance& it = step.candidate;
    return tuple(atom(step.is_held ? "held" : "started"), it.pid, it.access,
                 Term::boolean(it.native));
  }
  Term operator()(const Running& step) const {
    const Instance& it = step.instance;
    return tuple(atom("running"), it.pid, it.access, Term::boolean(it.native), step.lineage,
                 history_term(step.history));
  }
  Term operator()(const Refused& step) const { return tuple(atom("refused"), step.why); }
  Term operator()(const Taken& step) const {
    return tuple(atom("taken"), Term::boolean(step.merged));
  }
};

Commit read_commit(const Term& step) {
  if (!step[2].is_nil() && !step[2].is_tuple(1) && !step[2].is_atom(kInPieces))
    throw BadTerm("expected a step of a handoff");
  return {step[1], step[2], step[3], step[4], read_history(step[5]), step[6].is_atom("true")};
}

Piece read_piece(const Term& step) {
  const auto offset = static_cast<std::size_t>(step[1].to_int64());
  const auto total = static_cast<std::size_t>(step[2].to_int64());
  if (!step[3].is_binary() || total > kLargestState || offset > total ||
      step[3].bytes().size() > total - offset)
    throw BadTerm("expected a piece of a state");
  return {offset, total, step[3]};
}

Step read_step(const Term& step) {
  if (const bool is_fallback = step.is_tagged("fallback_offer", 4);
      is_fallback || step.is_tagged("offer", 4))
    return Offer{step[1], step[2].is_atom("ask") ? Intent::ask : Intent::start,
                 step[3].is_atom("true"), step[2].is_pid() ? step[2] : Term(), is_fallback};
  if (step.is_tagged("commit", 7)) return read_commit(step);
  if (step.is_atom("open")) return Open{};
  if (step.is_atom("abort")) return Abort{};
  if (step.is_tagged("piece", 4)) return read_piece(step);
  if (step.is_atom("next_piece")) return NextPiece{};
  if (step.is_atom("vacant")) return Vacant{};
  if (step.is_tagged("started", 4)) return Started{read_instance(step)};
  if (step.is_tagged("held", 4)) return Started{read_instance(step), true};
  if (step.is_tagged("running", 6))
    return Running{read_instance(step), step[4], read_history(step[5])};
  if (step.is_tagged("refused", 2)) return Refused{step[1]};
  if (step.is_tagged("taken", 2)) return Taken{step[1].is_atom("true")};
  throw BadTerm("expected a step of a handoff");
}

}  // namespace

Term to_term(const Message& message) {
  return tuple(message.id, integer(static_cast<std::int64_t>(message.number)),
               std::visit(StepWriter{}, message.step));
}

Message read_message(const Term& term) {
  if (!term.is_tuple(3)) throw BadTerm("expected {Id, Number, Step}");
  return {term[0], Number{term[1].to_int64()}, read_step(term[2])};
}

}  // namespace supervisorring::handoff
