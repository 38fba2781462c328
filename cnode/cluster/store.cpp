#include "cluster/store.h"

#include "cluster/shared_state.h"

namespace supervisorring {

std::string SupervisionState::other_store(const Term& node) const {
  const PeerInfo* const there = peer(node);
  if (!there || !(there->hello || there->has_no_such_process)) return "";
  const Term own = database ? database->name() : Term();
  if (own.is_nil() != there->store.is_nil())
    return to_text(node) + (database ? " does not use PostgreSQL, and this node does"
                                     : " uses PostgreSQL, and this node does not");
  if (records.is_older_peer(node) && records.replica().header().has_had_side_rows)
    return to_text(node) + " runs an older release, which cannot keep the records of this ring";
  const bool differs = own.is_binary() && there->store.is_binary() && own != there->store;
  return differs ? to_text(node) + " uses another PostgreSQL database or schema" : "";
}

Result<Term> decode_state(BytesView bytes) {
  const Result<Term> state = decode_whole(bytes);
  return state ? state : Error{"its saved state cannot be read: " + state.error()};
}

Term store_refusal(const SupervisionState& all, const ChildKey& child, Role role) {
  if (all.ring.minority()) return atom("no_quorum");
  const SupervisorState* const sup = all.find(child.supervisor);
  const bool deposed =
      role == Role::holder && sup && sup->manager && sup->manager->is_deposed(child.id);
  return deposed || role == Role::retired ? atom("superseded") : Term();
}

Store::Answer excusing(const SupervisionState& all, const ChildKey& child, Role role,
                       Store::Answer then) {
  if (role != Role::holder) return then;
  return [&all, child, then = std::move(then)](ProcessContext& context, const Term& result) {
    const bool refused = result.is_tagged("error", 2) && !result[1].is_binary();
    const SupervisorState* const sup = all.find(child.supervisor);
    if (sup && sup->local) sup->local->set_excused(child.id, refused);
    if (sup && sup->manager && refused) sup->manager->store_refused(child.id);
    then(context, result);
  };
}

}  // namespace supervisorring
