// A worker that instantiates the templates of the public headers, for statics.sh. Each of its types
// has "Own" in its name.
#include <supervisorring/actor_asio.h>
#include <supervisorring/child_ref.h>
#include <supervisorring/durable.h>
#include <supervisorring/expected.h>
#include <supervisorring/stream.h>

#include <set>

using namespace supervisorring;

enum class OwnEnum : std::uint8_t { fresh, paid };
SR_ENUM(OwnEnum, fresh, paid);
SR_RENAME(OwnEnum::fresh, "new");

struct OwnStruct {
  OwnEnum phase = OwnEnum::fresh;
};
SR_STRUCT(OwnStruct, "Elixir.Order", phase);

struct OwnMap {
  std::optional<OwnStruct> order;
};
SR_MAP(OwnMap, order);

struct OwnKeywords {
  int limit = 0;
};
SR_KEYWORDS(OwnKeywords, limit);

// libstdc++ visits a variant of so many alternatives through a static table.
template <std::size_t... Size>
using Wide = std::variant<OwnStruct, std::array<int, Size>...>;

struct OwnState {
  std::vector<OwnMap> orders;
  std::map<OwnEnum, std::set<OwnEnum>> next;
  std::tuple<OwnKeywords, Wide<1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12>> rest;
};
SR_STATE(OwnState, 2, orders, next, rest);

struct OwnStructState {
  int count = 0;
};
SR_STRUCT_STATE(OwnStructState, "Elixir.Count", 2, count);

struct OwnActor final : Actor<OwnActor, OwnState> {
  void setup(OwnKeywords options) { std::get<OwnKeywords>(state.rest) = options; }
  Expected<OwnState> replace(OwnState next) { return std::exchange(state, std::move(next)); }
  Task<OwnMap> last() {
    co_return co_await offload([this] { return state.orders.back(); });
  }
  Task<void> list(Stream<OwnMap> out) {
    for (const OwnMap& order : state.orders) co_await out.emit(order);
  }
};
SR_HANDLERS(OwnActor, replace, last, list);

struct OwnCaller : Actor<OwnCaller, OwnStructState> {
  OwnStructState upgrade(std::int64_t /*version*/, const Term& /*old*/) { return state; }
  Task<OwnMap> ask() {
    const ChildRef<OwnActor> other("orders", state.count);
    co_return co_await other.call<&OwnActor::last>();
  }
};
SR_HANDLERS(OwnCaller, ask);

// The marks must not warn of a type without linkage.
namespace {
struct OwnLocalState {
  std::variant<int, OwnStruct> value;
};
SR_STRUCT_STATE(OwnLocalState, "Elixir.Local", 1, value);

struct OwnLocal : Actor<OwnLocal, OwnLocalState> {
  std::variant<int, OwnLocalState> get() const { return state; }
};
SR_HANDLERS(OwnLocal, get);
}  // namespace

// A program may bring its own order and hash of a Pid.
namespace supervisorring {
bool operator<(const Pid& a, const Pid& b) { return a.term().pid_id() < b.term().pid_id(); }
}  // namespace supervisorring
template <>
struct std::hash<Pid> {
  std::size_t operator()(const Pid& pid) const { return pid.term().hash(); }
};

struct OwnRoom : Actor<OwnRoom> {
  static std::size_t count(const std::set<Pid>& all) { return all.size(); }
  static std::size_t sum(const std::unordered_map<Pid, int>& all) { return all.size(); }
};
SR_HANDLERS(OwnRoom, count, sum);
SR_RENAME(&OwnRoom::count, "count?");

SUPERVISORRING_WORKERS(registry) {
  registry.add<OwnRoom>("room");
  registry.add<OwnLocal>("local");
  registry.add<OwnActor>("actor");
  registry.add<OwnCaller>("caller");
}
