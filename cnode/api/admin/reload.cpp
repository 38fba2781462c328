#include "api/admin/reload.h"

#include "otp/term/answer.h"
#include "storage/stores.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {
namespace {

// Returns null if nothing would be lost.
const char* obstacle_to_reload(const ReloadParts& parts) {
  if (parts.ring.leaving()) return "this node is leaving the ring";
  if (parts.stores.is_embedded() && !parts.stores.records.has_disk())
    return "with store: :memory, a restart of the port program would lose the saved states";
  if (parts.disk.has_stalled())
    return "the disk fails or hangs, so a restart of the port program would lose saved states";
  return nullptr;
}

}  // namespace

void define_reload(Node& node, const ReloadParts& parts) {
  const auto reload = [parts](ProcessContext& context, const std::vector<Term>& arguments,
                              const RpcDone& done) {
    if (arguments.front() != Term::unsigned_integer(parts.generation)) return done(atom("ok"));
    if (const char* const why = obstacle_to_reload(parts)) return done(error_answer(binary(why)));

    // This shows that the disk works, and leaves little for the flush, which sends no heartbeats.
    parts.disk.after_sync(context, [parts, done](ProcessContext& later) {
      if (const char* const why = obstacle_to_reload(parts)) return done(error_answer(binary(why)));
      parts.flush();
      later.halt(to_int(ExitStatus::ok), "reload");
    });
  };
  node.define_function("supervisorring", "reload", 1, reload, Callers::operators);
}

}  // namespace supervisorring
