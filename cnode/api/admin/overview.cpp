#include "api/admin/overview.h"

#include <unordered_map>

#include "api/admin/explain.h"
#include "otp/term/typed_id.h"

namespace supervisorring {
namespace {

constexpr std::size_t kMaxWaitingCounted = 10'000;  // of those that are to move
constexpr Duration kMemberStatusTimeout = std::chrono::seconds(1);
// The others are asked again after this time for each of them, which spares a large cluster.
constexpr Duration kMemberStatusPause = std::chrono::milliseconds(50);

using Counts = std::unordered_map<Term, std::size_t>;

Term to_term(const Counts& counts) {
  std::vector<Term::Pair> pairs;
  for (const auto& [node, count] : counts) pairs.emplace_back(node, Term::unsigned_integer(count));
  return Term::map(std::move(pairs));
}

// Of one supervisor, as they were counted last.
struct Owned {
  std::shared_ptr<const Ring> ring;
  Instant at{};
  Counts counts;
};

class Overview {
 public:
  Overview(const Node& node, const RingView& ring, const Supervisors& supervisors,
           const OwnerResolver& resolver, SharedFunction<Term(ProcessContext&)> status)
      : node_(node),
        ring_(ring),
        supervisors_(supervisors),
        resolver_(resolver),
        status_(std::move(status)) {}

  void answer(ProcessContext& context, const RpcDone& done) {
    if (context.time().now < ask_again_at_) return done(look(context));
    waiting_.push_back(done);
    if (waiting_.size() > 1) return;
    others_.clear();
    unanswered_ = 1;
    for (const Term& node : ring_.up()) {
      const MemberKind kind = resolver_.kind_of(node);
      if (node == ring_.self() || (kind != MemberKind::native && kind != MemberKind::beam))
        continue;
      ++unanswered_;
      context.erpc(node, atom("supervisorring"), atom("status"), {}, kMemberStatusTimeout,
                   [this, node](ProcessContext& later, const CallResult& result) {
                     if (result.ok && result.value.is_map()) keep(node, result.value);
                     count_answer(later);
                   });
    }
    count_answer(context);
  }

 private:
  void keep(const Term& node, const Term& status) {
    std::vector<Term::Pair> parts;
    for (const char* key : {"supervisors", "health"})
      if (const Term* const part = status.find(key)) parts.emplace_back(atom(key), *part);
    others_.emplace_back(node, Term::map(std::move(parts)));
  }

  void count_answer(ProcessContext& context) {
    if (--unanswered_ > 0) return;
    ask_again_at_ = context.time().now + std::ssize(others_) * kMemberStatusPause;
    const Term overview = look(context);
    for (const RpcDone& done : std::exchange(waiting_, {})) done(overview);
  }

  Term look(ProcessContext& context) {
    Counts owned, moving;
    for (const auto& [name, sup] : supervisors_) {
      if (!sup->manager) continue;
      if (sup->runs() && !sup->flags.on_demand)
        for (const auto& [node, count] : owned_of(name, *sup->manager, context.time().now))
          owned[node] += count;
      for (const auto& [node, count] : sup->manager->report().moving_to(kMaxWaitingCounted))
        moving[node] += count;
    }
    return Term::map({{atom("status"), status_(context)},
                      {atom("kinds"), kinds()},
                      {atom("owned"), to_term(owned)},
                      {atom("moving"), to_term(moving)},
                      {atom("others"), Term::map(others_)},
                      {atom("log"), log()}});
  }

  const Counts& owned_of(const std::string& name, const ChildManager& manager, Instant now) {
    Owned& owned = owned_[name];
    const auto pause =
        std::chrono::duration<double>(static_cast<double>(manager.report().known_children()) /
                                      static_cast<double>(kCountedASecond));
    if (owned.ring != manager.report().placed_by() || now - owned.at >= pause)
      owned = {manager.report().placed_by(), now, manager.report().owned()};
    return owned.counts;
  }

  Term kinds() const {
    std::vector<Term::Pair> kinds;
    for (const Term& node : ring_.nodes()) {
      const char* name = "unknown";
      switch (resolver_.kind_of(node)) {
        case MemberKind::native: name = "native"; break;
        case MemberKind::beam: name = "beam"; break;
        case MemberKind::foreign: name = "foreign"; break;
        case MemberKind::unknown: break;
      }
      kinds.emplace_back(node, atom(name));
    }
    return Term::map(std::move(kinds));
  }

  Term log() const {
    static constexpr const char* kLevels[] = {"debug", "info", "notice", "warning", "error"};
    std::vector<Term> lines;
    for (const LoggedLine& line : node_.recent_log())
      lines.push_back(tuple(integer(line.at / std::chrono::milliseconds(1)),
                            atom(kLevels[static_cast<std::size_t>(line.level)]),
                            Term::binary(line.text)));
    return Term::list(std::move(lines));
  }

  const Node& node_;
  const RingView& ring_;
  const Supervisors& supervisors_;
  const OwnerResolver& resolver_;
  const SharedFunction<Term(ProcessContext&)> status_;
  std::unordered_map<std::string, Owned> owned_;
  std::vector<Term::Pair> others_;
  std::vector<RpcDone> waiting_;  // for the answers of the others
  std::size_t unanswered_ = 0;
  Instant ask_again_at_{};
};

bool has_text(const Term& id, std::string_view text) {
  if (id.is_atom()) return id.atom_name().find(text) != std::string_view::npos;
  if (const auto own = id.as_text()) return own->find(text) != std::string::npos;
  return to_text(id, 300).find(text) != std::string::npos;
}

Term find_children(const Supervisors& supervisors, const std::string& text) {
  std::vector<Term> found;
  std::size_t total = 0;
  const IdReadings typed = read_id_both_ways(text);
  for (const auto& [name, sup] : supervisors) {
    if (!sup->manager) continue;
    for (const Term& id : sup->manager->report().known_ids(kMaxPlanned)) {
      if (!(id == typed.erlang || id == typed.elixir || has_text(id, text)) || ++total > kMaxFound)
        continue;
      const auto owner = sup->manager->routes().owner_of(id);
      found.push_back(tuple(sup->name, id, owner ? *owner : atom("undefined")));
    }
  }
  return Term::map({{atom("total"), Term::unsigned_integer(total)},
                    {atom("children"), Term::list(std::move(found))}});
}

}  // namespace

void define_overview(Node& node, const RingView& ring, const Supervisors& supervisors,
                     const OwnerResolver& resolver, SharedFunction<Term(ProcessContext&)> status) {
  const auto overview =
      std::make_shared<Overview>(node, ring, supervisors, resolver, std::move(status));
  node.define_function("supervisorring", "overview", 0,
                       [overview](ProcessContext& context, std::vector<Term>, RpcDone done) {
                         overview->answer(context, done);
                       });
  node.define_function("supervisorring", "find_children", 1,
                       [&supervisors](ProcessContext&, std::vector<Term> a, RpcDone done) {
                         const auto text = a[0].as_text();
                         if (!text) return done(RpcError{atom("error"), atom("badarg")});
                         done(find_children(supervisors, *text));
                       });
}

}  // namespace supervisorring
