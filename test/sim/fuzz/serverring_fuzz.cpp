// Whatever a member could send to members of GenServerrings with each type of payload.
//
// An input is a row of external terms, each a message. Beyond not crashing: a refusal is one line,
// the payload stays one that others take, and it can be read and changed.
#include <string>
#include <vector>

#include "cluster/serverring/ring_member.h"
#include "driver.h"
#include "supervisorring/external_format.h"

using namespace supervisorring;
using fuzz::hold;

namespace {

struct Payload {
  Term fresh;
  std::string operation;
};
const Payload kPayloads[] = {
    {crdt::set(), "{add, x}"},    {crdt::counter(), "increment"}, {crdt::flag(), "enable"},
    {crdt::reg(), "{assign, x}"}, {crdt::map(), "{update, []}"},
};

RingMember make_member(const Payload& payload) {
  const Term self = atom("a");
  RingMember member(self, Term::pid(self, 1, 0, 1), serverring::kept_of_new(self, payload.fresh, 7),
                    [] { return 7; });
  member.add_node(atom("b"));
  member.reached(atom("b"));
  return member;
}

void send_all(BytesView input, const Payload& payload) {
  RingMember member = make_member(payload);
  while (const auto message = decode(input)) {
    input.remove_prefix(message->bytes_used);
    const auto taken = member.received(message->term);
    hold(taken.ok() || taken.error().find('\n') == Bytes::npos, "a refusal is one line");
    static_cast<void>(member.merge_heard());
    static_cast<void>(member.status());
    const serverring::Kept& kept = member.kept();
    hold(crdt::check(kept.payload).ok(), "others take the payload");
    hold(crdt::check(kept.nodes).ok() && crdt::check(kept.forced_down).ok(), "and the nodes");
    static_cast<void>(crdt::value(kept.payload));
    static_cast<void>(member.update(*parse_term(payload.operation), {}));
    member.tick();
    member.rested();
    member.take_effects();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  for (const Payload& payload : kPayloads)
    send_all({reinterpret_cast<const char*>(data), size}, payload);
  return 0;
}

// What another member says of each type, whole and as changes.
static std::vector<std::string> fuzz_seeds() {
  std::vector<std::string> seeds;
  const crdt::Writer other{atom("b")};
  const Term nodes = *crdt::update(crdt::set(), *parse_term("{add_all, [a, b, c]}"), other);
  Term field = crdt::map();
  for (const Payload& payload : kPayloads) {
    const Term operation = *parse_term(payload.operation);
    const Term inner = tuple(atom("update"), integer(static_cast<std::int64_t>(seeds.size())),
                             operation, payload.fresh);
    field = *crdt::update(field, tuple(atom("update"), list({inner})), other);
    const bool is_map = payload.fresh == crdt::map();
    const Term state = Term::map(
        {{atom("from_node"), list({atom("b")})},
         {atom("forced_down"), crdt::set()},
         {atom("node_set"), nodes},
         {atom("payload"), is_map ? field : *crdt::update(payload.fresh, operation, other)}});
    const Term pid = Term::pid(atom("b"), 2, 0, 1);
    seeds.push_back(
        external_form(tuple(atom("reconcile"), state)) +
        external_form(tuple(atom("changes"), pid, integer(0), integer(3), atom("all"),
                            tuple(atom("set"), state))) +
        external_form(tuple(atom("changes"), pid, integer(3), integer(4), atom("all"),
                            *parse_term("{map, #{payload => {map, #{vclock => {set, [{b, 9}]}}, "
                                        "[]}}, []}"))) +
        external_form(tuple(atom("resend"), Term::pid(atom("a"), 1, 0, 1), atom("b"))));
  }
  return seeds;
}

SUPERVISORRING_FUZZ_MAIN
