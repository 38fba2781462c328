// The process of one member of a GenServerring: the user's object, a RingMember, and what connects
// both to the node.
#include <algorithm>
#include <random>
#include <unordered_map>

#include "cluster/serverring/ring_member.h"
#include "supervisorring/gen_serverring.h"
#include "worker/child/child_strand.h"
#include "worker/child/ring_process.h"

namespace supervisorring {

namespace {

constexpr std::chrono::seconds kRingTick{1};
constexpr std::chrono::milliseconds kRingRest{10};
constexpr std::int64_t kRingIdle = 4;  // a member has most of its time for other things
constexpr std::chrono::seconds kRingAnswers{5};
constexpr int kTicksBetweenRefusals = 10;  // that are logged

std::uint64_t ring_random() {
  thread_local std::mt19937_64 random{std::random_device()()};
  return random();
}

// %MapSet{}, as in the original's state.
Term as_map_set(const std::vector<Term>& nodes) {
  std::vector<Term::Pair> pairs;
  for (const Term& node : nodes) pairs.emplace_back(node, Term());
  return Term::map({{atom("__struct__"), atom("Elixir.MapSet")},
                    {atom("map"), Term::map(std::move(pairs))},
                    {atom("version"), integer(2)}});
}

}  // namespace

class RingProcess final : public GenServer {
 public:
  // `kept` is what the last process of this member has left.
  RingProcess(Term name, std::unique_ptr<GenServerring> user,
              std::shared_ptr<std::optional<serverring::Kept>> kept)
      : name_(std::move(name)), user_(std::move(user)), kept_(std::move(kept)) {}

  InitResult init(const Term& ring_file) override {
    const Term& self = process().node_name();
    user_->strand_ = strand_;
    if (!*kept_) {
      *kept_ = serverring::kept_of_new(self, user_->new_payload(), ring_random());
      if (ring_file.is_binary())
        if (const auto read = serverring::read_ring_file(ring_file.bytes(), **kept_); !read)
          process().log(Severity::warning, "the ring file is not used: " + read.error());
    }
    ring_ = std::make_unique<RingMember>(self, process().self(), **kept_, ring_random);
    user_->ring_ = ring_.get();
    tick_ = process().make_ref();
    rest_ = process().make_ref();
    merge_ = process().make_ref();
    process().send_after(kRingTick, tick_);
    InitResult result = user_->init({});
    perform();
    return result;
  }

  CallReaction handle_call(const Term& request, const From& from) override {
    const auto nodes = [&](std::vector<Term> of) {
      return perform(), reply(Term::list(std::move(of)));
    };
    if (request.is_atom("get_all")) return nodes(ring_->nodes());
    if (request.is_atom("get_up")) return nodes(ring_->up());
    if (request.is_atom("get_ring")) return reply(tuple(atom("ok"), as_struct()));
    if (request == kRingStatus) return reply(ring_->status());
    if (request.is_tagged("forced_down", 2) && request[1].is_atom())
      return ring_->force_down(request[1]), nodes(ring_->forced_down());
    if (request.is_tagged("unforced_down", 2) && request[1].is_atom())
      return ring_->unforce_down(request[1]), nodes(ring_->forced_down());
    CallReaction reaction = user_->handle_call(request, from);
    perform();
    return reaction;
  }

  Reaction handle_cast(const Term& request) override {
    Reaction reaction = noreply();
    if (request.is_tagged("reconcile", 2) || request.is_tagged("changes", 6) ||
        request.is_tagged("resend", 3) ||
        (request.is_tagged("has", 4) && request[1].is_pid() && request[2].is_pid()))
      note(ring_->received(request));
    else if (request.is_tagged("add_node", 2) && request[1].is_atom()) ring_->add_node(request[1]);
    else if (request.is_tagged("del_node", 2) && request[1].is_atom()) ring_->del_node(request[1]);
    else reaction = user_->handle_cast(request);
    return performed(std::move(reaction));
  }

  Reaction handle_info(const Term& message) override {
    Reaction reaction = noreply();
    if (message == tick_) {
      process().send_after(kRingTick, tick_);
      ++ticks_;
      ring_->tick();
    } else if (message == rest_) ring_->rested();
    else if (message == merge_) note(ring_->merge_heard());
    else if (message.is_tagged("DOWN", 5) && watched_.contains(message[1])) {
      ring_->lost(watched_.extract(message[1]).mapped());
    } else reaction = user_->handle_info(message);
    return performed(std::move(reaction));
  }

  // The others hear of the last changes, also of those before an exception.
  void terminate(const Term& reason) override {
    user_->terminate(reason);
    ring_->rested();
    ring_->tick();
    perform();
  }

