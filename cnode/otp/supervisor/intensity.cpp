#include "otp/supervisor/intensity.h"

namespace supervisorring {

bool RestartIntensity::add(Instant now, std::int64_t restarts) {
  const std::int64_t second =
      std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count();
  while (!seconds_.empty() && second - seconds_.front().at > period_s_) {
    counted_ -= seconds_.front().restarts;
    seconds_.pop_front();
  }
  if (seconds_.empty() || seconds_.back().at != second) seconds_.push_back({second, 0});
  seconds_.back().restarts += restarts;
  counted_ += restarts;
  return counted_ <= intensity_;
}

void RestartIntensity::take_over(const History& history) {
  for (const auto& [at, restarts] : history) (void)add(at, restarts);
}

RestartIntensity::History RestartIntensity::history() const {
  History out;
  for (const Second& second : seconds_)
    out.emplace_back(std::chrono::seconds(second.at), second.restarts);
  return out;
}

}  // namespace supervisorring
