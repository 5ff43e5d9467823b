// MetricWriter: samples in Prometheus's text format.
//
// Any bytes may be a label's value: what isn't UTF-8, and characters that control a terminal,
// become U+FFFD. A metric without samples leaves no line.
// Pure. Source: Prometheus, "Exposition formats".
#pragma once

#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "base/histogram.h"
#include "monitoring/metrics.h"

namespace quoris::server {

struct Label {
  std::string_view name;
  std::string_view value;
};

class MetricWriter {
 public:
  using Labels = std::initializer_list<Label>;

  // `out` outlives this; it is appended to.
  explicit MetricWriter(std::string& out) : out_(out) {}

  // What comes next are samples of this one.
  void begin(const Metric& metric) {
    metric_ = &metric;
    has_samples_ = false;
  }

  void add(double value) { add({}, value); }

  void add(Labels labels, double value);

  struct Buckets {
    std::span<const uint64_t> ends_ns;  // ascending
    double unit_ns = 1;                 // that the metric is in
  };

  // `sum_ns`: of all values.
  void add(Labels labels, const Histogram& times, uint64_t sum_ns, const Buckets& buckets);

 private:
  void write_head();
  void write_sample(std::string_view suffix, std::string_view labels, double value);

  std::string& out_;
  const Metric* metric_ = nullptr;
  bool has_samples_ = false;
};

}  // namespace quoris::server
