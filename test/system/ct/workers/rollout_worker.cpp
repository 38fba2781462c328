// The classes of rollouts_SUITE. Most of the servers fall short of their module in one way.
#include <supervisorring/actor.h>

#include <stdexcept>
#include <string>
#include <vector>

using namespace supervisorring;

struct Count {
  std::int64_t value = 0;
};
SR_STATE(Count, 1, value);

// It has neither the field `tags` nor the request for it.
struct Narrow : Actor<Narrow, Count> {
  std::int64_t add() { return ++state.value; }
};
SR_HANDLERS(Narrow, add);

struct Forgetful : Actor<Forgetful> {
  std::int64_t add() { return ++value; }
  std::int64_t value = 0;
};
SR_HANDLERS(Forgetful, add);

struct Broken : Actor<Broken, Count> {
  void setup() { throw std::runtime_error("the model is missing"); }
};
SR_HANDLERS(Broken);

class Unsaving : public GenServer {
 public:
  CallReaction handle_call(const Term&, const From&) override { return reply(integer(++value)); }

 protected:
  std::int64_t value = 0;
};

// It has no state before its first request.
class Lazy : public Unsaving {
 public:
  std::optional<Term> save_state() override {
    if (value == 0) return std::nullopt;
    return Term::map({{atom("value"), integer(value)}, {atom("tags"), Term()}});
  }
  void load_state(const Term& state) override { value = state.find("value")->to_int64(); }
};

struct Tagged {
  std::int64_t value = 0;
  std::vector<Term> tags;
};
SR_STATE(Tagged, 1, value, tags);

struct Sound : Actor<Sound, Tagged> {
  std::int64_t add() { return ++state.value; }
};
SR_HANDLERS(Sound, add);

struct FewerTags {
  std::int64_t kept = 1;
};
SR_MAP(FewerTags, kept);

struct Nested {
  std::int64_t value = 0;
  FewerTags tags;
};
SR_STATE(Nested, 1, value, tags);

struct Shallow : Actor<Shallow, Nested> {
  std::int64_t add() { return ++state.value; }
};
SR_HANDLERS(Shallow, add);

struct Index : Actor<Index, std::string> {
  void fill(std::size_t bytes) { state.assign(bytes, 'x'); }
  std::size_t size() const { return state.size(); }
};
SR_HANDLERS(Index, fill, size);

// It takes the requests of rollout_child.erl.
class Game : public GenServer {
 public:
  CallReaction handle_call(const Term& request, const From&) override {
    if (request.is_atom("get")) return reply(value_);
    if (request.is_tagged("stop", 2)) return stop(request[1], atom("ok"));
    if (request.is_tagged("link", 2)) {
      process().link(request[1]);
      return reply(atom("true"));
    }
    if (request.is_tagged("set", 2)) value_ = request[1];
    else checkpoint();
    return reply(atom("ok"));
  }
  std::optional<Term> save_state() override { return value_; }
  void load_state(const Term& state) override { value_ = state; }

 private:
  Term value_ = integer(0);
};

SUPERVISORRING_WORKERS(registry) {
  registry.add<Narrow>("narrow");
  registry.add<Narrow>("rolled_back");
  registry.add<Forgetful>("forgetful");
  registry.add<Broken>("broken");
  registry.add<Unsaving>("unsaving");
  registry.add<Lazy>("lazy");
  registry.add<Sound>("sound");
  registry.add<Shallow>("shallow");
  registry.add<Index>("index");
  registry.add<Game>("cpp_game");
}
