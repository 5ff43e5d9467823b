#include "view/memory_figures.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "server/storage/indexing.h"
#include "view/node_view.h"

namespace quoris::server {

namespace {

std::vector<MemoryPart> memory_parts(NodeView& node, const MemoryFigures& figures,
                                     const member::MemoryUse& use) {
  const BufferLimits& limits = node.storage.limits();
  const member::Member* const cluster = node.runtime.cluster();
  const size_t members = cluster == nullptr ? 0 : cluster->map().members.size();
  const size_t peers = std::max<size_t>(members, 1) - 1;
  const size_t waits =
      node.shared_data == nullptr ? 0 : node.shared_data->router().waits().registration_memory();
  const store::Store& store = node.storage.store();
  const uint64_t journal =
      store.has_needed(store::DataFormat::journal) ? node.storage.hidden_memory() : 0;
  const uint64_t spools = raw(store.partitions()) > 1 ? limits.spools : 0;
  return {
      {"data", node.storage.data_memory(), node.storage.budget().growth_limit(Growth::consumer)},
      {"backlog", use.backlog, limits.backlog},
      {"journal", journal, limits.backlog + limits.journal_lag + spools},
      {"peer_buffers", use.peer_buffers, limits.peer_buffer * peers},
      {"results", use.results, use.results_limit},
      {"tombstones", use.tombstones, limits.tombstones},
      {"staging", use.staging, limits.staging},
      {"exports", node.exec.exports().memory(), limits.exports},
      {"waits", waits, wait_registrations_limit(node.runtime.values())},
      {"tracking", node.exec.tracking().memory(), node.exec.tracking().memory_limit()},
      {"log", figures.log, limits.log},
      {"reserve", node.storage.resident_memory().reserve(), limits.reserve},
      {"fragmentation", figures.allocator.fragmentation(),
       node.runtime.values().active_defrag_ignore_bytes},
      {"free_pages", figures.allocator.free_pages, limits.free_pages}};
}

// Returns the heap that the modules account for. Without a claim, memory can be neither limited nor
// shed, so the tests demand that the rest of the heap doesn't grow.
uint64_t claimed_memory(NodeView& node, const MemoryFigures& figures) {
  constexpr uint64_t kSocketBytes = 640;  // a stream, libuv's handle and the entry in Clients
  const search::Engine& engine = node.storage.indexing().engine();
  return node.storage.data_memory() + node.storage.hidden_memory() + figures.clients +
         figures.clients_count * kSocketBytes + figures.log + figures.replication +
         node.exec.tracking().memory() + node.exec.exports().memory() + engine.dead_memory() +
         engine.used_query_memory();
}

}  // namespace

double MemoryFigures::dataset_percent() const { return 100 * ratio(dataset, used - startup); }

double MemoryFigures::peak_percent() const { return 100 * ratio(used, peak); }

uint64_t MemoryFigures::bytes_per_key() const {
  const uint64_t since_start = used - startup;
  return keys == 0 ? 0 : (since_start - std::min(uncounted, since_start)) / keys;
}

double MemoryFigures::allocator_fragmentation() const {
  return ratio(allocator.active, allocator.allocated);
}

double MemoryFigures::allocator_rss() const { return ratio(allocator.resident, allocator.active); }

double MemoryFigures::rss_overhead() const { return ratio(resident, allocator.resident); }

double MemoryFigures::fragmentation() const { return ratio(resident, used); }

MemoryFigures memory_figures(NodeView& node) {
  MemoryFigures figures;
  figures.used = node.storage.used_memory();
  figures.startup = std::min(node.storage.startup_memory(), figures.used);
  figures.resident = node.runtime.host().resident_bytes();
  figures.allocator = node.runtime.host().allocator_stats();
  if (figures.allocator.allocated == 0) {
    // An allocator that tells nothing: what we know ourselves stands in.
    figures.allocator.allocated = figures.used;
    figures.allocator.active = figures.used;
    figures.allocator.resident = figures.resident;
  }
  LastingStats& lasting = node.runtime.stats().lasting;
  lasting.note_memory(figures.used);
  figures.peak = lasting.peak_memory;
  figures.clients = node.connections.client_memory().total();
  figures.clients_count = node.connections.clients().count();
  figures.lazily_pending = node.storage.store().lazy_pending();

  const persistence::AppendLog* log = node.storage.durability().log();
  figures.log = log != nullptr ? log->memory() : 0;
  figures.uncounted = node.storage.uncounted_memory();

  member::MemoryUse budgeted;
  if (SharedData* const shared = node.shared_data; shared != nullptr && shared->has_begun()) {
    const member::ReplicationStatus replicas = shared->replication().status();
    figures.replication = replicas.memory;
    budgeted = replicas.budgeted;
  }
  figures.backlog = budgeted.backlog;
  figures.parts = memory_parts(node, figures, budgeted);
  figures.unclaimed = difference(figures.used, claimed_memory(node, figures));

  // In a cluster the clients' buffers are part of what is not counted.
  figures.overhead = figures.startup + figures.uncounted;
  if (node.shared_data == nullptr) figures.overhead += figures.clients;
  std::map<DbIndex, DatabaseMemory> databases;
  for (const DbIndex db : node.storage.store().created()) {
    const store::Keyspace& keyspace = node.storage.store().db(db);
    figures.overhead += keyspace.table_memory();
    if (keyspace.size() == 0 || !node.storage.holds_client_keys(db)) continue;
    figures.keys += keyspace.size();
    const DbIndex number = node.storage.number_of(db);
    databases[number].db = number;
    databases[number].table += keyspace.table_memory();
  }
  for (const auto& [number, database] : databases) figures.databases.push_back(database);
  figures.overhead = std::min(figures.overhead, figures.used);
  figures.dataset = figures.used - figures.overhead;
  return figures;
}

double ratio(uint64_t a, uint64_t b) {
  return b == 0 ? 0 : static_cast<double>(a) / static_cast<double>(b);
}

int64_t difference(uint64_t a, uint64_t b) {
  return static_cast<int64_t>(a) - static_cast<int64_t>(b);
}

std::string human_bytes(uint64_t bytes) {
  constexpr auto kUnits = std::to_array<char>({'K', 'M', 'G', 'T', 'P', 'E'});
  if (bytes < 1024) return fmt::format("{}B", bytes);
  double scaled = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  for (; scaled >= 1024 && unit + 1 < kUnits.size(); ++unit) scaled /= 1024;
  return fmt::format("{:.2f}{}", scaled, kUnits[unit]);
}

}  // namespace quoris::server
