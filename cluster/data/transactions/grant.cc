#include "cluster/data/transactions/grant.h"

#include <ranges>
#include <utility>

#include "base/fault_point.h"
#include "base/text.h"
#include "cluster/data/whole_writes.h"
#include "store/link_marker_key.h"

namespace quoris::data {

namespace {

// The backlog is searched for a key's changes until this many times the value's size was read.
constexpr size_t kBacklogBytesPerValueByte = 4;

// Returns the deltas that lead from the cached version to `entry`, the newest first. Returns none
// if the backlog lacks some, or the value was replaced meanwhile.
std::vector<store::Mutation> changes_since(Context& context, const Replica& replica, DbIndex db,
                                           const store::Entry& entry, store::Version cached) {
  std::vector<store::Mutation> changes;
  std::vector<store::Mutation> batch;
  store::Version version = entry.version();
  size_t searched = 0;
  Backlog::Offset offset = replica.resync_sender().newest_change();
  while (searched < kBacklogBytesPerValueByte * entry.memory()) {
    const std::optional<Backlog::Record> record = context.backlog().find(offset);
    batch.clear();
    if (!record || !persistence::decode_batches(record->batch, batch)) return {};
    for (size_t i = batch.size(); i-- > 0;) {
      const store::Mutation& mutation = batch[i];
      if (mutation.db != db || mutation.key != entry.key()) continue;
      if (!store::is_delta(mutation.kind) || mutation.version != version) return {};
      changes.push_back(mutation);
      version = mutation.base_version;
      if (version == cached) return changes;
      if (version < cached) return {};
    }
    searched += record->batch.size();
    offset = record->previous;
  }
  return {};
}

// Adds what the sequencer lacks of a value to the grant, unless that exceeds `bytes_max`.
void add_value(Context& context, const Replica& replica, DbIndex db, const store::Entry& entry,
               store::Version cached, uint64_t bytes_max, EncodedWrites& values, Grant& grant) {
  if (entry.version() == cached) return;
  if (cached != store::kNoVersion) {
    const std::vector<store::Mutation> changes = changes_since(context, replica, db, entry, cached);
    for (size_t i = changes.size(); i-- > 0;) values.emit(changes[i]);
    if (!changes.empty()) {
      QUORIS_REACHED("data: a cached value is updated from the backlog");
      return;
    }
  }
  if (grant.values.size() + entry.memory() > bytes_max) {
    grant.is_too_large = true;
    return;
  }
  values.add(entry, db, entry.version());
}

Listed list_keys(store::Store& store, DbIndex db, const Listing& listing, int64_t now_ms,
                 size_t& bytes, uint64_t bytes_max) {
  Listed listed{.database = listing.database};
  store::Keyspace* const keyspace = store.find(db);
  if (keyspace == nullptr) return listed;
  listed.count = keyspace->size() - store::link_markers_in(*keyspace);
  if (!listing.pattern) return listed;
  const std::string_view pattern = *listing.pattern;
  keyspace->for_each([&](const store::Entry& entry) {
    store.breath().work();
    if (entry.is_expired(now_ms) || (pattern != "*" && !glob_match(pattern, entry.key()))) {
      return true;
    }
    listed.keys.push_back({.name = std::string(entry.key()), .type = entry.type()});
    bytes += sizeof(ListedKey) + entry.key().size();
    return bytes <= bytes_max;
  });
  return listed;
}

}  // namespace

Grant make_grant(Context& context, PartitionIndex partition, const Replica& replica,
                 const LockStep& step) {
  store::Store& store = context.parts().store;
  const store::PartitionLayout& layout = context.replica_store().layout();
  Grant grant{.now_ms = context.now_ms()};
  EncodedWrites values(grant.values, &store.breath());
  grant.versions.reserve(step.keys.size());
  for (const WantedKey& key : step.keys) {
    const store::Entry* const entry =
        context.replica_store().find(partition, key.database, key.name);
    grant.versions.push_back(entry == nullptr ? 0 : raw(entry->version()));
    if (entry == nullptr || !step.needs_values) continue;
    add_value(context, replica, layout.keyspace(partition, key.database), *entry,
              store::Version{key.cached}, step.bytes_max, values, grant);
  }
  size_t bytes = grant.values.size();
  for (const Listing& listing : step.listings) {
    grant.listed.push_back(list_keys(store, layout.keyspace(partition, listing.database), listing,
                                     grant.now_ms, bytes, step.bytes_max));
  }
  if (bytes > step.bytes_max) {
    grant.is_too_large = true;
    grant.listed.clear();
  }
  return grant;
}

}  // namespace quoris::data
