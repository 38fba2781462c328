#include "cluster/member/peer_messages.h"

#include <algorithm>
#include <optional>

namespace supervisorring {

namespace {

Term encode_hello(const PeerHello& hello) {
  std::vector<Term::Pair> capabilities{{atom("kind"), hello.kind},
                                       {atom("supervisors"), Term::list(hello.supervisors)},
                                       {atom("format"), integer(hello.otp)}};
  if (hello.named) capabilities.emplace_back(atom("named"), Term::list(*hello.named));
  if (!hello.members.empty()) {
    std::vector<Term::Pair> members;
    for (const auto& [supervisor, set] : hello.members)
      members.emplace_back(supervisor, to_term(set));
    capabilities.emplace_back(atom("members"), Term::map(std::move(members)));
  }
  if (!hello.partitions.is_atom("keep_all"))
    capabilities.emplace_back(atom("partitions"), hello.partitions);
  if (hello.key.is_reference()) capabilities.emplace_back(atom("key"), hello.key);
  for (const auto& [key, value] : hello.entries.pairs())
    if (std::ranges::count(capabilities, key, &Term::Pair::first) == 0)
      capabilities.emplace_back(key, value);
  return tuple(atom(hello.answer ? "hello_back" : "hello"), integer(hello.version),
               Term::map(std::move(capabilities)));
}

struct BodyEncoder {
  Term operator()(const PeerHello& hello) const { return encode_hello(hello); }
  Term operator()(const PeerLeaving& leaving) const { return tuple(atom("leaving"), leaving.key); }
  Term operator()(const PeerAsk& ask) const {
    return tuple(atom("ask"), ask.supervisor, Term::list(ask.ids));
  }
  Term operator()(const PeerAnswer& answer) const {
    return tuple(atom("answer"), answer.supervisor, Term::list(answer.here),
                 Term::list(answer.not_here));
  }
  Term operator()(const PeerHolds& holds) const {
    return tuple(atom("holds"), holds.supervisor, to_term(holds.view), Term::list(holds.ids),
                 Term::list(holds.deleted), Term::boolean(holds.last));
  }
  Term operator()(const PeerReleased& released) const {
    return tuple(atom("released"), released.supervisor, released.id,
                 Term::boolean(released.deleted));
  }
  Term operator()(const PeerRuns& news) const {
    return tuple(atom("runs"), news.supervisor, Term::boolean(news.runs), to_term(news.members),
                 Term::boolean(news.is_to_run));
  }
  Term operator()(const PeerOther& other) const { return other.body; }
};

Error expected(std::string_view what, const Term& got) {
  return Error{"supervisorring_peer: expected " + std::string(what) + ", got " + to_text(got, 200)};
}

std::optional<std::vector<Term>> to_ids(const Term& ids) {
  if (!ids.is_proper_list() || ids.size() > kMaxIdsInAMessage) return std::nullopt;
  return std::vector<Term>(ids.elements().begin(), ids.elements().end());
}

std::string_view text_of_atom(const Term& name) { return name.atom_name(); }

bool has_atom(const std::vector<Term>& sorted, const Term& name) {
  return name.is_atom() && std::ranges::binary_search(sorted, name.atom_name(), {}, text_of_atom);
}

void insert_atom(std::vector<Term>& sorted, const Term& name) {
  const auto place = std::ranges::lower_bound(sorted, name.atom_name(), {}, text_of_atom);
  if (place == sorted.end() || *place != name) sorted.insert(place, name);
}

std::optional<std::vector<Term>> to_atoms(const Term* atoms) {
  if (!atoms) return std::vector<Term>{};
  auto out = to_ids(*atoms);
  if (!out) return std::nullopt;
  for (const Term& each : *out)
    if (!each.is_atom()) return std::nullopt;
  if (!std::ranges::is_sorted(*out, {}, text_of_atom)) std::ranges::sort(*out, {}, text_of_atom);
  return out;
}

std::optional<std::map<Term, OwnerSet, Precedes>> to_owner_sets(const Term* members) {
  std::map<Term, OwnerSet, Precedes> out;
  if (!members) return out;
  if (!members->is_map() || members->pairs().size() > kMaxIdsInAMessage) return std::nullopt;
  for (const auto& [supervisor, value] : members->pairs()) {
    auto set = read_owner_set(value);
    if (!supervisor.is_atom() || !set) return std::nullopt;
    if (!set->is_all()) out.emplace(supervisor, std::move(*set));
  }
  return out;
}

Result<PeerBody> decode_hello(const Term& body) {
  const auto version = body[1].as_int64();
  if (!version || *version < 1) return expected("a version of 1 or more", body[1]);
  const Term& map = body[2];
  if (!map.is_map()) return expected("a map of capabilities", map);
  PeerHello hello;
  hello.answer = body[0].is_atom("hello_back");
  hello.version = *version;
  const Term* kind = map.find("kind");
  if (!kind || !kind->is_atom()) return expected("capabilities with a kind", map);
  hello.kind = *kind;
  const auto supervisors = to_atoms(map.find("supervisors"));
  const auto named = to_atoms(map.find("named"));
  if (!supervisors || !named) return expected("lists of atoms as supervisors and named", map);
  if (map.find("named")) hello.named = *named;
  hello.supervisors = *supervisors;
  const Term* format = map.find("format");
  const auto otp = format ? format->as_int64() : std::nullopt;
  if (otp != 25 && otp != 26) return expected("a format of 25 or 26", map);
  hello.otp = *otp;
  auto members = to_owner_sets(map.find("members"));
  if (!members)
    return expected("members as a map of supervisors and all, native, beam or nodes", map);
  hello.members = std::move(*members);
  if (const Term* partitions = map.find("partitions")) {
    if (!partitions->is_atom()) return expected("an atom as partitions", map);
    hello.partitions = *partitions;
  }
  if (const Term* key = map.find("key")) hello.key = *key;
  hello.entries = map;
  return PeerBody(std::move(hello));
}

Result<PeerBody> decode_runs(const Term& body) {
  auto members = read_owner_set(body[3]);
  if (!body[1].is_atom() || !members) return expected("a supervisor and its members", body);
  return PeerBody(
      PeerRuns{body[1], body[2].is_atom("true"), std::move(*members), body[4].is_atom("true")});
}

Result<PeerBody> decode_holds(const Term& body) {
  const auto view = body[2].as_int64();
  auto ids = to_ids(body[3]), deleted = to_ids(body[4]);
  if (!body[1].is_atom() || !view || !ids || !deleted)
    return expected("{holds, Sup, View, Ids, Deleted, Last}", body);
  return PeerBody(PeerHolds{body[1], ViewNumber{*view}, *std::move(ids), *std::move(deleted),
                            body[5].is_atom("true")});
}

Result<PeerBody> decode_body(const Term& body) {
  if (body.is_tagged("holds", 6)) return decode_holds(body);
  if (body.is_tagged("released", 4) && body[1].is_atom())
    return PeerBody(PeerReleased{body[1], body[2], body[3].is_atom("true")});
  if (body.is_tagged("runs", 5)) return decode_runs(body);
  if (body.is_tagged("hello", 3) || body.is_tagged("hello_back", 3)) return decode_hello(body);
  if (body.is_tagged("leaving", 2) && body[1].is_reference()) return PeerBody(PeerLeaving{body[1]});
  if (body.is_tagged("ask", 3) && body[1].is_atom()) {
    if (auto ids = to_ids(body[2])) return PeerBody(PeerAsk{body[1], std::move(*ids)});
  }
  if (body.is_tagged("answer", 4) && body[1].is_atom()) {
    auto here = to_ids(body[2]);
    auto not_here = to_ids(body[3]);
    if (here && not_here)
      return PeerBody(PeerAnswer{body[1], std::move(*here), std::move(*not_here)});
  }
  constexpr std::string_view kOwn[] = {"hello", "hello_back", "leaving", "ask", "answer"};
  const bool own = !body.is_tuple() || body.size() == 0 || !body[0].is_atom() ||
                   std::ranges::count(kOwn, body[0].atom_name()) > 0;
  if (own) return expected("a message of its grammar", body);
  return PeerBody(PeerOther{body});
}

}  // namespace

bool PeerHello::runs(const Term& supervisor) const { return has_atom(supervisors, supervisor); }

bool PeerHello::is_to_run(const Term& supervisor) const {
  return !named || has_atom(*named, supervisor);
}

void PeerHello::apply(const PeerRuns& news) {
  if (named && news.is_to_run) insert_atom(*named, news.supervisor);
  members.erase(news.supervisor);
  if (news.runs && !news.members.is_all()) members.emplace(news.supervisor, news.members);
  if (news.runs) insert_atom(supervisors, news.supervisor);
  else std::erase(supervisors, news.supervisor);
}

Term encode_peer_message(const PeerMessage& message) {
  return peer_message(message.from, std::visit(BodyEncoder{}, message.body));
}

Term peer_message(const Term& from, Term body) {
  return tuple(atom("supervisorring_peer"), from, std::move(body));
}

Result<PeerMessage> decode_peer_message(const Term& message) {
  if (!message.is_tagged("supervisorring_peer", 3) || !message[1].is_pid())
    return expected("{supervisorring_peer, Pid, Body}", message);
  auto body = decode_body(message[2]);
  if (!body) return Error{body.error()};
  return PeerMessage{message[1], std::move(body).value()};
}

Term to_wire(const ChildSpec& spec) {
  if (!spec.significant && !spec.is_pinned()) return to_tuple(spec);
  const Term map = to_map(spec);
  std::vector<Term::Pair> whole(map.pairs().begin(), map.pairs().end());
  whole.emplace_back(atom("start"), spec.start);  // to_map() leaves out a temporary child's
  return Term::map(std::move(whole));
}

}  // namespace supervisorring
