#include "server/storage/index_health.h"

#include <algorithm>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/healing.h"
#include "search/engine/part.h"
#include "search/engine/state.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"

namespace quoris::server {

using topology::IndexState;

void IndexHealth::begin() {
  phase_ = Phase::syncing;
  advance();
  announce();
}

void IndexHealth::tick(uint64_t now_ns, bool is_copying) {
  now_ns_ = now_ns;
  if (is_copying && phase_ != Phase::loading) phase_ = Phase::copying;
  if (!is_copying && phase_ == Phase::copying) phase_ = Phase::syncing;
  advance();
  announce();
}

void IndexHealth::advance() {
  if (phase_ == Phase::syncing && is_in_sync() && !awaits_catalog()) {
    catch_up_.emplace(indexing_.engine());
    phase_ = Phase::indexing;
  }
  if (phase_ != Phase::indexing || !catch_up_->has_documents()) return;
  // Queries work without graphs, so slow answers are better than no ready node.
  if (!catch_up_->has_graphs() && has_current_peer()) return;
  catch_up_.reset();
  phase_ = Phase::done;
}

// While the data is still arriving, another condition gives the better reason.
bool IndexHealth::delays_readiness() const {
  if (phase_ == Phase::loading || phase_ == Phase::done || !expects_indexes()) return false;
  return is_in_sync() || indexing_.engine().is_building();
}

bool IndexHealth::is_lag_lasting() const {
  return !is_starting() && now_ns_ > current_ns_ + kNsPerSecond;
}

bool IndexHealth::can_answer(const search::Schema& schema) const {
  search::Engine& engine = indexing_.engine();
  if (!search::is_built(engine, schema)) return false;
  if (!engine.state().indexes.find(schema)->has_many_unlinked()) return true;
  const member::Member& cluster = *runtime_.cluster();
  return cluster.index_state(cluster.map().partitions.front().primary.node) !=
             IndexState::current ||
         QUORIS_PLANTED("search: a replica without its graph answers");
}

// An empty node knows only from the map that indexes will arrive.
bool IndexHealth::expects_indexes() const {
  const member::Member* const cluster = runtime_.cluster();
  return indexing_.is_used() ||
         (cluster != nullptr && cluster->map().has(topology::kIndexesSetting));
}

// A newcomer may be in sync without any replica, before it takes those of a dead member.
bool IndexHealth::is_in_sync() const {
  if (runtime_.replication() == nullptr ||
      QUORIS_PLANTED("search: a refilled node is ready without its index")) {
    return true;
  }
  return runtime_.replication()->is_ready_at(now_ns_ / kNsPerUs) &&
         !runtime_.conditions().has(Condition::newcomer_waiting);
}

// A node without partition 0 fetches the definitions. It must not stay unready for as long as that
// partition is unavailable, because it serves other keys.
bool IndexHealth::awaits_catalog() {
  constexpr uint64_t kCatalogWaitNs = uint64_t{10} * kNsPerSecond;
  if (runtime_.replication() == nullptr) return false;
  if (runtime_.cluster()->map().get(topology::kCatalogVersionSetting).value_or(0) == 0 ||
      indexing_.engine().catalog()->version() != store::kNoVersion) {
    return false;
  }
  if (!catalog_due_ns_) catalog_due_ns_ = now_ns_ + kCatalogWaitNs;
  return now_ns_ < *catalog_due_ns_;
}

bool IndexHealth::has_current_peer() const {
  if (QUORIS_PLANTED("search: readiness always waits for graphs")) return true;
  if (runtime_.replication() == nullptr || QUORIS_PLANTED("search: readiness ignores graphs"))
    return false;
  const member::Member& cluster = *runtime_.cluster();
  return std::ranges::any_of(cluster.map().members, [&cluster](const topology::Member& peer) {
    return peer.number != cluster.number() && cluster.is_well(peer.number) &&
           cluster.index_state(peer.number) == IndexState::current &&
           topology::holds_replicas(cluster.map(), peer.number);
  });
}

IndexState IndexHealth::state() const {
  if (is_starting()) return expects_indexes() ? IndexState::starting : IndexState::current;
  const search::EngineStatus status = indexing_.engine().status();
  const auto has_failed = [](const search::IndexStatus& one) { return one.index == nullptr; };
  if (status.is_catalog_damaged || std::ranges::any_of(status.indexes, has_failed))
    return IndexState::failed;
  // A retry has yet to show that the index fits.
  const member::Member* const cluster = runtime_.cluster();
  if (cluster != nullptr && indexing_.engine().is_building() &&
      cluster->index_state(cluster->number()) == IndexState::failed) {
    return IndexState::failed;
  }
  return std::ranges::any_of(status.indexes, &search::IndexStatus::is_behind) ? IndexState::behind
                                                                              : IndexState::current;
}

void IndexHealth::announce() {
  const IndexState now = state();
  if (now == IndexState::current) current_ns_ = now_ns_;
  if (runtime_.cluster() != nullptr) runtime_.cluster()->set_index_state(now);
}

}  // namespace quoris::server
