// Metrics in Prometheus' text format. Debian has prometheus-cpp only as a shared library, which the
// static binary cannot use.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace supervisorring {

enum class MetricType : std::uint8_t { counter, gauge, histogram };

struct Metric {
  struct Label {
    std::string name, value;
  };
  struct Bucket {
    double upper_bound = 0, cumulative_count = 0;
  };

  std::vector<Label> labels;
  double value = 0;  // of a histogram, the number of its samples
  double sum = 0;    // only for a histogram, as are the buckets
  std::vector<Bucket> buckets = {};
};

struct MetricFamily {
  std::string name, help;
  MetricType type;
  std::vector<Metric> metrics = {};
};

std::string exposition(const std::vector<MetricFamily>&);

}  // namespace supervisorring
