#include "counter_state.h"

#include <algorithm>
#include <random>
#include <span>
#include <unordered_set>
#include <utility>

#include "describe.h"
#include "worker/server/splicer.h"

namespace supervisorring::sim {
namespace {

bool is_heavy(const Term& id) { return id.atom_name().starts_with(kHeavyServer); }

// Each count drops bytes at the front and adds others at the end, and every 64th changes them all.
Term padding_for(const Term& id, std::int64_t count) {
  constexpr std::size_t kShift = 300, kPeriod = 64, kHeavyBytes = 400'000;
  static const Bytes noise = [] {
    Bytes bytes(kHeavyBytes + kShift * kPeriod, '\0');
    std::minstd_rand random(bytes.size());
    for (char& byte : bytes) byte = static_cast<char>(random());
    return bytes;
  }();
  const std::size_t first = static_cast<std::size_t>(count) % kPeriod * kShift;
  return binary(BytesView(noise).substr(first, is_heavy(id) ? kHeavyBytes : Splicer::kLeastBytes));
}

}  // namespace

std::vector<JournalRow> rows_of_journal(std::span<const Term> journal, std::size_t skipped) {
  std::vector<JournalRow> rows;
  for (std::size_t i = skipped; i < journal.size(); ++i)
    if (!journal[i].is_binary()) rows.push_back({static_cast<std::int64_t>(i + 1), journal[i]});
  return rows;
}

bool CounterState::is_increment(const Term& request) {
  return request.is_atom("increment") || request.is_tagged("increment", 2);
}

bool CounterState::is_transfer(const Term& request) {
  return request.is_atom("get_state") || request.is_tagged("set", 2) ||
         request.is_tagged("merge", 2);
}

Term CounterState::handle(const Term& request) {
  if (request.is_atom("get_state")) return contents();
  if (request.is_tagged("set", 2)) load(request[1]);
  if (request.is_tagged("merge", 2)) merge(request[1]);
  if (is_increment(request)) ++count_;
  if (request.is_tagged("increment", 2)) {
    journal_.push_back(request[1]);
    (*home_->executions)[request[1].to_int64()].push_back(home_->member);
    trace("counts");
  }
  return integer(count_);
}

std::vector<Term> CounterState::posts_for(const Term& request) const {
  if (request.is_tagged("tell", 4) || request.is_tagged("schedule", 5)) return {request};
  if (home_->bank == Bank::none || !request.is_tagged("increment", 2)) return {};
  if (is_plain_server(id_.atom_name())) return {};
  const Term& number = request[1];
  const auto timer = [&](const Term& name, const char* tag, std::int64_t longest_ms) {
    return tuple(atom("schedule"), name, tuple(atom(tag), number),
                 integer(number.to_int64() * 997 % longest_ms), integer(0));
  };
  return {tuple(atom("tell"), atom("counters"), atom(payee_of(number.to_int64())),
                tuple(atom("credit"), id_, number)),
          timer(number, "fired", 5'000), timer(atom("latest"), "latest", 200)};
}

bool CounterState::receive(const Term& message) {
  if (message.is_tagged("not_first", 1) && journal_.empty()) return false;
  journal_.push_back(message);
  ++count_;
  trace("receives");
  return true;
}

void CounterState::undo_increment() {
  --count_;
  if (home_->journals) journal_.pop_back();
}

std::vector<JournalRow> CounterState::take_new_rows() {
  if (!has_rows()) return {};
  return rows_of_journal(journal_, std::exchange(in_rows_, journal_.size()));
}

void CounterState::check_last_row(const std::vector<JournalRow>& found) {
  const auto loaded = std::span(journal_).first(loaded_);
  if (found != rows_of_journal(loaded, std::max<std::size_t>(loaded_, 1) - 1))
    receive(atom("wrong_last_row"));
}

Term CounterState::save() const {
  const bool is_large =
      home_->has_large_states && count_ > 0 && (is_heavy(id_) || id_.atom_name().back() % 3 == 0);
  return is_large ? tuple(contents(), padding_for(id_, count_)) : contents();
}

Term CounterState::contents() const {
  return home_->journals ? Term::list(journal_) : integer(count_);
}

void CounterState::load(const Term& state) {
  if (state.is_tuple(2)) {
    load(state[0]);
    // The checker reports an entry that nobody has sent.
    if (state[1] != padding_for(id_, count_)) receive(atom("wrong_padding"));
    return;
  }
  if (!home_->journals) return void(count_ = state.to_int64());
  journal_.assign(state.elements().begin(), state.elements().end());
  count_ = std::ssize(journal_);
  loaded_ = in_rows_ = journal_.size();
  trace("loads");
}

void CounterState::merge(const Term& state) {
  if (state.is_tuple(2)) return merge(state[0]);
  if (!home_->journals) return load(state);
  const std::unordered_set<Term> known(journal_.begin(), journal_.end());
  for (const Term& number : state.elements())
    if (!known.contains(number)) journal_.push_back(number);
  count_ = std::ssize(journal_);
  trace("merges");
}

void CounterState::trace(const char* what) const {
  if (!home_->trace) return;
  const auto last = std::span(journal_).last(std::min<std::size_t>(journal_.size(), 8));
  home_->trace(short_name(home_->member) + " " + to_text(id_) + " " + what + ": " +
               std::to_string(count_) + ", the last are " +
               to_text(Term::list(std::vector<Term>(last.begin(), last.end())), 200));
}

}  // namespace supervisorring::sim
