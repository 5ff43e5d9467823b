#include "cluster/data/hints/tombstones.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/data/replica/replica_store.h"
#include "store/flush_cause.h"

namespace quoris::data {

namespace {

using store::Mutation;
using store::MutationKind;

// A tombstone record is logged as the delete of a key with this prefix in the replica state
// database, whose real keys are numbers. So it reaches the log, but leaves nothing in the store.
constexpr char kNoteMark = '!';

// A swap is stored as the tombstone of this hash, so it is logged, copied and purged like others.
constexpr uint64_t kSwapHash = 0;

// Returns true if the batch installs resync data; such a batch also deletes a note.
// Keys that a resync discards get no tombstones: no client deleted them, and a tombstone would
// reject a resent hint. The real tombstones arrive with the resync.
bool is_installation_slice(std::span<const Mutation> batch, size_t state_db) {
  return std::ranges::any_of(batch, [state_db](const Mutation& mutation) {
    return raw(mutation.db) == state_db && mutation.kind == MutationKind::remove &&
           !mutation.key.starts_with(kNoteMark);
  });
}

}  // namespace

Tombstones::Tombstones(uint16_t capacity, HashSecret secret, size_t keys_max)
    : secret_(secret),
      keys_max_(keys_max),
      count_(capacity),
      layout_(PartitionCapacity{capacity}),
      partitions_(capacity) {}

Tombstones::Memory& Tombstones::memory_of(DbIndex keyspace) {
  if (raw(keyspace) < partitions_.size()) return partitions_[raw(keyspace)];
  return numbered_[{layout_.partition_of(keyspace), layout_.number_of(keyspace)}];
}

void Tombstones::on_batch(std::span<const Mutation> batch) {
  const bool is_relogged = std::exchange(is_relogging_, false);
  std::optional<bool> is_slice;
  for (const Mutation& mutation : batch) {
    if (store::is_partition_swap(mutation)) [[unlikely]]
      remember_swap(mutation);
    const bool is_removal =
        mutation.kind == MutationKind::remove || mutation.kind == MutationKind::expire;
    if (!is_removal && mutation.kind != MutationKind::flush) [[likely]]
      continue;
    const size_t db = raw(mutation.db);
    if (layout_.is_replicated(mutation.db)) {
      if (is_removal) {
        if (!is_slice) is_slice = is_installation_slice(batch, partitions_.size());
        if (*is_slice) continue;
        remember(memory_of(mutation.db), hash_bytes(mutation.key, secret_), raw(mutation.version));
      } else {
        remember_all(memory_of(mutation.db), raw(mutation.version));
      }
    } else if (db == partitions_.size() && mutation.key.starts_with(kNoteMark) && !is_relogged) {
      read(mutation.key.substr(1));
    }
  }
}

store::Version Tombstones::of(PartitionIndex partition, uint64_t hash, DbIndex number) const {
  if (QUORIS_PLANTED("data: removals are not remembered")) return store::kNoVersion;
  const Memory* const memory = find_memory(partition, number);
  return store::Version{memory == nullptr ? 0 : std::max(memory->all, memory->keys.find(hash))};
}

store::Version Tombstones::swapped_at(PartitionIndex partition, DbIndex number) const {
  if (QUORIS_PLANTED("data: an older hint overwrites a swapped key")) return store::kNoVersion;
  const Memory* const memory = find_memory(partition, number);
  return store::Version{memory == nullptr ? 0 : memory->keys.find(kSwapHash)};
}

const Tombstones::Memory* Tombstones::find_memory(PartitionIndex partition, DbIndex number) const {
  if (number == DbIndex{0}) return &partitions_[raw(partition)];
  const auto numbered = numbered_.find({partition, number});
  return numbered == numbered_.end() ? nullptr : &numbered->second;
}

void Tombstones::remember_swap(const Mutation& swap) {
  for (const DbIndex db : {swap.db, swap.other_db}) {
    remember_all(memory_of(db), raw(swap.version));
    remember(memory_of(db), kSwapHash, raw(swap.version));
  }
}

void Tombstones::remember(Memory& memory, uint64_t hash, uint64_t version) {
  if (memory.keys.raise(hash, version)) ++keys_;
  newest_ = std::max(newest_, version);
  enforce_limit(memory);
}

void Tombstones::remember_all(Memory& memory, uint64_t version) {
  const uint64_t swapped = memory.keys.find(kSwapHash);
  drop_until(memory, version);
  if (memory.keys.raise(kSwapHash, swapped)) ++keys_;
  memory.all = std::max(memory.all, version);
  newest_of_all_ = std::max(newest_of_all_, version);
}

void Tombstones::drop_until(Memory& memory, uint64_t version) {
  keys_ -= memory.keys.drop_until(version);
  memory.spared = 0;
}

void Tombstones::enforce_limit(Memory& memory) {
  const size_t keyspaces = count_ + numbered_.size();
  while (keys_ > keys_max_ && memory.keys.size() > keys_max_ / keyspaces) {
    const size_t before = keys_;
    remember_all(memory, memory.keys.median_version());
    if (keys_ == before) break;  // the tombstone of a swap is never merged
  }
  const size_t size = memory.keys.size();
  if (has_seen_hint_ || keys_ <= budgeted_keys_ ||
      size <= std::max(budgeted_keys_ / keyspaces, memory.spared)) {
    return;
  }
  constexpr int64_t kSparedMs = 3'000;
  const store::Version median{memory.keys.median_version()};
  if (store::version_ms(median) + kSparedMs <= store::version_ms(store::Version{newest_})) {
    remember_all(memory, raw(median));
  } else {
    memory.spared = size + size / 4;
  }
}

// --- notes --------------------------------------------------------------------------------------

TombstoneSet Tombstones::whole(PartitionIndex partition) const {
  const Memory& memory = partitions_[raw(partition)];
  TombstoneSet tombstones{.all = memory.all, .keys = memory.keys.sorted()};
  for (auto one = numbered_.lower_bound({partition, DbIndex{0}});
       one != numbered_.end() && one->first.first == partition; ++one) {
    tombstones.numbered.push_back(
        {.number = one->first.second, .all = one->second.all, .keys = one->second.keys.sorted()});
  }
  return tombstones;
}

TombstoneSet Tombstones::merged(PartitionIndex partition) const {
  const auto merge = [](auto& database) {
    for (const KeyVersion& key : database.keys) database.all = std::max(database.all, key.version);
    std::erase_if(database.keys, [](const KeyVersion& key) { return key.hash != kSwapHash; });
  };
  TombstoneSet tombstones = whole(partition);
  merge(tombstones);
  std::ranges::for_each(tombstones.numbered, merge);
  return tombstones;
}

void Tombstones::write(store::Outbox& outbox, store::Version version, const Note& note) const {
  std::string key(1 + fields_size_max(note), kNoteMark);
  FieldWriter out(key.data() + 1);
  append_fields(out, note);
  key.resize(static_cast<size_t>(out.end() - key.data()));
  outbox.emit({.kind = MutationKind::remove,
               .db = state_db_of(static_cast<uint16_t>(partitions_.size())),
               .version = version,
               .key = key,
               .value = {}});
}

void Tombstones::keep(store::Outbox& outbox, store::Version version, PartitionIndex partition,
                      const TombstoneSet& tombstones) const {
  write(outbox, version, Kept{.partition = partition, .tombstones = tombstones});
  if (tombstones.numbered.empty()) return;
  write(outbox, version, KeptNumbered{.partition = partition, .databases = tombstones.numbered});
}

void Tombstones::forget(store::Outbox& outbox, store::Version version, store::Version until,
                        const std::vector<NodeNumber>& speakers) const {
  write(outbox, version, Told{.until = raw(until), .speakers = speakers});
}

void Tombstones::keep_all(store::Outbox& outbox, store::Version version) {
  if (!told_.speakers.empty()) write(outbox, version, told_);
  for (size_t i = 0; i < partitions_.size(); ++i) {
    const PartitionIndex partition{static_cast<uint16_t>(i)};
    const TombstoneSet tombstones = whole(partition);
    if (tombstones != TombstoneSet()) keep(outbox, version, partition, tombstones);
  }
  is_relogging_ = !outbox.open_batch().empty();
}

void Tombstones::read(std::string_view text) {
  const std::optional<Note> note = decode_fields<Note>(text);
  if (note) std::visit([this](const auto& one) { load(one); }, *note);
}

void Tombstones::load(const Kept& kept) {
  if (raw(kept.partition) >= partitions_.size()) return;
  auto numbered = numbered_.lower_bound({kept.partition, DbIndex{0}});
  while (numbered != numbered_.end() && numbered->first.first == kept.partition) {
    keys_ -= numbered->second.keys.size();
    numbered = numbered_.erase(numbered);
  }
  Memory& memory = partitions_[raw(kept.partition)];
  keys_ -= memory.keys.size();
  memory = Memory();
  load(memory, kept.tombstones.all, kept.tombstones.keys);
}

void Tombstones::load(Memory& memory, uint64_t all, std::span<const KeyVersion> keys) {
  remember_all(memory, all);
  memory.keys.reserve(memory.keys.size() + keys.size());
  for (const KeyVersion& key : keys) {
    if (memory.keys.raise(key.hash, key.version)) ++keys_;
  }
  enforce_limit(memory);
}

void Tombstones::load(const KeptNumbered& kept) {
  if (raw(kept.partition) >= partitions_.size()) return;
  for (const DatabaseTombstones& database : kept.databases) {
    if (raw(database.number) >= layout_.databases()) continue;
    load(memory_of(layout_.keyspace(kept.partition, database.number)), database.all, database.keys);
  }
}

void Tombstones::load(const Told& told) {
  told_ = told;
  newest_of_all_ = 0;
  const auto purge = [this](Memory& memory) {
    drop_until(memory, told_.until);
    if (memory.all <= told_.until) memory.all = 0;
    newest_of_all_ = std::max(newest_of_all_, memory.all);
  };
  for (Memory& memory : partitions_) purge(memory);
  for (auto& [name, memory] : numbered_) purge(memory);
  std::erase_if(numbered_,
                [](const auto& one) { return one.second.all == 0 && one.second.keys.size() == 0; });
}

}  // namespace quoris::data
