#include <algorithm>

#include "storage/replica/mutation.h"
#include "storage/replica/replica.h"

namespace supervisorring {

using namespace replica;

// The first of the members asks, when all are connected. What it proposes is as old as a tick, so
// that it is on every disk by now.
void Replica::ask_members() {
  question_.reset();
  const auto last = std::exchange(proposal_, std::nullopt);
  if (members_.size() < 2 || members_.front() != self_) return;
  if (peers_.size() + 1 < members_.size() && !left_out(Rule::all_members)) return;
  for (const auto& [member, peer] : peers_)
    if (!peer.heard || is_behind(peer) || left_behind(peer)) return;
  const Rounds& rounds = map_.rounds();
  if (rounds.marked > rounds.forgotten)
    return ask({rounds.cluster, rounds.marked, members_, {}, {}});
  if (last) ask(*last);
  proposal_ = proposal();
}

std::optional<Ask> Replica::proposal() const {
  Ask ask{map_.rounds().cluster, 0, members_, {}, map_.standing(life_).clock};
  for (const auto& [life, known] : map_.lives()) {
    const bool lives = life == life_ || std::ranges::any_of(peers_, [&](const auto& item) {
                         return item.second.said.life == life;
                       });
    if (known.entries == 0 && !lives) ask.lives.push_back(life);
  }
  if (ask.lives.empty()) return std::nullopt;
  return ask;
}

void Replica::ask(Ask ask) {
  if (!ask.lives.empty()) { ask.round = std::max(map_.rounds().marked, promised_round_) + 1; }
  if (!agrees(ask)) return;
  question_ = Question{ask, {}};
  for (const auto& [member, peer] : peers_) {
    question_->waiting.push_back(member);
    send(member, ask);
  }
}

// A member that agrees has on disk what the asking one knew. So it has no entry of these lives
// either, and never will.
bool Replica::agrees(const Ask& ask) {
  const Rounds& rounds = map_.rounds();
  if (ask.members != members_ && !left_out(Rule::all_members)) return false;
  if (ask.cluster != rounds.cluster) return false;
  if (ask.lives.empty())
    return ask.round == rounds.marked &&
           (rounds_stored_in_ <= persisted_ || left_out(Rule::from_disk));
  if (rounds.marked > rounds.forgotten || ask.round <= std::max(rounds.marked, promised_round_))
    return false;
  for (const auto& [life, known] : ask.clock) {
    const DottedMap::Life& mine = map_.life(life);
    if ((left_out(Rule::from_disk) ? mine.number : mine.saved) < known.number) return false;
  }
  for (const std::int64_t life : ask.lives) {
    const auto known = ask.clock.find(life);
    const DottedMap::Life& mine = map_.life(life);
    if (life == life_ || mine.entries > 0 || known == ask.clock.end() ||
        mine.number != known->second.number)
      return false;
  }
  promised_round_ = ask.round;
  return true;
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const Ask& ask) {
  if (peer.heard && !is_behind(peer) && !left_behind(peer) && agrees(ask))
    send(member, Yes{ask.round});
  return true;
}

// The others learn the outcome from the clock.
Result<bool> Replica::handle(const Term& member, Peer&, const Yes& yes) {
  if (!question_ || question_->ask.round != yes.round) return true;
  std::erase(question_->waiting, member);
  if (!question_->waiting.empty()) return true;
  const Ask ask = std::move(question_->ask);
  question_.reset();
  if (!ask.lives.empty()) {
    std::vector<Dot> over;
    for (const std::int64_t life : ask.lives) over.push_back({life, ask.clock.at(life).number});
    map_.mark(over, {ask.cluster, ask.round, map_.rounds().forgotten});
  }
  if (ask.lives.empty() || left_out(Rule::two_rounds)) map_.forget_marked();
  say_clock();
  return true;
}

}  // namespace supervisorring
