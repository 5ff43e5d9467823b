#include "monitoring/table_report.h"

#include <algorithm>
#include <array>

#include "monitoring/cluster_reports.h"
#include "monitoring/metric_writer.h"
#include "monitoring/parts.h"
#include "monitoring/scrape.h"
#include "routing/shared_data.h"
#include "routing/tracing/tracer.h"
#include "sentinel/sentinel.h"
#include "server/exec/search/search_calls.h"
#include "server/storage/indexing.h"
#include "sites/followers/followers.h"
#include "sites/jobs/job.h"
#include "sites/journal/disk_backlog.h"
#include "sites/journal/journal_client.h"
#include "view/keyspace_figures.h"

namespace quoris::server {
namespace {

// Logs and caches keep their entries, so their idle size is their limit.
void report_logs_and_caches(MonitoringParts& node, TableSizes& tables) {
  const SettingValues& values = node.runtime.values();
  tables.add("acl_log", node.exec.rights().log().entries().size(),
             static_cast<uint64_t>(values.acllog_max_len));
  tables.add("slow_log", node.runtime.slowlog().entries().size(),
             static_cast<uint64_t>(values.slowlog_max_len));
  tables.add("error_codes", node.runtime.stats().error_codes.size(), NodeStats::kErrorCodesMax);
  const script::Engine* const engine = node.exec.scripts().engine_if_any();
  tables.add("eval_scripts", engine == nullptr ? 0 : engine->run_count(), script::Engine::kRunMax);
}

template <uint64_t TableSizes::Table::*Field>
void write_table_samples(const Scrape& scrape, MetricWriter& out) {
  const TableSizes tables = table_sizes(scrape.node);
  for (const auto& [name, table] : tables.all())
    out.add({{"table", name}}, as_number(table.*Field));
}

constexpr auto kTableMetrics = std::to_array<Metric>({
    {.name = "quoris_table_size",
     .help = "Entries in an internal table, or bytes if its name says so.",
     .write = &write_table_samples<&TableSizes::Table::size>},
    {.name = "quoris_table_idle_size",
     .help = "The most that an internal table keeps without clients and keys.",
     .write = &write_table_samples<&TableSizes::Table::idle>},
});

}  // namespace

TableSizes table_sizes(MonitoringParts& node) {
  TableSizes tables;
  Clients& clients = node.connections.clients();
  const auto outer = std::ranges::count(clients.all(), false, &Session::is_inner);
  tables.add("clients", static_cast<uint64_t>(outer));
  tables.add("blocked_clients", clients.blocked_count());
  tables.add("keys", held_keys(node));
  tables.add("export_bytes", node.exec.exports().memory());
  tables.add("subscriptions", node.exec.pubsub().size());
  tables.add("held_message_bytes", node.exec.pubsub().held_memory());
  tables.add("search_waits", node.exec.search().waits().size());
  const search::EngineStatus indexing = node.storage.indexing().engine().status();
  tables.add("search_cursors", indexing.cursors);
  tables.add("search_marked_keys", indexing.marked_keys);
  report_logs_and_caches(node, tables);
  node.connections.replies().report_tables(tables);
  node.disk_backlog->report_tables(tables);
  node.exec.rights().rates().report_tables(tables);
  node.exec.tracking().report_tables(tables);
  node.exec.waiting().report_tables(tables);
  node.followers->report_tables(tables);
  node.jobs.report_tables(tables);
  node.journal.report_tables(tables);
  node.tracer.report_tables(tables);
  if (node.shared_data != nullptr) {
    node.shared_data->report_tables(tables);
    node.reports->monitor.report_tables(tables);
    node.sentinel->queries.report_tables(tables);
    node.sentinel->port.report_tables(tables);
  }
  return tables;
}

void write_tables_section(MonitoringParts& node, InfoWriter& out) {
  const TableSizes tables = table_sizes(node);
  for (const auto& [name, table] : tables.all()) {
    out.line("table_{}:size={},idle={}", name, table.size, table.idle);
  }
}

std::span<const Metric> table_metrics() { return kTableMetrics; }

}  // namespace quoris::server
