#include "server/exec/absent_watches.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/member/replication.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// A client of another node loses its token after one to two rotations, and its EXEC then fails. So
// a cluster rotates rarely, unless the table is large.
constexpr uint32_t kQuickRotationSeconds = 10;
constexpr uint32_t kSlowRotationSeconds = 3600;
constexpr size_t kQuickRotationKeys = 50'000;

// Returns true if the mutation shows that clients could see its key, before or afterwards. The
// removal of what has expired shows no such thing.
bool ends_absence(const store::Mutation& mutation) {
  switch (mutation.kind) {
    case store::MutationKind::remove:
      return mutation.base_version != store::kNoVersion;
    case store::MutationKind::expire:
    case store::MutationKind::remove_elements:
    case store::MutationKind::flush:
    case store::MutationKind::swap:
    case store::MutationKind::split:
    case store::MutationKind::grouped_split:
      return false;
    default:
      return true;
  }
}

}  // namespace

uint64_t AbsentWatches::id_of(DbIndex db, std::string_view key) const {
  // The split changes a key's keyspace, but not its database number.
  const DbIndex number = runtime_.replication() == nullptr ? db : runtime_.layout().number_of(db);
  return storage_.store().db(DbIndex{0}).hashed(key).hash + raw(number);
}

Epoch AbsentWatches::epoch_of(DbIndex db) const {
  const member::Replication* const replication = runtime_.replication();
  if (replication == nullptr) return Epoch{0};
  return replication->position(replication->partition_of(db)).synced;
}

store::Version AbsentWatches::watch(DbIndex db, std::string_view key) {
  if (QUORIS_PLANTED("server: WATCH only compares absence")) return store::kNoVersion;
  store::Version token = token_of(db, key);
  if (token == store::kNoVersion) {
    if (size() >= kKeysMax) return store::kNoVersion;
    token = store::expired_version(storage_.store().versions().next(runtime_.data_time_ms()));
  }
  if (!std::exchange(is_listening_, true)) storage_.outbox().add_listener(*this);
  const uint64_t id = id_of(db, key);
  old_.erase(id);
  young_[id] = {.version = token, .epoch = epoch_of(db)};
  return token;
}

store::Version AbsentWatches::token_of(DbIndex db, std::string_view key) const {
  const uint64_t id = id_of(db, key);
  const member::Replication* const replication = runtime_.replication();
  for (const Generation* const generation : {&young_, &old_}) {
    const auto found = generation->find(id);
    if (found == generation->end()) continue;
    // Under another primary, a resync may have skipped the key's changes.
    if (replication == nullptr ||
        replication->is_primary_since(replication->partition_of(db), found->second.epoch)) {
      return found->second.version;
    }
  }
  return store::kNoVersion;
}

bool AbsentWatches::has_stayed_absent(const WatchedKey& key, const SequencedRun* run) const {
  if (run == nullptr) return token_of(key.db, key.key) == key.version;
  // The primary has not seen the earlier transactions of this run yet.
  const auto creates = [&key](const store::Mutation& mutation) {
    return mutation.db == key.db && mutation.key == key.key && ends_absence(mutation);
  };
  return std::ranges::binary_search(run->watch_tokens, raw(key.version)) &&
         std::ranges::none_of(storage_.outbox().open_batch(), creates);
}

void AbsentWatches::on_batch(std::span<const store::Mutation> batch) {
  if (size() == 0) return;
  for (const store::Mutation& mutation : batch) {
    if (!ends_absence(mutation)) continue;
    if (runtime_.replication() != nullptr && !runtime_.layout().holds_keys(mutation.db)) continue;
    const uint64_t id = id_of(mutation.db, mutation.key);
    if (young_.erase(id) == 0) old_.erase(id);
  }
}

void AbsentWatches::age() {
  if (!is_listening_) return;
  const bool is_alone = runtime_.replication() == nullptr;
  const bool is_quick = is_alone || size() == 0 || size() >= kQuickRotationKeys;
  if (++seconds_ < (is_quick ? kQuickRotationSeconds : kSlowRotationSeconds)) return;
  seconds_ = 0;
  for (Session* const session : connections_.clients().all()) {
    if (!session->is_watching()) continue;
    session->watched().for_each([&](const WatchedKey& key) {
      const DbIndex db = is_alone ? key.db : runtime_.database_of(key.key, key.db);
      young_.insert(old_.extract(id_of(db, key.key)));
    });
  }
  old_ = std::exchange(young_, {});
  if (!old_.empty()) return;
  old_ = Generation();
  is_listening_ = false;
  storage_.outbox().remove_listener(*this);
}

}  // namespace quoris::server
