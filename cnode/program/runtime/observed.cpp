#include "program/runtime/observed.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <thread>
#include <unordered_map>

#include "otp/node/limits.h"
#include "program/system/system.h"
#include "supervisorring/version.h"

namespace supervisorring {
namespace {

constexpr const char* kDashboard = "Elixir.Phoenix.LiveDashboard.SystemInfo";

using Observe = std::function<Term(ProcessContext&, const std::vector<Term>& arguments)>;

struct Observed {
  Term pid, name;  // [] for none
};

class Observation : public std::enable_shared_from_this<Observation> {
 public:
  explicit Observation(Node& node) : node_(node) {}

  void define();

 private:
  void define(const char* module, const char* function, std::size_t arity, Observe answer) {
    node_.define_function(module, function, arity,
                          [self = shared_from_this(), answer = std::move(answer)](
                              ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
                            done(answer(context, arguments));
                          });
  }
  // What a function of the node says that answers at once; [] if it fails.
  Term ask(ProcessContext& context, const char* function, std::vector<Term> arguments = {}) const {
    Term said;
    const RpcFunction& body = *node_.function(atom("erlang"), atom(function), arguments.size());
    body(context, std::move(arguments), [&said](const std::variant<Term, RpcError>& answer) {
      if (const Term* const term = std::get_if<Term>(&answer)) said = *term;
    });
    return said;
  }
  std::vector<Observed> processes(ProcessContext&) const;
  Term uptime_ms(ProcessContext& context) const {
    return integer((context.time().now - started_) / std::chrono::milliseconds(1));
  }
  Term count() const { return Term::unsigned_integer(node_.process_count()); }

  Term sys_info(ProcessContext&) const;
  void define_observer();
  Term usage(ProcessContext&) const;
  Term dashboard_processes(ProcessContext&, const Term& search, const Term& limit) const;
  Term dashboard_process(ProcessContext&, const Term& pid) const;
  void define_dashboard();

