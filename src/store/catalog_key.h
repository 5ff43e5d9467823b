// The hidden key that holds the definitions of all search indexes (search/schema/catalog.h).
//
// It is a string beside the journal, so the log, snapshots and resyncs carry it. Once written it
// stays, and is empty if there is no index. Its version is therefore the version of the catalog.
#pragma once

#include <string_view>

#include "store/partition_layout.h"
#include "store/store.h"

namespace quoris::store {

class Writer;

inline constexpr std::string_view kCatalogKey = "\xFF\xFEquoris:indexes";

// `is_partitioned`: the store belongs to a member of a cluster.
[[nodiscard]] inline DbIndex catalog_keyspace(const Store& store, bool is_partitioned) {
  return is_partitioned ? PartitionLayout(store.capacity()).records(PartitionIndex{0})
                        : kStandaloneJournalDb;
}

struct StoredCatalog {
  std::string_view bytes = {};   // valid until the key changes
  Version version = kNoVersion;  // kNoVersion if the key is absent
};

[[nodiscard]] StoredCatalog stored_catalog(Store& store, bool is_partitioned);

// Writes the key as part of the writer's command. Raises no event, and renders nothing.
void write_catalog(Writer& writer, bool is_partitioned, std::string_view bytes);

}  // namespace quoris::store
