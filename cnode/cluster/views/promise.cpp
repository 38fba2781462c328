#include "cluster/views/promise.h"

#include <array>

#include "cluster/views/enum_atoms.h"

namespace supervisorring {

namespace {

constexpr std::array kFoundings{"allowed", "manual", "forbidden", "resumed", "ordered"};
// Release 0.10 has a boolean here, and takes any other atom for false.
constexpr std::array kStoppings{"false", "true", "fault"};

}  // namespace

Term to_term(const Promise& promise) {
  const bool is_short = promise.replica == ReplicaId::none;
  std::optional<View> view = promise.view;
  if (view && is_short) view->voters = view->voters.names_only();
  const Term weights = to_term(promise.weights);
  std::vector<Term> elements{to_term(promise.installed),
                             to_term(promise.complete),
                             view ? to_term(*view) : atom("none"),
                             to_term(is_short ? promise.voters.names_only() : promise.voters),
                             promise.scope ? tuple(to_term(*promise.scope), weights) : weights,
                             Term::boolean(promise.retires)};
  if (!is_short)
    elements.push_back(tuple(id_term(promise.replica), Term::boolean(promise.is_copy),
                             enum_atom(promise.stop, kStoppings),
                             Term::unsigned_integer(promise.cluster_size),
                             enum_atom(promise.founding, kFoundings), to_term(promise.forced_out)));
  return Term::tuple(std::move(elements));
}

Promise read_promise(const Term& term) {
  if (!term.is_tuple(6) && !(term.is_tuple(7) && term[6].is_tuple(6)))
    throw BadTerm("expected a promise of six or seven elements");
  const bool has_scope = term[4].is_tuple(2);
  Promise promise{read_view_number(term[0]),
                  read_view_number(term[1]),
                  term[2].is_atom("none") ? std::nullopt : std::optional(read_view(term[2])),
                  read_voters(term[3]),
                  read_ring_weights(has_scope ? term[4][1] : term[4]),
                  term[5].is_atom("true")};
  if (has_scope) promise.scope = read_supervisor_names(term[4][0]);
  if (term.is_tuple(6)) return promise;
  const Term& more = term[6];
  promise.replica = ReplicaId{more[0].to_int64()};
  promise.is_copy = more[1].is_atom("true");
  promise.stop = read_enum<Stopping>(more[2], kStoppings);
  promise.cluster_size = read_cluster_size(more[3]);
  promise.founding = read_enum<Founding>(more[4], kFoundings);
  promise.forced_out = read_nodes(more[5]);
  return promise;
}

}  // namespace supervisorring