  Node& node_;
  Instant started_{};
};

std::vector<Observed> Observation::processes(ProcessContext& context) const {
  std::unordered_map<Term, Term> names;
  const Term registered = ask(context, "registered");
  for (const Term& name : registered.elements())
    names.emplace(ask(context, "whereis", {name}), name);
  std::vector<Observed> observed;
  const Term pids = ask(context, "processes");
  for (const Term& pid : pids.elements().first(std::min(pids.size(), kMaxObserved))) {
    const auto name = names.find(pid);
    observed.push_back({pid, name == names.end() ? Term() : name->second});
  }
  return observed;
}

// ---- observer -----------------------------------------------------------------------------------

Term Observation::sys_info(ProcessContext& context) const {
  const Term processors = integer(std::thread::hardware_concurrency()),
             memory = integer(os::resident_bytes());
  return list({tuple(atom("uptime"), uptime_ms(context)),
               tuple(atom("otp_release"), Term::string(std::string("ringnode ") + kVersion)),
               tuple(atom("wordsize_internal"), integer(sizeof(void*))),
               tuple(atom("wordsize_external"), integer(sizeof(void*))),
               tuple(atom("logical_processors"), processors), tuple(atom("process_count"), count()),
               tuple(atom("process_limit"), integer(kMaxProcesses)), tuple(atom("total"), memory),
               tuple(atom("processes"), memory),
               // An allocator that is switched off. Without any, observer divides by zero.
               tuple(atom("alloc_info"), list({tuple(atom("none"), Term::boolean(false))}))});
}

void Observation::define_observer() {
  const char* const observer = "observer_backend";
  define(observer, "sys_info", 0, [this](auto& context, auto&) { return sys_info(context); });
  // Runs in a process that observer has spawned. Its record is etop_proc_info.
  define(observer, "procs_info", 1, [this](ProcessContext& context, const auto& to) {
    std::vector<Term> rows;
    const Term zero = integer(0);
    for (const auto& [pid, name] : processes(context))
      rows.push_back(tuple(atom("etop_proc_info"), pid, zero, zero,
                           name.is_atom() ? name : atom("process"), zero,
                           tuple(atom("ringnode"), atom("process"), zero), zero));
    context.send(to[0], tuple(atom("procs_info"), context.self(), Term::list(std::move(rows))));
    return atom("ok");
  });
  for (const auto& [function, arity] : std::initializer_list<std::pair<const char*, std::size_t>>{
           {"get_port_list", 0}, {"get_socket_list", 0}, {"socket_info", 0}, {"get_table_list", 2}})
    define(observer, function, arity, [](auto&, auto&) { return Term::nil(); });
  // The log, and the choice of a module to trace.
  define("application", "which_applications", 0, [](auto&, auto&) { return Term::nil(); });
  define("code", "all_loaded", 0, [](auto&, auto&) { return Term::nil(); });
  // Would send figures for the load charts again and again.
  define(observer, "fetch_stats", 2, [](auto&, auto&) { return atom("ok"); });
  // The window of a process. As of one without a label (OTP 27) that is no gen_server, whose state
  // would be asked for.
  define("proc_lib", "get_label", 1, [](auto&, auto&) { return atom("undefined"); });
  define("proc_lib", "translate_initial_call", 1,
         [](auto&, auto&) { return tuple(atom("proc_lib"), atom("init_p"), integer(5)); });
  // The page of applications talks to a process that tells it of changes: there are none.
  define("appmon_info", "start_link2", 3, [this](ProcessContext& context, auto&) {
    return tuple(atom("ok"), ask(context, "whereis", {atom("net_kernel")}));
  });
  define("erlang", "function_exported", 3, [this](auto&, const auto& a) {
    const auto arity = a[2].as_int64().value_or(-1);
    return Term::boolean(arity >= 0 &&
                         node_.function(a[0], a[1], static_cast<std::size_t>(arity)) != nullptr);
  });
}

// ---- Phoenix LiveDashboard ----------------------------------------------------------------------

Term Observation::usage(ProcessContext& context) const {
  const Term memory = integer(os::resident_bytes()), zero = integer(0);
  return Term::map({{atom("atoms"), zero},
                    {atom("ports"), zero},
                    {atom("processes"), count()},
                    {atom("io"), tuple(zero, zero)},
                    {atom("uptime"), uptime_ms(context)},
                    {atom("total_run_queue"), zero},
                    {atom("cpu_run_queue"), zero},
                    {atom("memory"), Term::map({{atom("total"), memory},
                                                {atom("process"), memory},
                                                {atom("atom"), zero},
                                                {atom("binary"), zero},
                                                {atom("code"), zero},
                                                {atom("ets"), zero},
                                                {atom("other"), zero}})}});
}

Term Observation::dashboard_processes(ProcessContext& context, const Term& search,
                                      const Term& limit) const {
  const std::string text = search.is_binary() ? std::string(search.bytes()) : "";  // or nil
  const auto most =
      static_cast<std::size_t>(std::max<std::int64_t>(0, limit.as_int64().value_or(0)));
  const Term zero = integer(0);
  std::vector<Term> rows;
  std::int64_t found = 0;
  for (const auto& [pid, name] : processes(context)) {
    const std::string shown = name.is_atom() ? std::string(name.atom_name()) : "process";
    std::string lower = shown;
    std::ranges::transform(lower, lower.begin(), [](unsigned char c) { return std::tolower(c); });
    if (lower.find(text) == std::string::npos) continue;
    ++found;
    if (rows.size() == most) continue;
    rows.push_back(
        list({tuple(atom("pid"), pid), tuple(atom("name_or_initial_call"), binary(shown)),
              tuple(atom("reductions_diff"), zero), tuple(atom("memory"), zero),
              tuple(atom("reductions"), zero), tuple(atom("message_queue_len"), zero),
              tuple(atom("current_function"), tuple(atom("ringnode"), atom("process"), zero))}));
  }
  return tuple(Term::list(std::move(rows)), text.empty() ? count() : integer(found), Term::map({}));
}

Term Observation::dashboard_process(ProcessContext& context, const Term& pid) const {
  const Term asked = list({atom("registered_name"), atom("links"), atom("monitors"),
                           atom("monitored_by"), atom("trap_exit")});
  const Term info = ask(context, "process_info", {pid, asked});
  if (!info.is_list() || info.is_nil()) return atom("error");
  std::vector<Term> shown = {tuple(atom("ancestors"), Term::nil())};
  for (const Term& item : info.elements()) {
    std::vector<Term> monitored;  // without their kind
    if (item[0].is_atom("monitors"))
      for (const Term& monitor : item[1].elements()) monitored.push_back(monitor[1]);
    // NOLINTNEXTLINE(performance-move-const-arg): Term::list takes the vector by value
    shown.push_back(monitored.empty() ? item : tuple(item[0], Term::list(std::move(monitored))));
  }
  return tuple(atom("ok"), Term::list(std::move(shown)));
}

void Observation::define_dashboard() {
  // It sends its module to a node that does not run it. The functions here answer instead.
  define("code", "is_loaded", 1, [](auto&, auto&) { return Term::boolean(false); });
  define("code", "load_binary", 3, [](auto&, const auto& a) {
    return a[0].is_atom(kDashboard) ? tuple(atom("module"), a[0])
                                    : tuple(atom("error"), atom("badfile"));
  });
  define(kDashboard, "capabilities_callback", 1, [](auto&, auto&) {
    return Term::map({{atom("system_info"), binary("")},
                      {atom("dashboard_running?"), Term::boolean(false)},
                      {atom("applications"), Term::nil()},
                      {atom("modules"), Term::nil()},
                      {atom("processes"), Term::nil()}});
  });
  define(kDashboard, "info_callback", 2, [this](ProcessContext& context, auto&) {
    const Term none = binary("None"), version = binary(std::string("ringnode ") + kVersion);
    return Term::map(
        {{atom("system_info"), Term::map({{atom("banner"), version},
                                          {atom("elixir_version"), none},
                                          {atom("phoenix_version"), none},
                                          {atom("app_version"), none},
                                          {atom("system_architecture"), binary("Linux")}})},
         {atom("system_limits"), Term::map({{atom("atoms"), integer(1)},
                                            {atom("ports"), integer(1)},
                                            {atom("processes"), integer(kMaxProcesses)}})},
         {atom("system_usage"), usage(context)},
         {atom("environment"), Term::nil()}});
  });
  define(kDashboard, "usage_callback", 0, [this](auto& context, auto&) { return usage(context); });
  define(kDashboard, "processes_callback", 5,
         [this](auto& context, const auto& a) { return dashboard_processes(context, a[0], a[3]); });
  for (const char* page :
       {"ets_callback", "sockets_callback", "ports_callback", "applications_info_callback"})
    define(kDashboard, page, 4, [](auto&, auto&) { return tuple(Term::nil(), integer(0)); });
  define(kDashboard, "process_info_callback", 1,
         [this](auto& context, const auto& a) { return dashboard_process(context, a[0]); });
  for (const char* detail : {"ets_info_callback", "app_tree_callback"})
    define(kDashboard, detail, 1, [](auto&, auto&) { return atom("error"); });
  define(kDashboard, "memory_allocators_callback", 1,
         [](auto&, auto&) { return tuple(Term::nil(), Term::map({})); });
  define("Elixir.Ecto.Repo", "all_running", 0, [](auto&, auto&) { return Term::nil(); });
}

void Observation::define() {
  node_.at_start([self = shared_from_this()](ProcessContext& context) {
    self->started_ = context.time().now;
  });
  define_observer();
  define_dashboard();
}

}  // namespace

void let_be_observed(Node& node) { std::make_shared<Observation>(node)->define(); }

}  // namespace supervisorring