 private:
  void note(const Result<bool>& taken) {
    if (taken || ticks_ < next_refusal_) return;
    next_refusal_ = ticks_ + kTicksBetweenRefusals;
    process().log(Severity::warning, "refused: " + taken.error());
  }

  void continued() override { perform(); }

  Reaction performed(Reaction reaction) {
    perform();
    if (!removed_) return reaction;
    return stop(tuple(atom("shutdown"), atom("removed_from_ring")));
  }

  // A callback may change the payload again.
  void perform() {
    for (auto effects = take_effects(); !effects.empty(); effects = take_effects())
      for (const auto& effect : effects)
        std::visit([this](const auto& what) { perform(what); }, effect);
  }
  std::vector<serverring::Effect> take_effects() {
    const auto begin = std::chrono::steady_clock::now();
    auto effects = ring_->take_effects();
    took_ = std::chrono::steady_clock::now() - begin;
    *kept_ = ring_->kept();
    return effects;
  }
  void perform(const serverring::Send& to) { process().cast(tuple(name_, to.node), to.message); }
  // A member that answers is one, whatever software it runs.
  void perform(const serverring::Ask& question) {
    const Term there = tuple(name_, question.node);
    process().call(there, atom("get_all"), kRingAnswers,
                   [this, there, node = question.node](const Answer& answer) {
                     if (!answer.ok) return;
                     const bool is_watched = std::ranges::any_of(
                         watched_, [&](const auto& item) { return item.second == node; });
                     if (!is_watched) watched_.emplace(process().monitor(there), node);
                     ring_->reached(node);
                   });
  }
  void perform(const serverring::Keep& file) {
    strand_->act(child_action::KeepFile{binary(ring_file_name(name_)), binary(file.content)});
  }
  void perform(const serverring::Rest&) {
    const auto others = static_cast<std::int64_t>(ring_->up().size());
    process().send_after(std::max<Duration>(kRingRest, kRingIdle * others * took_), rest_);
  }
  void perform(const serverring::Merge&) { process().send(process().self(), merge_); }
  void perform(const serverring::PayloadChanged&) { user_->handle_state_change(); }
  void perform(const serverring::UpChanged& up) { user_->handle_ring_change(up.before, up.after); }
  void perform(const serverring::Removed&) {
    removed_ = true;
    process().log(Severity::warning,
                  "removed from the ring: no member until this node starts again");
  }

  // What GenServerring.stop/3 of the original asks for.
  Term as_struct() const {
    const serverring::Kept& kept = ring_->kept();
    return Term::map({{atom("__struct__"), atom("Elixir.GenServerring")},
                      {atom("callback"), atom("nil")},
                      {atom("counter"), integer(0)},
                      {atom("forced_down"), kept.forced_down},
                      {atom("node_set"), kept.nodes},
                      {atom("payload"), kept.payload},
                      {atom("up_set"), as_map_set(ring_->up())}});
  }

  const Term name_;
  const std::unique_ptr<GenServerring> user_;
  const std::shared_ptr<std::optional<serverring::Kept>> kept_;
  std::unique_ptr<RingMember> ring_;
  Term tick_, rest_, merge_;
  Duration took_{};                         // the last take_effects()
  std::unordered_map<Term, Term> watched_;  // nodes, by the monitor of the ring's process there
  int ticks_ = 0, next_refusal_ = 0;
  bool removed_ = false;
};

GenServerFactory ring_process(std::string_view name,
                              std::function<std::unique_ptr<GenServerring>()> make) {
  return [name = atom(name), make = std::move(make),
          kept = std::make_shared<std::optional<serverring::Kept>>()] {
    return std::make_unique<RingProcess>(name, make(), kept);
  };
}

std::string ring_file_name(const Term& name) { return std::string(name.atom_name()) + ".ring"; }

// ---- gen_serverring.h --------------------------------------------------------------------------

void GenServerring::update(const Term& operation) {
  const auto wall = std::chrono::system_clock::now().time_since_epoch();
  const auto updated =
      ring_->update(operation, std::chrono::duration_cast<std::chrono::microseconds>(wall));
  if (!updated) throw BadTerm(updated.error());
}
Term GenServerring::value() const { return crdt::value(payload()); }
const Term& GenServerring::payload() const { return ring_->kept().payload; }
std::vector<Term> GenServerring::members() const { return ring_->nodes(); }
std::vector<Term> GenServerring::up() const { return ring_->up(); }
void GenServerring::add_node(const Term& node) { ring_->add_node(node); }
void GenServerring::del_node(const Term& node) { ring_->del_node(node); }

}  // namespace supervisorring
