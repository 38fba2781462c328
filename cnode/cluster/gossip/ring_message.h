// The messages that arrive at 'Elixir.NanoRing' and those sent to it, as values and as terms.
//
// Follows the NanoRing module of nano_ring 0.0.3. Everything else is refused.
#pragma once

#include <variant>

#include "cluster/gossip/ring_sets.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline constexpr char kNanoRingName[] = "Elixir.NanoRing";

enum class RingSet { nodes, up };  // get_all, get_up

namespace ring_message {
// {'$gen_cast', {reconcile, Ring, FromPid, Ref}}: gossip
struct Reconcile : RingSets {
  MapSetForm form;
  Term from, reference;
};
// {'$gen_cast', {add_node, Node}}
struct AddNode {
  Term node;
};
// {'$gen_cast', {del_node, Node}}
struct DelNode {
  Term node;
};
// {'$gen_call', From, get_all | get_up}
struct GetSet {
  Term from;
  RingSet set;
};
// Any other '$gen_call' that can be answered.
struct UnknownCall {
  Term from;
};
// {Ref, is_up}
struct Ack {
  Term reference;
};

// Between members of ours only.
// {news, Nodes, Up}: parts of both sets
using News = RingSets;
// {digest, Digest, FromPid, Ref}: of both sets, in place of gossip
struct SetsDigest {
  Bytes digest;
  Term from, reference;
};
}  // namespace ring_message

using RingMessage =
    std::variant<ring_message::Reconcile, ring_message::AddNode, ring_message::DelNode,
                 ring_message::GetSet, ring_message::UnknownCall, ring_message::Ack>;

// Timestamps after `latest` are not taken, here and below.
Result<RingMessage> parse_ring_message(const Term& message, Stamp latest);
// A node_set or up_set as get_all and get_up answer it.
Result<LwwSet> parse_set_answer(const Term& answer, Stamp latest);

Term nano_ring_at(const Term& node);         // {'Elixir.NanoRing', Node}
Term ring_term(Term node_set, Term up_set);  // %NanoRing{}
Term reconcile_message(const Term& ring, const Term& from, const Term& reference);
Term add_node_message(const Term& node);
Term del_node_message(const Term& node);
Term ack_message(const Term& reference);
Term news_body(const LwwSet& nodes, const LwwSet& up);
Result<ring_message::News> parse_news(const Term& body, Stamp latest);
// SHA-1 of both sets.
Bytes digest_of_sets(const LwwSet& nodes, const LwwSet& up);
Term digest_body(const Bytes& digest, const Term& from, const Term& reference);
Result<ring_message::SetsDigest> parse_digest(const Term& body);

}  // namespace supervisorring
