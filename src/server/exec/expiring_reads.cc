#include "server/exec/expiring_reads.h"

#include <algorithm>

#include "store/hash_value.h"

namespace quoris::server {

namespace {

// The most calls of Writer::expire() for one key. Each call removes a few dozen fields.
constexpr int kFieldExpiryRoundsMax = 32;

bool has_expired_fields(const store::Entry& entry, int64_t now_ms) {
  return entry.has_field_times() &&
         store::HashView(entry, now_ms).size() < store::HashView(entry).size();
}

}  // namespace

bool meets_expired(store::Keyspace& keyspace, const command::Command& command,
                   std::span<const std::string_view> arguments, int64_t now_ms) {
  const auto keys = command::find_keys(command, arguments);
  return keys && std::ranges::any_of(*keys, [&](const command::FoundKey& key) {
           const store::Entry* const entry =
               keyspace.find(keyspace.hashed(arguments[key.position]));
           return entry != nullptr &&
                  (entry->is_expired(now_ms) || has_expired_fields(*entry, now_ms));
         });
}

void remove_expired_fields(store::Writer& writer, const command::Command& command,
                           std::span<const std::string_view> arguments) {
  store::Keyspace& keyspace = writer.keyspace();
  if (!keyspace.has_times()) return;
  const auto keys = command::find_keys(command, arguments);
  if (!keys) return;
  for (const command::FoundKey& found : *keys) {
    const store::HashedKey key = keyspace.hashed(arguments[found.position]);
    store::Entry* entry = keyspace.find(key);
    for (int round = 0; round < kFieldExpiryRoundsMax; ++round) {
      if (entry == nullptr || !entry->has_field_times()) break;
      const store::Version before = entry->version();
      writer.expire(*entry);
      entry = keyspace.find(key);
      if (entry != nullptr && entry->version() == before) break;
    }
  }
}

}  // namespace quoris::server
