#include "api/data/clear.h"

#include <unordered_set>

namespace supervisorring {
namespace {

void clear_supervisor(ProcessContext& context, const RingView& ring, const CurrentView& views,
                      ConnectedNodes& connected, Stores& stores, const Term& supervisor,
                      const Term& static_ids, const RpcDone& done) {
  connected.supervisor_starts(context.time().now);
  if (views.has_older_members()) return done(atom("ok"));
  if (!views.is_active() || !stores.children.is_complete()) return done(atom("wait"));
  NodeSet runners = views.view()->runners(supervisor);
  runners.erase(ring.self());
  if (!runners.empty()) return done(atom("ok"));

  std::unordered_set<Term> ids = stores.checkpoints.ids_of(supervisor);
  ids.insert(static_ids.elements().begin(), static_ids.elements().end());
  for (const SharedSpec& child : stores.children.children(supervisor)) ids.insert(child->id);
  struct Clearing {
    std::size_t open;
    Term result = atom("ok");
  };
  const auto clearing = std::make_shared<Clearing>(Clearing{ids.size() + 1});
  const auto cleared = [clearing, done](ProcessContext&, const StoreResult& result) {
    if (!result) clearing->result = result.to_term();
    if (--clearing->open == 0) done(clearing->result);
  };
  for (const Term& id : ids)
    stores.store.remove(
        context, {supervisor, id},
        [&stores, supervisor, id, cleared](ProcessContext& later, const StoreResult& result) {
          if (!result || !stores.children.keeps(supervisor, id)) return cleared(later, result);
          stores.children.write(later, supervisor, id, std::nullopt, cleared);
        });
  cleared(context, StoreResult::ok());
}

}  // namespace

void define_clear(Node& node, const MemberSettings& settings, const RingView& ring,
                  const CurrentView& views, ConnectedNodes& connected, Stores& stores) {
  const auto clear = [&](ProcessContext& context, const std::vector<Term>& arguments,
                         const RpcDone& done) {
    if (settings.host->kind() != MemberKind::beam || !arguments[1].is_list())
      return done(RpcError{atom("error"), atom("badarg")});
    clear_supervisor(context, ring, views, connected, stores, arguments[0], arguments[1], done);
  };
  node.define_function("supervisorring", "clear", 2, clear, Callers::operators);
}

}  // namespace supervisorring
