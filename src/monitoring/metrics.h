// METRICS: what Prometheus scrapes, as a table.
//
// One row declares a metric: name, kind, help, and how it is read. Where redis_exporter has the
// same thing the name and the labels are its own (redis_...), so that dashboards made for it go on
// working; all others begin with quoris_. No metric names keys.
// Sources: Prometheus, "Exposition formats" (text, 0.0.4) and "Metric and label naming".
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/units.h"

namespace quoris::server {

class MetricWriter;
struct MonitoringParts;
struct Scrape;

enum class MetricKind : uint8_t { gauge, counter, histogram };

struct Metric {
  std::string_view name;
  MetricKind kind = MetricKind::gauge;
  std::string_view help;
  bool of_cluster = false;  // a node that runs alone has none
  // One of the two: a value without labels, or whatever samples there are.
  double (*value)(const Scrape& scrape) = nullptr;
  void (*write)(const Scrape& scrape, MetricWriter& out) = nullptr;
};

template <class Number>
[[nodiscard]] constexpr double as_number(Number value) {
  return static_cast<double>(value);
}

template <class Number>
[[nodiscard]] constexpr double as_seconds(Number microseconds) {
  return as_number(microseconds) / as_number(kUsPerSecond);
}

// Those of a node that runs alone, too; of copies and other nodes.
[[nodiscard]] std::span<const Metric> node_metrics();
[[nodiscard]] std::span<const Metric> cluster_metrics();

[[nodiscard]] std::string metrics_text(MonitoringParts& node);

}  // namespace quoris::server
