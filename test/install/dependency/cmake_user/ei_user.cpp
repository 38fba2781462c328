// The CMake target has to find and link erl_interface for this library.
#include <supervisorring/ei.h>
#include <supervisorring/worker.h>

using namespace supervisorring;

struct Echo : GenServer {
  CallReaction handle_call(const Term& request, const From& /*from*/) override {
    return reply(from_ei(*EiBuffer(request)));
  }
};

SUPERVISORRING_WORKERS(registry) { registry.add<Echo>("echo"); }
