#include "api/rpc/store_requests.h"

#include "api/rpc/answers.h"

namespace supervisorring {

namespace {

Role role_of(const Term& role) {
  if (role.is_atom("holder")) return Role::holder;
  return role.is_atom("candidate") ? Role::candidate : Role::retired;
}

}  // namespace

void define_store_requests(Node& node, Store& states, Committer& committer) {
  const auto define = [&](const char* name, std::size_t arity, RpcFunction function) {
    node.define_function("supervisorring", name, arity, std::move(function));
  };

  define("restore_bytes", 4, [&states](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    states.restore(ctx, {a[0], a[1]}, role_of(a[2]), a[3], to_store_answer(std::move(done)));
  });
  define("read_rows", 4, [&committer](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    committer.read_rows(ctx, {a[0], a[1]}, role_of(a[2]), a[3], to_store_answer(std::move(done)));
  });
  define("claim_epoch", 3, [&states](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    states.claim_epoch(ctx, {a[0], a[1]}, role_of(a[2]), to_store_answer(std::move(done)));
  });

  define("save_bytes", 5, [&committer](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    const Term& state = a[4];
    if (!state.is_binary()) return done(bad_argument());
    committer.commit(ctx, Committer::Source::beam_checkpoint, {a[0], a[1]}, role_of(a[2]), a[3],
                     {store::Value::of(Bytes(state.bytes()))}, to_store_answer(std::move(done)));
  });
  define("commit_bytes", 6, [&committer](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    auto write = ServerWrite::from(a[4], a[5]);
    if (!write) return done(StoreResult::permanent("the server's record is malformed").to_term());
    committer.save(ctx, Committer::Source::beam_server, {a[0], a[1]}, role_of(a[2]), a[3],
                   *std::move(write), to_store_answer(std::move(done)));
  });
}

}  // namespace supervisorring
