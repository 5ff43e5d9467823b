#include "routing/search/catalog_cache.h"

#include <utility>

#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/search/protocol.h"
#include "search/schema/catalog.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"
#include "store/catalog_key.h"

namespace quoris::server {

namespace {

constexpr uint64_t kCatalogConnection = uint64_t{7} << 59;  // no session has this number
constexpr uint64_t kCatalogRetryNs = 20 * kNsPerMs;

}  // namespace

std::shared_ptr<const search::Catalog> catalog_in(const SearchPartAnswer& answer) {
  if (answer.state != SearchPartState::other_catalog) return nullptr;
  return std::make_shared<const search::Catalog>(
      search::Catalog::of_stored(answer.detail, answer.catalog));
}

void CatalogCache::run() {
  const topology::ClusterMap& map = runtime_.cluster()->map();
  if (std::exchange(map_version_, map.version) != map.version) {
    const uint64_t version = map.get(topology::kCatalogVersionSetting).value_or(0);
    if (std::exchange(mirrored_, version) != version) refresh();
  }
  if (is_stale_) fetch();
  if (storage_.store().has_needed(store::DataFormat::search)) mirror();
}

bool CatalogCache::has_replica() const {
  const member::LocalReplica replica = runtime_.replication()->replica(PartitionIndex{0});
  return replica.is_led || replica.is_in_sync;
}

bool CatalogCache::try_begin() {
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  if (*is_busy_ || now_ns < next_try_ns_ || !runtime_.cluster()->has_lease() ||
      runtime_.split_gate() != SplitGate::open) {
    return false;
  }
  next_try_ns_ = now_ns + kCatalogRetryNs;
  *is_busy_ = true;
  return true;
}

void CatalogCache::mirror() {
  if (runtime_.partitions() == 1 || !runtime_.replication()->is_led_here(PartitionIndex{0})) return;
  const uint64_t version = raw(store::stored_catalog(storage_.store(), true).version);
  if (version == mirrored_ || !try_begin()) return;
  runtime_.cluster()->propose(set_key(topology::kCatalogVersionSetting, version),
                              [is_busy = is_busy_](const auto& /*result*/) { *is_busy = false; });
}

void CatalogCache::fetch() {
  is_stale_ = !has_replica();
  if (!is_stale_ || !try_begin()) return;
  is_stale_ = false;
  const store::Version known = storage_.indexing().engine().catalog()->version();
  const auto on_answer = [this, known](member::Outcome outcome, const std::string& reply) {
    *is_busy_ = false;
    const auto answer = decode_fields<SearchPartAnswer>(reply);
    if (outcome != member::Outcome::done || !answer) return refresh();
    if (answer->state == SearchPartState::done) return;
    auto catalog = catalog_in(*answer);
    if (catalog == nullptr) return refresh();
    // The catalog goes back if this node's last replica had a definition that was not committed.
    search::Engine& engine = storage_.indexing().engine();
    if (engine.catalog()->version() == known &&
        store::stored_catalog(storage_.store(), true).version == store::kNoVersion) {
      engine.adopt(std::move(catalog));
      return;
    }
    offer(std::move(catalog));
  };
  runtime_.replication()->requests().submit(
      {.connection = kCatalogConnection,
       .is_read = true,
       .content = encode_search_part({.partition_count = runtime_.partitions(), .catalog = known})},
      on_answer);
}

void CatalogCache::offer(std::shared_ptr<const search::Catalog> catalog) {
  search::Engine& engine = storage_.indexing().engine();
  if (!has_replica() && catalog->version() > engine.catalog()->version()) {
    engine.adopt(std::move(catalog));
  }
}

}  // namespace quoris::server
