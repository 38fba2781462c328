// The classes of twin_SUITE. twin_states.exs makes the states of Shop.
#include "supervisorring/actor.h"
#include "supervisorring/child_ref.h"

using namespace supervisorring;

enum class Phase { fresh, paid };
SR_ENUM(Phase, fresh, paid);
SR_RENAME(Phase::fresh, "new");

struct Owner {
  std::string name;
  std::optional<std::string> email;
  bool is_admin = false;
};
SR_MAP(Owner, name, email, is_admin);
SR_RENAME(&Owner::is_admin, "admin?");

struct Item {
  Phase phase = Phase::fresh;
  std::variant<double, std::int64_t> price;
  std::set<Atom> tags;
};
SR_STRUCT(Item, "Elixir.TwinItem", phase, price, tags);

struct Limits {
  std::chrono::milliseconds wait{5};
  float ratio = 1;
};
SR_KEYWORDS(Limits, wait, ratio);

// It counts how often a state is encoded in this program.
struct Opaque {
  static inline std::atomic<std::int64_t> encodings = 0;
  Term term;
};
template <>
struct supervisorring::Codec<Opaque> {
  static Term encode(const Opaque& value) {
    ++Opaque::encodings;
    return value.term;
  }
  static std::optional<Opaque> decode(const Term& term, Mismatch&) { return Opaque{term}; }
};

struct Stock {
  std::int64_t visits = 0;
  double total = 0;
  std::map<std::int64_t, Owner> owners;
  std::deque<Item> items;
  std::array<std::uint8_t, 2> pair{};
  Limits limits;
  std::chrono::system_clock::time_point seen;
  std::chrono::local_seconds opened;
  std::optional<std::chrono::year_month_day> due;
  Opaque rest;
};
SR_STRUCT_STATE(Stock, "Elixir.TwinShop", 1, visits, total, owners, items, pair, limits, seen,
                opened, due, rest);

struct Shop : Actor<Shop, Stock> {
  void visit() {
    ++state.visits;
    state.items.push_front({Phase::paid, 0.5, {Atom("gift")}});
    for (auto& [id, owner] : state.owners) owner.name += '!';
  }
  std::int64_t seen() const { return state.seen.time_since_epoch() / std::chrono::microseconds(1); }
  Task<std::int64_t> encodings() const {
    co_await delay(Duration());
    co_return Opaque::encodings;
  }
  Task<> reserve_and_undo() {
    ++state.visits;
    co_await save_checkpoint();
    --state.visits;
  }
};
SR_HANDLERS(Shop, visit, seen, encodings, reserve_and_undo);

// Its setup asks the BEAM whether it may start.
struct Visitor : Actor<Visitor, std::int64_t> {
  Task<> setup(Term id) {
    const bool may_start =
        co_await call_function<bool>(any_beam(), "persistent_term", "get", Atom("may_start"), true)
            .within(kPatience);
    if (!may_start) throw Exit{atom("refused")};
    state += 100;
    if (id.is_atom("saves")) co_await save_checkpoint();
  }
  std::int64_t add(std::int64_t amount) { return state += amount; }
  Task<Term> relay(Atom supervisor, Term id);
  Task<Term> find(Term supervisor, Term id) {
    Pending<Term> found([&](ActorBase& actor, Duration, Continuation then) {
      actor.process().find(supervisor, id, std::move(then));
    });
    co_return co_await found;
  }

  static constexpr std::chrono::minutes kPatience{1};
};
SR_HANDLERS(Visitor, add, relay, find);

Task<Term> Visitor::relay(Atom supervisor, Term id) {
  const ChildRef<Visitor> other(supervisor.name(), id);
  try {
    co_return integer(co_await other.call<&Visitor::add>(1).within(kPatience));
  } catch (const RequestFailed& failure) { co_return failure.reason(); }
}

class Stateless : public GenServer {
  CallReaction handle_call(const Term&, const From&) override { return reply(atom("ok")); }
};

SUPERVISORRING_WORKERS(registry) {
  registry.add<Shop>("shop");
  registry.add<Visitor>("visitor");
  registry.add<Stateless>("stateless");
}
