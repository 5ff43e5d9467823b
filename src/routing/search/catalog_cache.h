// CatalogCache: brings the index definitions to a node that has no replica of partition 0.
//
// In a sharded cluster, partition 0's primary mirrors the catalog's version in the map, so that the
// other nodes build their indexes before the first query. No answer depends on that: a query names
// the version, and partition 0 confirms it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/ids.h"

namespace quoris::search {
class Catalog;
}

namespace quoris::server {

class Runtime;
class Storage;
struct SearchPartAnswer;

// Returns the catalog that partition 0 has put into the answer, or null.
[[nodiscard]] std::shared_ptr<const search::Catalog> catalog_in(const SearchPartAnswer& answer);

class CatalogCache {
 public:
  CatalogCache(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Called once per turn.
  void run();

  // Asks partition 0 for the catalog soon, unless this node has a replica that is in sync.
  void refresh() { is_stale_ = true; }

  // Adopts the catalog if it is newer, and if this node needs it. REQUIRES: it is committed.
  void offer(std::shared_ptr<const search::Catalog> catalog);

 private:
  [[nodiscard]] bool has_replica() const;
  // Limits the rate of proposals and fetches, which may fail at once.
  [[nodiscard]] bool try_begin();
  void mirror();
  void fetch();

  Runtime& runtime_;
  Storage& storage_;
  LogIndex map_version_{0};
  uint64_t mirrored_ = 0;
  uint64_t next_try_ns_ = 0;
  bool is_stale_ = false;
  // Shared with the callback of a proposal, which may outlive this object.
  std::shared_ptr<bool> is_busy_ = std::make_shared<bool>(false);
};

}  // namespace quoris::server
