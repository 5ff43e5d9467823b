#include "cluster/data/tombstones.h"

#include <algorithm>
#include <optional>

#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/data/replica_store.h"

namespace quoris::data {

namespace {

using store::Mutation;
using store::MutationKind;

// A tombstone record is logged as the delete of a key with this prefix in the replica state
// database, whose real keys are numbers. So it reaches the log, but leaves nothing in the store.
constexpr char kNoteMark = '!';

// Returns true if the batch installs resync data, which shows in the delete of its staged copy.
// Keys that a resync discards get no tombstones: no client deleted them, and a tombstone would
// reject a resent hint. The real tombstones arrive with the resync.
bool is_installation_slice(std::span<const Mutation> batch, size_t state_db) {
  return std::ranges::any_of(batch, [state_db](const Mutation& mutation) {
    return raw(mutation.db) == state_db && mutation.kind == MutationKind::remove &&
           !mutation.key.starts_with(kNoteMark);
  });
}

}  // namespace

Tombstones::Tombstones(uint16_t partitions, HashSecret secret, size_t keys_max)
    : secret_(secret), keys_max_(keys_max), partitions_(partitions) {}

void Tombstones::on_batch(std::span<const Mutation> batch) {
  std::optional<bool> is_slice;
  for (const Mutation& mutation : batch) {
    const bool is_removal =
        mutation.kind == MutationKind::remove || mutation.kind == MutationKind::expire;
    if (!is_removal && mutation.kind != MutationKind::flush) [[likely]]
      continue;
    const size_t db = raw(mutation.db);
    if (db < partitions_.size()) {
      if (is_removal) {
        if (!is_slice) is_slice = is_installation_slice(batch, partitions_.size());
        if (*is_slice) continue;
        remember(partitions_[db], hash_bytes(mutation.key, secret_), raw(mutation.version));
      } else {
        remember_all(partitions_[db], raw(mutation.version));
      }
    } else if (db == partitions_.size() && mutation.key.starts_with(kNoteMark)) {
      read(mutation.key.substr(1));
    }
  }
}

store::Version Tombstones::of(PartitionIndex partition, uint64_t hash) const {
  if (QUORIS_PLANTED("data: removals are not remembered")) return store::kNoVersion;
  const Memory& memory = partitions_[raw(partition)];
  const auto key = memory.keys.find(hash);
  return store::Version{std::max(memory.all, key == memory.keys.end() ? uint64_t{0} : key->second)};
}

void Tombstones::remember(Memory& memory, uint64_t hash, uint64_t version) {
  const auto [key, is_new] = memory.keys.try_emplace(hash, version);
  key->second = std::max(key->second, version);
  if (!is_new) return;
  ++keys_;
  if (keys_ > keys_max_ && memory.keys.size() > keys_max_ / partitions_.size()) shorten(memory);
}

void Tombstones::remember_all(Memory& memory, uint64_t version) {
  drop_until(memory, version);
  memory.all = std::max(memory.all, version);
  newest_of_all_ = std::max(newest_of_all_, version);
}

void Tombstones::drop_until(Memory& memory, uint64_t version) {
  keys_ -= std::erase_if(memory.keys, [version](const auto& key) { return key.second <= version; });
}

void Tombstones::shorten(Memory& memory) {
  std::vector<uint64_t> versions;
  versions.reserve(memory.keys.size());
  for (const auto& [hash, version] : memory.keys) versions.push_back(version);
  const auto middle = versions.begin() + static_cast<ptrdiff_t>(versions.size() / 2);
  std::ranges::nth_element(versions, middle);
  remember_all(memory, *middle);
}

// --- notes --------------------------------------------------------------------------------------

TombstoneSet Tombstones::whole(PartitionIndex partition) const {
  const Memory& memory = partitions_[raw(partition)];
  TombstoneSet tombstones{.all = memory.all, .keys = {}};
  for (const auto& [hash, version] : memory.keys) {
    tombstones.keys.push_back({.hash = hash, .version = version});
  }
  std::ranges::sort(tombstones.keys);
  return tombstones;
}

void Tombstones::write(store::Outbox& outbox, store::Version version, const Note& note) const {
  std::string key(1, kNoteMark);
  append_fields(key, note);
  outbox.emit({.kind = MutationKind::remove,
               .db = state_db_of(static_cast<uint16_t>(partitions_.size())),
               .version = version,
               .key = key,
               .value = {}});
}

void Tombstones::keep(store::Outbox& outbox, store::Version version, PartitionIndex partition,
                      const TombstoneSet& tombstones) const {
  write(outbox, version, Kept{.partition = partition, .tombstones = tombstones});
}

void Tombstones::forget(store::Outbox& outbox, store::Version version, store::Version until,
                        const std::vector<NodeNumber>& speakers) const {
  write(outbox, version, Told{.until = raw(until), .speakers = speakers});
}

void Tombstones::keep_all(store::Outbox& outbox, store::Version version) const {
  if (!told_.speakers.empty()) write(outbox, version, told_);
  for (size_t i = 0; i < partitions_.size(); ++i) {
    const PartitionIndex partition{static_cast<uint16_t>(i)};
    if (partitions_[i].keys.empty() && partitions_[i].all == 0) continue;
    keep(outbox, version, partition, whole(partition));
  }
}

void Tombstones::read(std::string_view text) {
  const std::optional<Note> note = decode_fields<Note>(text);
  if (!note) return;
  if (const auto* kept = std::get_if<Kept>(&*note)) {
    if (raw(kept->partition) >= partitions_.size()) return;
    Memory& memory = partitions_[raw(kept->partition)];
    keys_ -= memory.keys.size();
    memory = Memory();
    remember_all(memory, kept->tombstones.all);
    for (const KeyVersion& key : kept->tombstones.keys) remember(memory, key.hash, key.version);
    return;
  }
  told_ = std::get<Told>(*note);
  newest_of_all_ = 0;
  for (Memory& memory : partitions_) {
    drop_until(memory, told_.until);
    if (memory.all <= told_.until) memory.all = 0;
    newest_of_all_ = std::max(newest_of_all_, memory.all);
  }
}

}  // namespace quoris::data
