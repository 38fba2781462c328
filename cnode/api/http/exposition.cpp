#include "api/http/exposition.h"

#include <array>
#include <charconv>
#include <cmath>
#include <unordered_set>

namespace supervisorring {
namespace {

std::string number(double value) {
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  std::array<char, 32> text{};
  const auto end =
      std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::general, 16);
  return {text.data(), end.ptr};
}

std::string quoted(const std::string& value) {
  std::string text = "\"";
  for (const char c : value) {
    if (c == '\n') text += "\\n";
    else if (c == '"' || c == '\\') text += {'\\', c};
    else text += c;
  }
  return text + "\"";
}

// `within`: of a histogram's bucket, its upper bound.
std::string line(const std::string& name, const Metric& metric, const std::string& value,
                 const std::string& within = "") {
  std::string labels;
  for (const Metric::Label& each : metric.labels)
    labels += (labels.empty() ? "" : ",") + each.name + "=" + quoted(each.value);
  if (!within.empty()) labels += (labels.empty() ? "" : ",") + ("le=" + quoted(within));
  return name + (labels.empty() ? "" : "{" + labels + "}") + " " + value + "\n";
}

std::string lines_of(const std::string& name, const Metric& metric) {
  const std::string count = number(metric.value);
  std::string text =
      line(name + "_count", metric, count) + line(name + "_sum", metric, number(metric.sum));
  for (const Metric::Bucket& bucket : metric.buckets)
    text +=
        line(name + "_bucket", metric, number(bucket.cumulative_count), number(bucket.upper_bound));
  return text + line(name + "_bucket", metric, count, "+Inf");
}

}  // namespace

std::string exposition(const std::vector<MetricFamily>& families) {
  std::string text;
  for (const auto& [name, help, type, metrics] : families) {
    const char* const kind = type == MetricType::histogram ? "histogram"
                             : type == MetricType::counter ? "counter"
                                                           : "gauge";
    text += "# HELP " + name + " " + help + "\n# TYPE " + name + " " + kind + "\n";
    // Labels that are cut short can be equal, and Prometheus refuses a repeated series.
    std::unordered_set<std::string> series;
    for (const Metric& each : metrics) {
      if (!series.insert(line(name, each, "")).second) continue;
      if (type == MetricType::histogram) text += lines_of(name, each);
      else text += line(name, each, number(each.value));
    }
  }
  return text;
}

}  // namespace supervisorring
