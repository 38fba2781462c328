#include "placement/handoff/target.h"

#include <algorithm>

namespace supervisorring::handoff {

Target::Handoff* Target::find(const Term& node, const Term& id, Number number) {
  const auto found = handoffs_.find(id);
  const bool is_it =
      found != handoffs_.end() && found->second.source == node && found->second.number == number;
  return is_it ? &found->second : nullptr;
}

void Target::received(const Term& node, const Message& message) {
  Handoff* const handoff = find(node, message.id, message.number);
  const auto is_this_offer = [&](const Offered& offered) {
    return offered.source == node && offered.number == message.number;
  };
  if (const auto* offer = std::get_if<Offer>(&message.step)) {
    if (handoff && handoff->phase == Phase::preparing && !handoff->merges)
      send(node, message.id, message.number, Vacant{});
    if (handoff || std::ranges::any_of(offers_, is_this_offer)) return;
    // The source has given up its earlier attempt, and could not say so.
    if (contains(message.id) && source(message.id) == node && awaits_commit(message.id))
      abort(message.id, Term());
    offers_.push_back({node, message.id, message.number, *offer});
  } else if (std::holds_alternative<Open>(message.step)) {
    if (handoff) open(message.id, *handoff);
  } else if (const auto* piece = std::get_if<Piece>(&message.step)) {
    if (!handoff) send(node, message.id, message.number, Refused{atom("no_such_move")});
    else if (handoff->phase == Phase::prepared) add_piece(message.id, *handoff, *piece);
  } else if (!handoff) {
    std::erase_if(offers_, is_this_offer);
  } else if (handoff->phase < Phase::adopting) {
    abort(message.id, Term());
  } else {
    open(message.id, *handoff);
  }
}

void Target::add_piece(const Term& id, Handoff& handoff, const Piece& piece) {
  if (piece.offset != handoff.received) return abort(id, atom("interrupted"));
  handoff.received += piece.bytes.bytes().size();
  handoff.has_all_pieces = handoff.received == piece.total;
  command(id, handoff, WritePiece{handoff.pid, piece});
}

void Target::refuse(const Offered& offered, Term why) {
  send(offered.source, offered.id, offered.number, Refused{std::move(why)});
}

void Target::accept(const Offered& offered) {
  const Offer& offer = offered.offer;
  if (offer.intent == Intent::ask)
    return send(offered.source, offered.id, offered.number, Vacant{});
  const Handoff handoff{offered.source, offered.number, false};
  handoffs_.try_emplace(offered.id, handoff);
  command(offered.id, handoff, Start{offer});
}

void Target::merge(const Offered& offered, const Term& pid) {
  Handoff handoff{offered.source, offered.number, true};
  handoff.pid = pid;
  handoffs_.try_emplace(offered.id, handoff);
  command(offered.id, handoff, Pause{pid, false});
}

void Target::commit(const Term& node, const Message& message, const Term& objection,
                    const Term& pid) {
  const auto& commit = std::get<Commit>(message.step);
  Handoff* const handoff = find(node, message.id, message.number);
  if (!handoff || handoff->phase == Phase::opening) {
    const auto known = std::ranges::find(taken_, message.number, &std::pair<Number, Taken>::first);
    if (known != taken_.end()) return send(node, message.id, message.number, known->second);
    // After a restart of the port program, only the instance itself tells of the first commit.
    const bool taken = handoff || (pid.is_pid() && pid == commit.candidate);
    return send(node, message.id, message.number,
                taken ? Step(Taken{}) : Step(Refused{atom("no_such_move")}));
  }
  if (handoff->phase != Phase::prepared) return;
  if (!objection.is_nil()) return abort(message.id, objection);
  if (commit.state.is_atom(kInPieces) && !handoff->has_all_pieces)
    return abort(message.id, atom("interrupted"));

  handoff->phase = Phase::adopting;
  handoff->is_outranked = handoff->merges && commit.outranks;
  if (handoff->merges)
    command(message.id, *handoff,
            Absorb{handoff->pid, commit.state, commit.lineage, commit.history, commit.outranks});
  else
    command(message.id, *handoff,
            Adopt{commit.state, commit.lineage, commit.claim, commit.history});
}

void Target::done(const Ticket& ticket, const Done& done) {
  const auto found = handoffs_.find(ticket.id);
  if (found == handoffs_.end() || found->second.number != ticket.number) return;
  Handoff& handoff = found->second;
  if (handoff.phase == Phase::opening) return;
  if (done.error) {
    const bool was_starting = handoff.phase == Phase::preparing && !handoff.merges;
    abort(ticket.id, Term::binary(*done.error));
    if (was_starting) arrivals_.back().start_error = done.error;
    return;
  }
  if (handoff.phase == Phase::preparing) {
    handoff.phase = Phase::prepared;
    handoff.pid = done.instance.pid;
    return send(handoff.source, ticket.id, ticket.number,
                handoff.merges
                    ? Step(Running{done.instance, saved_->lineage(ticket.id), done.history})
                    : Step(Started{done.instance, done.is_held}));
  }
  if (handoff.phase == Phase::prepared)
    return send(handoff.source, ticket.id, ticket.number, NextPiece{});
  if (handoff.is_outranked && done.callback != Callback::conflict) return give_way(ticket.id);
  handoff.phase = Phase::opening;
  taken_.emplace_back(ticket.number, Taken{done.callback == Callback::conflict});
  if (taken_.size() > kMaxRemembered) taken_.pop_front();
  send(handoff.source, ticket.id, ticket.number, taken_.back().second);
  if (handoff.may_open) open(ticket.id, handoff);
}

void Target::open(const Term& id, Handoff& handoff) {
  if (handoff.phase == Phase::adopting) handoff.may_open = true;
  if (handoff.phase != Phase::opening) return;
  command(id, handoff, Resume{handoff.pid});
  arrivals_.push_back({id, handoff.source, true});
  handoffs_.erase(arrivals_.back().id);
}

// `why`: [] if the source knows already.
void Target::abort(Term id, const Term& why) {
  const Handoff handoff = handoffs_.at(id);
  handoffs_.erase(id);
  if (!why.is_nil()) send(handoff.source, id, handoff.number, Refused{why});
  command(id, handoff, handoff.merges ? Verb(Resume{handoff.pid}) : Verb(Discard{}));
  arrivals_.push_back({std::move(id), handoff.source, false});
}

void Target::give_way(const Term& id) {
  const Handoff& handoff = handoffs_.at(id);
  send(handoff.source, id, handoff.number, Refused{atom("gives_way")});
  arrivals_.push_back({id, handoff.source, false, true});
  handoffs_.erase(arrivals_.back().id);
}

void Target::interrupted(const Term& node) {
  std::erase_if(offers_, [&](const Offered& offered) { return offered.source == node; });
  for (const Term& id : std::vector<Term>(ids().begin(), ids().end()))
    if (source(id) == node && awaits_commit(id)) abort(id, atom("interrupted"));
}

void Target::open_all(const Term& node) {
  for (const Term& id : std::vector<Term>(ids().begin(), ids().end()))
    if (node.is_nil() || source(id) == node) open(id, handoffs_.at(id));
}

void Target::abandon_all(const Term& why) {
  for (const Offered& offered : take_offers()) refuse(offered, why);
  open_all();
  for (const Term& id : std::vector<Term>(ids().begin(), ids().end())) abort(id, why);
}

bool Target::adopts_any() const {
  return std::ranges::any_of(handoffs_,
                             [](const auto& each) { return each.second.phase == Phase::adopting; });
}

std::vector<Term> Target::sources() const {
  std::vector<Term> nodes;
  const auto add = [&](const Term& node) {
    if (std::ranges::count(nodes, node) == 0) nodes.push_back(node);
  };
  for (const Offered& offered : offers_) add(offered.source);
  for (const auto& [id, handoff] : handoffs_) add(handoff.source);
  return nodes;
}

std::string Target::doing(const Term& id) const {
  return contains(id) ? "arriving from " + to_text(source(id)) : "";
}

void Target::command(const Term& id, const Handoff& handoff, Verb verb) {
  effects_.emplace_back(Command{{Side::target, id, handoff.number}, std::move(verb)});
}

void Target::send(const Term& node, const Term& id, Number number, Step step) {
  effects_.emplace_back(Send{node, {id, number, std::move(step)}});
}

std::deque<Target::Offered> Target::take_offers() { return std::exchange(offers_, {}); }

std::vector<Target::Arrival> Target::take_arrivals() { return std::exchange(arrivals_, {}); }

}  // namespace supervisorring::handoff
