// Child specs and supervisor flags: reading, checking, writing.
//
// Follows OTP 25's supervisor:check_childspecs/1 and the return values of its init/1. What is
// refused is answered with OTP's own term, e.g. {invalid_restart_type, What}. Where several things
// are wrong, the same one is named as by OTP. See test/compat/golden/childspecs-otp25.txt.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "otp/supervisor/owner_set.h"
#include "supervisorring/specs.h"
#include "supervisorring/term.h"

namespace supervisorring {

enum class ChildType : std::uint8_t { worker, supervisor };
enum class ShutdownKind : std::uint8_t { brutal_kill, timeout, infinity };
// Where a child with a `node` runs while that one owns nothing: on another member, or nowhere.
enum class NodeDown : std::uint8_t { ring, wait };

struct ChildSpec {
  Term id;
  Term start;  // {Module, Function, Arguments}
  RestartType restart = RestartType::permanent;
  bool significant = false;
  NodeDown node_down = NodeDown::ring;
  bool in_list = false;  // the members' list has it, and gives it again to whoever asks
  ChildType type = ChildType::worker;
  ShutdownKind shutdown = ShutdownKind::timeout;
  std::chrono::milliseconds shutdown_ms{5000};  // for ShutdownKind::timeout
  Term modules;                                 // dynamic or a list of atoms
  Term node;                                    // the member that it is pinned to; []: none
  bool is_pinned() const { return node.is_atom(); }
  // No list names it: a request starts it, and its saved state outlasts it.
  bool is_on_demand() const {
    return start.is_tuple(3) && start[0].is_atom("supervisorring_server");
  }
  bool operator==(const ChildSpec&) const = default;
};

// erlang:send_after's limit: no shutdown waits longer than 49.7 days, whatever the spec says.
inline constexpr std::chrono::milliseconds kMostShutdownMs{4'294'967'295};

// One spec for all who keep it: the child manager, the supervisor, effects. It never changes.
// REQUIRES: only the node's thread copies it, since the count is not atomic.
class SharedSpec {
 public:
  SharedSpec() = default;
  SharedSpec(ChildSpec spec) : held_(new Held{std::move(spec), 1}) {}
  SharedSpec(const SharedSpec& other) : held_(other.held_) {
    if (held_) ++held_->count;
  }
  SharedSpec(SharedSpec&& other) noexcept : held_(std::exchange(other.held_, nullptr)) {}
  SharedSpec& operator=(SharedSpec other) noexcept {
    std::swap(held_, other.held_);
    return *this;
  }
  ~SharedSpec() {
    if (held_ && --held_->count == 0) delete held_;
  }

  explicit operator bool() const { return held_ != nullptr; }
  const ChildSpec& operator*() const { return held_->spec; }
  const ChildSpec* operator->() const { return &held_->spec; }
  bool is(const SharedSpec& other) const { return held_ == other.held_; }

 private:
  struct Held {
    const ChildSpec spec;
    std::uint32_t count;
  };
  Held* held_ = nullptr;
};

class SharedSpecs : public std::vector<SharedSpec> {
 public:
  SharedSpecs() = default;
  SharedSpecs(const std::vector<ChildSpec>& specs)
      : std::vector<SharedSpec>(specs.begin(), specs.end()) {}
  SharedSpecs(std::initializer_list<ChildSpec> specs)
      : std::vector<SharedSpec>(specs.begin(), specs.end()) {}
};

// A value, or the term that OTP answers (the What of {error, What}).
template <class T>
using OrReason = std::variant<T, Term>;

// When children that were added move: as soon as a member joins, or only while theirs is drained,
// leaves or is down.
enum class Rebalance : std::uint8_t { join, drain };
// Whether the new instance of a child that moves starts before the old one stops, or after.
enum class HandoffOrder : std::uint8_t { start_first, stop_first };
// What follows when the restart intensity is exceeded: the supervisor ends, or the child waits.
enum class OnCrashLoop : std::uint8_t { escalate, backoff };
enum class AutoShutdown : std::uint8_t { never, any_significant, all_significant };

// One spec, a 6-tuple or a map. `auto_shutdown`: of its supervisor; nullopt: not known yet.
OrReason<ChildSpec> check_child_spec(const Term& spec, std::optional<AutoShutdown> auto_shutdown);
// supervisor:check_childspecs/1: ok or {error, Reason}.
Term check_childspecs(const Term& specs);

// {Id, Start, Restart, Shutdown, Type, Modules}
Term to_tuple(const ChildSpec& spec);
// The id in a spec that nobody has checked yet; null: there is none.
inline const Term* id_in(const Term& spec) {
  return spec.is_map() ? spec.find("id") : spec.is_tuple(6) ? &spec[0] : nullptr;
}
// As supervisor:get_childspec/2 gives it. OTP keeps no arguments of a temporary child: they are
// `undefined`.
Term to_map(const ChildSpec& spec);
// OTP's #child{} record, the second half of {error, {Reason, Child}} when a start fails.
Term to_child_record(const ChildSpec& spec, const Term& pid);

Term to_term(RestartType);
Term to_term(ChildType);
Term shutdown_of(const ChildSpec& spec);  // a number of milliseconds, infinity or brutal_kill

// Of a supervisor whose children start with their first request.
struct OnDemand {
  Term module;
  std::optional<std::chrono::milliseconds> passivate_after = {};  // nullopt: never
  std::optional<std::uint64_t> max_active = {};                   // on one member
  // The shim sets the flag `hides_nothing` if it has the module, and that has no format_status/1.
  bool hides_nothing = false;

  // Its start is {supervisorring_server, start_link, [Module, Id, PassivateAfter]}.
  ChildSpec spec_for(const Term& id) const;
};

// The supervisor's {Strategy, MaxR, MaxT}, or OTP's flag map, in which `members` may say who owns
// its children, `max_children` how many of them one member starts when it is asked to, and
// `rebalance` when they move.
struct SupervisorFlags {
  std::int64_t intensity = 1;  // restarts
  std::int64_t period = 5;     // seconds
  AutoShutdown auto_shutdown = AutoShutdown::never;
  Strategy strategy = Strategy::one_for_one;
  OwnerSet members = {};
  std::optional<std::uint64_t> max_children = {};  // nullopt: any number
  Rebalance rebalance = Rebalance::join;
  std::optional<HandoffOrder> handoff;  // Without a choice, it depends on the child.
  OnCrashLoop on_crash_loop = OnCrashLoop::escalate;
  std::optional<OnDemand> on_demand = {};
};
// The reason is OTP's, as {invalid_strategy, S}, or {invalid_members, M} and the like.
// simple_one_for_one is an invalid strategy here: its children have no ids, so no owners.
OrReason<SupervisorFlags> check_flags(const Term& flags);
Term to_term(const SupervisorFlags& flags);  // OTP's flag map, with ours where they say something
Term to_term(Strategy);
Term to_term(AutoShutdown);

// What init/1 returned, taken apart.
struct SupervisorInit {
  SupervisorFlags flags;
  SharedSpecs children;        // in the order given, ids unique
  std::vector<Term> handlers;  // modules, in the order given
};
// `returned`: {ok, {Flags, Specs}}. Among the specs may be {dyn_child_handler, Module}, a module
// that names more children. The reason is `ignore`, or what OTP's supervisor stops with:
// {bad_return, {Module, init, Returned}}, {supervisor_data, Reason}, {start_spec, Reason}.
OrReason<SupervisorInit> check_init(const Term& module, const Term& returned);

// The {Module, Function} under which a native factory starts this child. For gen_server:start_link
// and 'Elixir.GenServer':start_link it is the callback module and start_link.
struct StartTarget {
  Term module;
  Term function;
};
StartTarget start_target(const ChildSpec& spec);

}  // namespace supervisorring
