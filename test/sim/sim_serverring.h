// SimServerring: the life of a GenServerring from one seed, of its members' cores alone.
//
// live() begins with rings of one, which are joined. Then members write, lose their connections,
// end and start again, and are removed and added. After that all have to agree: on the members, on
// who is up, and on a payload from which no write is missing that anybody has lived on with.
//
// Some members are the original as docs/internals/protocol.md has it: they say everything once a
// second, and forget who was away.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "cluster/serverring/ring_member.h"
#include "event_queue.h"
#include "otp/util/shared_function.h"
#include "random.h"

namespace supervisorring::sim {

struct ServerringOptions {
  std::uint64_t seed = 1;
  std::size_t nodes = 5;
  std::size_t legacy = 0;  // of them
  SharedFunction<void(const std::string& line)> trace;
};

struct ServerringResult {
  std::optional<std::string> failure;
  Duration converged{};  // after the faults ended
  std::uint64_t messages = 0, writes = 0;
  Duration lived{};
};

class SimServerring {
 public:
  explicit SimServerring(ServerringOptions options);
  ServerringResult live();

 private:
  struct Legacy {
    Term nodes, forced_down, payload;
    std::set<std::size_t> up;
  };
  struct Member {
    std::string name;
    Term node;
    std::uint32_t life = 0;            // of its process
    std::unique_ptr<RingMember> core;  // null: down, or a legacy member
    std::optional<Legacy> legacy;
    serverring::Kept kept;
    Bytes file;
    bool has_file = false;
    std::set<std::size_t> watches;  // whose processes it hears the end of

    bool is_down() const { return !core && !legacy; }
    const Term& payload() const { return core ? core->kept().payload : legacy->payload; }
  };
  struct Write {
    Term dot;  // of the add, in the payload's clock
    bool removed = false;
    bool unsure = false;  // who knew of it, or of its removal, may all have ended
  };
  using Input = SharedFunction<void(RingMember&)>;

  void at(Duration after, SharedFunction<void()> what) {
    events_.put(now_ + after, std::move(what));
  }
  Duration delay() {
    return random_.between(std::chrono::microseconds(100), std::chrono::milliseconds(3));
  }
  void pass(Duration time);
  void note(const std::string& text) const;

  void start(std::size_t index, bool anew);
  void end(std::size_t index, const char* why);
  void doubt_what_only_knows(const Member&);
  void input(std::size_t index, const Input&);
  void input_later(std::size_t index, Duration after, Input);
  void perform(std::size_t from, const serverring::Effect&);
  void send(std::size_t from, const Term& to, const Term& message);
  void ask(std::size_t from, const Term& node);
  bool reaches(std::size_t a, std::size_t b) const { return !cut_.contains(std::minmax(a, b)); }
  void cut(std::size_t a, std::size_t b);
  void tick(std::size_t index, std::uint32_t life);

  void legacy_take(std::size_t index, const Term& state);
  void legacy_tick(Member&);
  void legacy_meet(std::size_t index, std::size_t other);

  void write(std::size_t index);
  void live_with_faults();
  void fault();
  void meet_again();
  std::optional<std::string> disagreement() const;
  std::optional<std::string> lost_write() const;

  const ServerringOptions options_;
  const bool as_map_;  // the payload is a map with a set and a counter, or else a set
  Random random_;
  Instant now_{};
  std::vector<Member> members_;
  std::unordered_map<Term, std::size_t> by_name_;
  std::set<std::pair<std::size_t, std::size_t>> cut_;
  // No message overtakes another one between the same two, and what was under way when a
  // connection closed never arrives.
  std::map<std::pair<std::size_t, std::size_t>, Instant> last_arrival_;
  std::map<std::pair<std::size_t, std::size_t>, int> connection_;
  EventQueue<SharedFunction<void()>> events_;
  std::map<std::int64_t, Write> writes_;
  std::uint64_t messages_ = 0;
  std::string refused_;
};

}  // namespace supervisorring::sim
