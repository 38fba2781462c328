// The workers of encoded_SUITE.
#include <thread>

#include "supervisorring/actor.h"

using namespace supervisorring;

struct Samples {
  std::vector<double> all;
};
SR_STATE(Samples, 1, all);

static std::vector<double> doubled(std::vector<double> all) {
  for (double& each : all) each *= 2;
  return all;
}

struct Scaler : Actor<Scaler, Samples> {
  std::vector<double> scale(std::vector<double> all, std::optional<int> /*pause_ms*/) const {
    return doubled(std::move(all));
  }
  std::vector<double> swap(std::vector<double> all) { return std::exchange(state.all, all); }
  std::vector<Term> echo(std::vector<Term> all) const { return all; }
  std::vector<double> halves(std::size_t count) const { return std::vector<double>(count, 0.5); }
  const std::vector<double>& get() const { return state.all; }
};
SR_HANDLERS(Scaler, scale, swap, echo, halves, get);

// It saves nothing, so a module can take its place.
struct Twin : Actor<Twin> {
  std::vector<double> scale(std::vector<double> all, int pause_ms) const {
    std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms));
    return doubled(std::move(all));
  }
};
SR_HANDLERS(Twin, scale);

SUPERVISORRING_WORKERS(registry) {
  registry.add<Scaler>("scaler");
  registry.add<Twin>("encoded_SUITE");
}
