#include "monitoring/search_info.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "monitoring/parts.h"
#include "monitoring/scrape.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {
namespace {

struct SearchStats {
  uint64_t indexes = 0;
  uint64_t building = 0;
  uint64_t failed = 0;
  uint64_t builds = 0;
  uint64_t percent = 100;
  uint64_t documents = 0;
  uint64_t rejected_keys = 0;
  uint64_t pending_keys = 0;
  uint64_t pending_vectors = 0;
  uint64_t index_bytes = 0;
  uint64_t query_bytes = 0;
  uint64_t cursors = 0;
};

SearchStats search_stats_of(MonitoringParts& node) {
  const search::Engine& engine = node.storage.indexing().engine();
  const search::EngineStatus status = engine.status();
  SearchStats stats{.indexes = status.indexes.size(),
                    .builds = status.builds,
                    .pending_keys = status.marked_keys,
                    .index_bytes = status.memory,
                    .query_bytes = engine.used_query_memory(),
                    .cursors = status.cursors};
  for (const search::IndexStatus& index : status.indexes) {
    if (index.is_building) ++stats.building;
    if (index.index == nullptr) ++stats.failed;
    stats.percent = std::min(stats.percent, static_cast<uint64_t>(index.progress * 100));
    stats.documents += index.documents;
    stats.rejected_keys += index.failures;
    stats.pending_vectors += index.pending_vectors;
  }
  return stats;
}

struct SearchField {
  uint64_t SearchStats::*value = nullptr;
  Metric metric;
};

template <uint64_t SearchStats::*Value>
double read_search_field(const Scrape& scrape) {
  return as_number(search_stats_of(scrape.node).*Value);
}

template <uint64_t SearchStats::*Value>
constexpr SearchField search_field(std::string_view name, std::string_view help) {
  return {.value = Value,
          .metric = {.name = name,
                     .kind = name.ends_with("_total") ? MetricKind::counter : MetricKind::gauge,
                     .help = help,
                     .value = &read_search_field<Value>}};
}

constexpr auto kSearchFields = std::to_array({
    search_field<&SearchStats::indexes>("quoris_search_indexes", "Search indexes."),
    search_field<&SearchStats::building>("quoris_search_indexes_building",
                                         "Indexes whose queries wait for a build."),
    search_field<&SearchStats::failed>("quoris_search_indexes_failed",
                                       "Indexes that do not fit into memory."),
    search_field<&SearchStats::builds>("quoris_search_builds_total",
                                       "Indexes that this node has begun to build."),
    search_field<&SearchStats::percent>("quoris_search_build_percent",
                                        "Progress of the least complete index."),
    search_field<&SearchStats::documents>("quoris_search_documents", "Documents in all indexes."),
    search_field<&SearchStats::rejected_keys>(
        "quoris_search_rejected_keys", "Keys that an index omits for a value of the wrong type."),
    search_field<&SearchStats::pending_keys>("quoris_search_pending_keys",
                                             "Changed keys that are not indexed yet."),
    search_field<&SearchStats::pending_vectors>(
        "quoris_search_pending_vectors", "Vectors that queries scan until they are in a graph."),
    search_field<&SearchStats::index_bytes>("quoris_search_index_bytes", "Memory of all indexes."),
    search_field<&SearchStats::query_bytes>("quoris_search_query_bytes",
                                            "Memory of running queries and of cursors."),
    search_field<&SearchStats::cursors>("quoris_search_cursors", "Open cursors of FT.AGGREGATE."),
});

constexpr auto kSearchMetrics = [] {
  std::array<Metric, kSearchFields.size()> metrics{};
  std::ranges::transform(kSearchFields, metrics.begin(), &SearchField::metric);
  return metrics;
}();

}  // namespace

void write_search_section(MonitoringParts& node, InfoWriter& out) {
  const SearchStats stats = search_stats_of(node);
  for (const SearchField& field : kSearchFields) {
    out.add(field.metric.name.substr(field.metric.name.find('_') + 1), stats.*field.value);
  }
}

std::span<const Metric> search_metrics() { return kSearchMetrics; }

}  // namespace quoris::server
