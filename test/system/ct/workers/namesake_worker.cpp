// libraries_SUITE builds this twice, with other values for NAME, FIELD and FIRST. The types of the
// two libraries then have the same names.
#include <cstdint>

#include "supervisorring/actor.h"

#ifndef NAME
#define NAME "hall"
#define FIELD seats
#define FIRST 0
#endif

enum class Phase : std::uint8_t { open = FIRST, closed = 1 - FIRST };
SR_ENUM(Phase, open, closed);

struct State {
  int FIELD = 0;
  Phase phase = Phase::open;
};
SR_STRUCT_STATE(State, NAME, 1, FIELD, phase);

struct Server : supervisorring::Actor<Server, State> {
  State add(int count, Phase phase) { return state = {state.FIELD + count, phase}; }
};
SR_HANDLERS(Server, add);

SUPERVISORRING_WORKERS(registry) { registry.add<Server>(NAME); }
