#include "otp/supervisor/child_spec.h"

#include <algorithm>
#include <unordered_set>

namespace supervisorring {

namespace {

// The names of enumerators, in their order.
constexpr const char* kRestartTypes[] = {"permanent", "transient", "temporary"};
constexpr const char* kChildTypes[] = {"worker", "supervisor"};
constexpr const char* kNodeDowns[] = {"ring", "wait"};
constexpr const char* kStrategies[] = {"one_for_one", "one_for_all", "rest_for_one"};
constexpr const char* kRebalances[] = {"join", "drain"};
constexpr const char* kHandoffOrders[] = {"start_first", "stop_first"};
constexpr const char* kOnCrashLoops[] = {"escalate", "backoff"};
constexpr const char* kAutoShutdowns[] = {"never", "any_significant", "all_significant"};

template <class Enum, std::size_t kCount>
bool read_name(const Term& given, const char* const (&names)[kCount], Enum& out) {
  const auto name = std::ranges::find_if(names, [&](const char* n) { return given.is_atom(n); });
  if (name == std::end(names)) return false;
  out = static_cast<Enum>(name - names);
  return true;
}
template <class Enum, std::size_t kCount>
Term name_of(const char* const (&names)[kCount], Enum value) {
  return atom(names[static_cast<std::size_t>(value)]);
}

Term fault(std::string_view tag, const Term& what) { return tuple(atom(tag), what); }

struct RawSpec {
  const Term* id = nullptr;
  const Term* start = nullptr;
  const Term* restart = nullptr;
  const Term* significant = nullptr;
  const Term* shutdown = nullptr;
  const Term* type = nullptr;
  const Term* modules = nullptr;
  const Term* node = nullptr;
  const Term* node_down = nullptr;
};

std::optional<Term> check_start(const Term& start) {
  if (start.is_tuple(3) && start[0].is_atom() && start[1].is_atom() && start[2].is_list())
    return std::nullopt;
  return fault("invalid_mfa", start);
}

std::optional<Term> read_significant(const Term* given, RestartType restart,
                                     std::optional<AutoShutdown> auto_shutdown, bool& out) {
  out = given && given->is_atom("true");
  if (out && auto_shutdown == AutoShutdown::never)
    return fault("bad_combination", list({tuple(atom("auto_shutdown"), atom("never")),
                                          tuple(atom("significant"), atom("true"))}));
  if (out && restart == RestartType::permanent)
    return fault("bad_combination", list({tuple(atom("restart"), atom("permanent")),
                                          tuple(atom("significant"), atom("true"))}));
  if (given && !out && !given->is_atom("false")) return fault("invalid_significant", *given);
  return std::nullopt;
}

std::optional<Term> read_shutdown(const Term* given, ChildSpec& spec) {
  const Term shutdown = given                            ? *given
                        : spec.type == ChildType::worker ? integer(5000)
                                                         : atom("infinity");
  if (shutdown.is_atom("brutal_kill")) {
    spec.shutdown = ShutdownKind::brutal_kill;
  } else if (shutdown.is_atom("infinity")) {
    spec.shutdown = ShutdownKind::infinity;
  } else if (shutdown.is_integer() && !shutdown.is_negative()) {
    spec.shutdown = ShutdownKind::timeout;
    spec.shutdown_ms = std::chrono::milliseconds(shutdown.as_int64().value_or(INT64_MAX));
  } else {
    return fault("invalid_shutdown", shutdown);
  }
  return std::nullopt;
}

// Where nothing is said. One list for all children of a module.
Term modules_of(const Term& module) {
  static thread_local Term last;
  if (last.is_nil() || last[0] != module) last = list({module});
  return last;
}

std::optional<Term> check_modules(const Term& modules) {
  if (modules.is_atom("dynamic")) return std::nullopt;
  if (!modules.is_list()) return fault("invalid_modules", modules);
  for (const Term& module : modules.elements())
    if (!module.is_atom()) return fault("invalid_module", module);
  if (!modules.is_proper_list()) return fault("invalid_modules", modules);
  return std::nullopt;
}

std::optional<Term> read_node(const RawSpec& raw, ChildSpec& spec) {
  if (raw.node && !raw.node->is_atom()) return fault("invalid_node", *raw.node);
  if (raw.node && !raw.node->is_atom("undefined") && !raw.node->is_atom("nil"))
    spec.node = *raw.node;
  if (raw.node_down && !read_name(*raw.node_down, kNodeDowns, spec.node_down))
    return fault("invalid_node_down", *raw.node_down);
  if (spec.node_down != NodeDown::ring && !spec.is_pinned())
    return fault("bad_combination", list({tuple(atom("node"), atom("undefined")),
                                          tuple(atom("node_down"), *raw.node_down)}));
  return std::nullopt;
}

OrReason<ChildSpec> check_raw(const RawSpec& raw, std::optional<AutoShutdown> auto_shutdown) {
  if (!raw.id) return atom("missing_id");
  if (!raw.start) return atom("missing_start");
  ChildSpec spec;
  spec.id = *raw.id;
  spec.start = *raw.start;
  if (auto wrong = check_start(spec.start)) return *wrong;
  if (raw.restart && !read_name(*raw.restart, kRestartTypes, spec.restart))
    return fault("invalid_restart_type", *raw.restart);
  if (auto wrong = read_significant(raw.significant, spec.restart, auto_shutdown, spec.significant))
    return *wrong;
  if (raw.type && !read_name(*raw.type, kChildTypes, spec.type))
    return fault("invalid_child_type", *raw.type);
  if (auto wrong = read_shutdown(raw.shutdown, spec)) return *wrong;
  spec.modules = raw.modules ? *raw.modules : modules_of(spec.start[0]);
  if (auto wrong = check_modules(spec.modules)) return *wrong;
  if (auto wrong = read_node(raw, spec)) return *wrong;
  return spec;
}

// Specs up to the first fault; ids unique. Items for which `other` returns true are not child
// specs.
template <class Other>
OrReason<SharedSpecs> check_list(const Term& specs, std::optional<AutoShutdown> auto_shutdown,
                                 Other other) {
  SharedSpecs children;
  std::unordered_set<Term> ids;
  children.reserve(specs.elements().size());
  ids.reserve(specs.elements().size());
  for (const Term& item : specs.elements()) {
    if (other(item)) continue;
    auto checked = check_child_spec(item, auto_shutdown);
    if (auto* reason = std::get_if<Term>(&checked)) return *reason;
    auto& spec = std::get<ChildSpec>(checked);
    if (!ids.insert(spec.id).second) return fault("duplicate_child_name", spec.id);
    children.emplace_back(std::move(spec));
  }
  if (!specs.is_proper_list()) return fault("invalid_child_spec", specs.tail());
  return children;
}

// Returns false unless the flag is absent, `infinity` or positive.
template <class Limit>
bool read_limit(const Term* given, std::optional<Limit>& out) {
  if (!given || given->is_atom("infinity")) return true;
  const std::int64_t number = given->as_int64().value_or(0);
  if (number > 0) out.emplace(number);
  return number > 0;
}

std::optional<Term> read_on_demand(const Term& flags, std::optional<OnDemand>& out) {
  const Term* const module = flags.is_map() ? flags.find("on_demand") : nullptr;
  if (!module) return std::nullopt;
  if (!module->is_atom()) return fault("invalid_on_demand", *module);
  out = OnDemand{.module = *module, .hides_nothing = flags.find("hides_nothing") != nullptr};
  if (!read_limit(flags.find("passivate_after"), out->passivate_after))
    return fault("invalid_passivate_after", flags.at("passivate_after"));
  if (!read_limit(flags.find("max_active"), out->max_active))
    return fault("invalid_max_active", flags.at("max_active"));
  return std::nullopt;
}

}  // namespace

ChildSpec OnDemand::spec_for(const Term& id) const {
  const Term after = passivate_after ? integer(passivate_after->count()) : atom("infinity");
  return {
      .id = id,
      .start = tuple(atom("supervisorring_server"), atom("start_link"), list({module, id, after})),
      .restart = RestartType::transient,
      .modules = modules_of(module)};
}

OrReason<ChildSpec> check_child_spec(const Term& spec, std::optional<AutoShutdown> auto_shutdown) {
  RawSpec raw;
  if (spec.is_map()) {
    raw = {spec.find("id"),          spec.find("start"),    spec.find("restart"),
           spec.find("significant"), spec.find("shutdown"), spec.find("type"),
           spec.find("modules"),     spec.find("node"),     spec.find("node_down")};
  } else if (spec.is_tuple(6)) {
    raw = {&spec[0], &spec[1], &spec[2], nullptr, &spec[3], &spec[4], &spec[5]};
  } else {
    return fault("invalid_child_spec", spec);
  }
  return check_raw(raw, auto_shutdown);
}

Term check_childspecs(const Term& specs) {
  if (!specs.is_list()) return tuple(atom("error"), fault("badarg", specs));
  const auto checked = check_list(specs, std::nullopt, [](const Term&) { return false; });
  if (auto* reason = std::get_if<Term>(&checked)) return tuple(atom("error"), *reason);
  return atom("ok");
}

Term to_term(RestartType type) { return name_of(kRestartTypes, type); }
Term to_term(ChildType type) { return name_of(kChildTypes, type); }
Term to_term(Strategy strategy) { return name_of(kStrategies, strategy); }
Term to_term(AutoShutdown auto_shutdown) { return name_of(kAutoShutdowns, auto_shutdown); }

Term shutdown_of(const ChildSpec& spec) {
  if (spec.shutdown == ShutdownKind::brutal_kill) return atom("brutal_kill");
  if (spec.shutdown == ShutdownKind::infinity) return atom("infinity");
  return integer(spec.shutdown_ms.count());
}

Term to_tuple(const ChildSpec& spec) {
  return tuple(spec.id, spec.start, to_term(spec.restart), shutdown_of(spec), to_term(spec.type),
               spec.modules);
}

Term to_map(const ChildSpec& spec) {
  const Term start = spec.restart == RestartType::temporary
                         ? tuple(spec.start[0], spec.start[1], atom("undefined"))
                         : spec.start;
  std::vector<Term::Pair> pairs{{atom("id"), spec.id},
                                {atom("start"), start},
                                {atom("restart"), to_term(spec.restart)},
                                {atom("significant"), Term::boolean(spec.significant)},
                                {atom("shutdown"), shutdown_of(spec)},
                                {atom("type"), to_term(spec.type)},
                                {atom("modules"), spec.modules}};
  if (spec.is_pinned()) pairs.emplace_back(atom("node"), spec.node);
  if (spec.node_down != NodeDown::ring)
    pairs.emplace_back(atom("node_down"), name_of(kNodeDowns, spec.node_down));
  return Term::map(std::move(pairs));
}

Term to_child_record(const ChildSpec& spec, const Term& pid) {
  return tuple(atom("child"), pid, spec.id, spec.start, to_term(spec.restart),
               Term::boolean(spec.significant), shutdown_of(spec), to_term(spec.type),
               spec.modules);
}

OrReason<SupervisorFlags> check_flags(const Term& flags) {
  Term strategy = atom("one_for_one"), intensity = integer(1), period = integer(5),
       auto_shutdown = atom("never"), members = atom("all"), max_children = atom("infinity"),
       rebalance = atom("join"), handoff = atom("nil"), on_crash_loop = atom("escalate");
  if (flags.is_tuple(3)) {
    strategy = flags[0], intensity = flags[1], period = flags[2];
  } else if (flags.is_map()) {
    const auto take = [&](std::string_view key, Term& into) {
      if (const Term* given = flags.find(key)) into = *given;
    };
    take("strategy", strategy), take("intensity", intensity), take("period", period),
        take("auto_shutdown", auto_shutdown), take("members", members),
        take("max_children", max_children), take("rebalance", rebalance), take("handoff", handoff),
        take("on_crash_loop", on_crash_loop);
  } else {
    return fault("invalid_type", flags);
  }
  SupervisorFlags out;
  if (!read_name(strategy, kStrategies, out.strategy)) return fault("invalid_strategy", strategy);
  if (!intensity.is_integer() || intensity.is_negative())
    return fault("invalid_intensity", intensity);
  if (!period.is_integer() || period.is_negative() || period == integer(0))
    return fault("invalid_period", period);
  out.intensity = intensity.as_int64().value_or(INT64_MAX);
  out.period = period.as_int64().value_or(INT64_MAX);
  if (!read_name(auto_shutdown, kAutoShutdowns, out.auto_shutdown))
    return fault("invalid_auto_shutdown", auto_shutdown);
  auto owners = read_owner_set(members);
  if (!owners) return fault("invalid_members", members);
  out.members = std::move(*owners);
  if (max_children.is_integer() && !max_children.is_negative())
    out.max_children = static_cast<std::uint64_t>(max_children.as_int64().value_or(INT64_MAX));
  else if (!max_children.is_atom("infinity")) return fault("invalid_max_children", max_children);
  if (!read_name(rebalance, kRebalances, out.rebalance))
    return fault("invalid_rebalance", rebalance);
  if (!handoff.is_atom("nil") && !read_name(handoff, kHandoffOrders, out.handoff.emplace()))
    return fault("invalid_handoff", handoff);
  if (!read_name(on_crash_loop, kOnCrashLoops, out.on_crash_loop))
    return fault("invalid_on_crash_loop", on_crash_loop);
  if (auto wrong = read_on_demand(flags, out.on_demand)) return *wrong;
  if (out.on_demand && !flags.find("on_crash_loop")) out.on_crash_loop = OnCrashLoop::backoff;
  return out;
}

Term to_term(const SupervisorFlags& flags) {
  std::vector<Term::Pair> pairs{{atom("strategy"), to_term(flags.strategy)},
                                {atom("intensity"), integer(flags.intensity)},
                                {atom("period"), integer(flags.period)},
                                {atom("auto_shutdown"), to_term(flags.auto_shutdown)}};
  if (!flags.members.is_all()) pairs.emplace_back(atom("members"), to_term(flags.members));
  if (flags.max_children)
    pairs.emplace_back(atom("max_children"), Term::unsigned_integer(*flags.max_children));
  if (flags.rebalance != Rebalance::join)
    pairs.emplace_back(atom("rebalance"), name_of(kRebalances, flags.rebalance));
  if (flags.handoff) pairs.emplace_back(atom("handoff"), name_of(kHandoffOrders, *flags.handoff));
  if (flags.on_crash_loop != OnCrashLoop::escalate || flags.on_demand)
    pairs.emplace_back(atom("on_crash_loop"), name_of(kOnCrashLoops, flags.on_crash_loop));
  if (const auto& on_demand = flags.on_demand) {
    pairs.emplace_back(atom("on_demand"), on_demand->module);
    if (on_demand->passivate_after)
      pairs.emplace_back(atom("passivate_after"), integer(on_demand->passivate_after->count()));
    if (on_demand->max_active)
      pairs.emplace_back(atom("max_active"), Term::unsigned_integer(*on_demand->max_active));
  }
  return Term::map(std::move(pairs));
}

OrReason<SupervisorInit> check_init(const Term& module, const Term& returned) {
  if (returned.is_atom("ignore")) return returned;
  if (!returned.is_tagged("ok", 2) || !returned[1].is_tuple(2))
    return fault("bad_return", tuple(module, atom("init"), returned));
  auto flags = check_flags(returned[1][0]);
  if (auto* reason = std::get_if<Term>(&flags)) return fault("supervisor_data", *reason);
  SupervisorInit init;
  init.flags = std::get<SupervisorFlags>(flags);
  const Term& specs = returned[1][1];
  if (!specs.is_list()) return fault("start_spec", fault("invalid_child_spec", specs));
  if (init.flags.on_demand && specs.size() > 0)
    return fault("start_spec", fault("on_demand_takes_no_children", specs));
  const auto is_handler = [&](const Term& item) {
    if (!item.is_tagged("dyn_child_handler", 2) || !item[1].is_atom()) return false;
    init.handlers.push_back(item[1]);
    return true;
  };
  auto children = check_list(specs, init.flags.auto_shutdown, is_handler);
  if (auto* reason = std::get_if<Term>(&children)) return fault("start_spec", *reason);
  init.children = std::move(std::get<SharedSpecs>(children));
  return init;
}

StartTarget start_target(const ChildSpec& spec) {
  const Term& module = spec.start[0];
  const Term& function = spec.start[1];
  if (spec.is_on_demand() && spec.start[2].size() == 3 && spec.start[2][0].is_atom())
    return {spec.start[2][0], function};
  const bool generic = module.is_atom("gen_server") || module.is_atom("Elixir.GenServer");
  if (!generic || !(function.is_atom("start_link") || function.is_atom("start")))
    return {module, function};
  const auto arguments = spec.start[2].elements();
  // gen_server:start_link({local, Name}, Module, Args, Options) | (Module, Args, Options);
  // GenServer: (Module, Arg[, Options])
  const std::size_t at = module.is_atom("gen_server") && arguments.size() == 4 ? 1 : 0;
  if (arguments.size() <= at || !arguments[at].is_atom()) return {module, function};
  return {arguments[at], atom("start_link")};
}

WorkerSpec::operator Term() const {
  const Term the_module = atom(module);
  std::vector<Term> arguments;
  if (id.is_atom()) arguments.push_back(tuple(atom("local"), id));
  for (const Term& each : {the_module, argument, Term()}) arguments.push_back(each);
  return tuple(id, tuple(atom("gen_server"), atom("start_link"), Term::list(std::move(arguments))),
               to_term(restart), integer(shutdown.count()), atom("worker"), list({the_module}));
}

}  // namespace supervisorring
