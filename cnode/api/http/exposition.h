// Metrics in Prometheus' format for text, as prometheus-cpp's own TextSerializer writes them.
// Debian has that only as a shared library, which the program for every Linux cannot use.
#pragma once

#include <prometheus/metric_family.h>

#include <string>
#include <vector>

namespace supervisorring {

std::string exposition(const std::vector<prometheus::MetricFamily>&);

}  // namespace supervisorring
