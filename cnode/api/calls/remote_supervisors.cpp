#include "api/calls/remote_supervisors.h"

#include <algorithm>
#include <memory>

namespace supervisorring {
namespace {

// They take about 20 MiB.
constexpr std::size_t kMostRemotePlaces = 100'000;
constexpr Duration kBetweenSearches = std::chrono::milliseconds(20);
constexpr Duration kReplyProvesLife = std::chrono::seconds(1);
// It includes the setup of a connection.
constexpr Duration kDefinitionTimeout = std::chrono::seconds(10);

struct BackgroundWork final : Process {
  explicit BackgroundWork(ProcessWork work) : begin(std::move(work)) {}
  void started(ProcessContext& context) override { begin(context); }
  void handle_message(ProcessContext&, const Term&) override {}

  const ProcessWork begin;
};

}  // namespace

void ask_in_background(ProcessContext& context, const Term& node, const char* function,
                       const Term& argument, Duration timeout,
                       SharedFunction<void(const CallResult&)> then) {
  const auto answered = [then = std::move(then)](ProcessContext& own, const CallResult& answer) {
    then(answer);
    own.exit(atom("normal"));
  };
  const auto ask = [=](ProcessContext& own) {
    own.erpc(node, atom("supervisorring"), atom(function), {argument}, timeout, answered);
  };
  context.spawn(std::make_unique<BackgroundWork>(ask), {});
}

std::optional<bool> ClusterAffinity::admits(ProcessContext& context, const Term& member) {
  if (!verdicts_.contains(member))
    std::erase_if(verdicts_, [&](const auto& each) { return !context.is_connected(each.first); });

  Verdict& verdict = verdicts_[member];
  if (const Instant now = context.time().now; now >= verdict.ask_at) {
    verdict.ask_at = now + std::chrono::seconds(1);
    const auto answered = [this, member](const CallResult& answer) {
      const Term& value = answer.value;
      if (value.is_tagged("ok", 2)) token_ = value[1];
      // A member that hangs is passed over.
      verdicts_[member].is_same = !value.is_atom("other_cluster") && !value.is_tagged("erpc", 2);
    };
    ask_in_background(context, member, "stay_in_cluster", token_, kHostPatience, answered);
  }
  return token_.is_atom() ? std::optional(true) : verdict.is_same;
}

// Asks the nodes at once. It is a process of its own, since it outlives the request that began it.
class RemoteSupervisors::Search final : public Process {
 public:
  Search(Known& known, Term supervisor, std::vector<Term> nodes)
      : known_(known), supervisor_(std::move(supervisor)), nodes_(std::move(nodes)) {}

  void started(ProcessContext& context) override {
    began_ = context.time().now;
    for (const Term& node : nodes_) {
      if (std::ranges::count(known_.asked, node) > 0) continue;
      known_.asked.push_back(node);
      ++open_;
      context.erpc(node, atom("supervisorring"), atom("definition"), {supervisor_},
                   kDefinitionTimeout, [this, node](ProcessContext& own, const CallResult& answer) {
                     note(node, answer);
                     if (--open_ == 0) conclude(own);
                   });
    }
    if (open_ == 0) conclude(context);
  }
  void handle_message(ProcessContext&, const Term&) override {}

 private:
  void note(const Term& node, const CallResult& answer) {
    std::erase(known_.asked, node);
    const Term& value = answer.value;
    if (answer.ok && value.is_tagged("ok", 3) && value[2].is_tuple(2)) {
      const Term& flags = value[2][0];
      known_.hosts.push_back({node, flags.is_map() && flags.find("on_demand") != nullptr});
      known_.absence.reset();
    } else if (!value.is_tagged("erpc", 2) && known_.absence) {
      known_.absence->has_answer = true;
      ++denials_;
    }
  }
  void conclude(ProcessContext& context) {
    if (known_.absence && denials_ == nodes_.size()) known_.absence->confirmed_at = began_;
    context.exit(atom("normal"));
  }

  Known& known_;
  const Term supervisor_;
  const std::vector<Term> nodes_;
  Instant began_{};
  std::size_t open_ = 0, denials_ = 0;
};

std::optional<RemoteSupervisors::Host> RemoteSupervisors::host(ProcessContext& context,
                                                               const Term& supervisor) {
  Known& known = known_[supervisor];
  std::erase_if(known.hosts, [&](const Host& each) { return !context.is_connected(each.node); });
  while (!known.hosts.empty()) {
    const Host& first = known.hosts.front();
    const auto is_same = affinity_ != nullptr ? affinity_->admits(context, first.node) : true;
    if (is_same != false) return is_same ? std::optional(first) : std::nullopt;
    known.hosts.erase(known.hosts.begin());
  }
  if (context.time().now < known.next_search) return std::nullopt;
  known.next_search = context.time().now + kBetweenSearches;
  std::vector<Term> nodes = candidates_();
  std::erase(nodes, context.node_name());
  context.spawn(std::make_unique<Search>(known, supervisor, std::move(nodes)), {});
  return std::nullopt;
}

void RemoteSupervisors::drop_host(const Term& supervisor, const Term& node) {
  std::erase_if(known_[supervisor].hosts, [&](const Host& each) { return each.node == node; });
}

void RemoteSupervisors::note_reply(const Term& node, Instant now) {
  // Each deploy may bring new names.
  if (!replied_at_.contains(node))
    std::erase_if(replied_at_, [&](const auto& each) { return !is_known_up(each.first, now); });
  replied_at_[node] = now;
}

bool RemoteSupervisors::is_known_up(const Term& node, Instant now) const {
  const auto found = replied_at_.find(node);
  return found != replied_at_.end() && now - found->second < kReplyProvesLife;
}

std::optional<RemoteSupervisors::Place> RemoteSupervisors::place(const Term& child) const {
  const auto found = places_.find(child);
  return found != places_.end() ? std::optional(found->second) : std::nullopt;
}

void RemoteSupervisors::drop_places_on(const Term& node) {
  if (nodes_with_places_.erase(node) == 0) return;
  std::erase_if(places_, [&](const auto& each) { return each.second.pid.node() == node; });
  std::erase_if(gates_, [&](const auto& each) { return each.second == node; });
}

void RemoteSupervisors::learn_gate(const Term& child, const Term& node) {
  if (gates_.size() >= kMostRemotePlaces) gates_.clear();
  nodes_with_places_.insert(node);
  gates_.insert_or_assign(child, node);
}

void RemoteSupervisors::learn_place(const Term& child, Place place) {
  if (places_.size() >= kMostRemotePlaces) places_.clear();
  nodes_with_places_.insert(place.pid.node());
  places_.insert_or_assign(child, std::move(place));
}

// A request is sent as soon as its place has been read, so this answer follows the last one.
void define_last_calls(Node& node, RemoteSupervisors& remote) {
  const auto await = [&remote](ProcessContext&, const std::vector<Term>& arguments,
                               const RpcDone& done) {
    const Term& leaver = arguments[0];
    remote.drop_places_on(leaver);
    done(atom("ok"));
  };
  node.define_function("supervisorring_last_calls", "await", 2, await);
}

}  // namespace supervisorring
