#include "server/exec/exports/exports.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/member/replication.h"
#include "command/export_errors.h"
#include "rdb/keyspace_snapshot.h"
#include "server/exec/link_gate.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr size_t kExportsMax = 8;
// An export may hold this much more than the node's data took when it began.
constexpr size_t kExportSpareBytes = size_t{64} << 20;
// Clients wait while a page is scanned. Smaller pages need more round trips.
constexpr size_t kExportPageEntries = 400;
constexpr uint64_t kExportBudgetMin = uint64_t{8} << 20;
// The sequencer resumes after this time, even if the export's node has died.
constexpr uint64_t kExportPauseUs = 500'000;

ExportAnswer export_error(std::string_view error) { return {.error = std::string(error)}; }

// Returns how much all exports together may hold, given that they hold `held` now. A node is sized
// with a third of `maxmemory` to spare, and fragmentation may take most of that.
uint64_t export_budget(Runtime& runtime, const Storage& storage, uint64_t held) {
  uint64_t limit = runtime.values().maxmemory;
  if (limit == 0) limit = runtime.host().facts().total_memory_bytes / 4 * 3;
  const uint64_t used = storage.used_memory();
  const uint64_t others = used - std::min(used, held);
  return std::max(limit / 16 + (limit - std::min(limit, others)) / 3, kExportBudgetMin);
}

}  // namespace

// One database of one partition.
struct Exports::Part {
  rdb::KeyspaceSnapshot snapshot;
  Epoch epoch{0};
  uint64_t next_page = 0;
};

struct Exports::Export {
  uint64_t id = 0;
  uint32_t attempt = 0;
  size_t memory_max = 0;
  uint64_t used_us = 0;
  size_t memory = 0;  // of `parts`
  bool is_too_large = false;
  std::map<DbIndex, Part> parts = {};  // by keyspace
  // The last page that was read, and its keyspace. A retry gets the same page again.
  DbIndex last_keyspace{0};
  std::string last_page = {};

  void give_up() {
    is_too_large = true;
    parts.clear();
    memory = 0;
  }
};

Exports::Exports(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

Exports::~Exports() { storage_.store().set_change_observer(nullptr); }

// --- requests -----------------------------------------------------------------------------------

ExportAnswer Exports::serve(PartitionIndex partition, const ExportRequest& request) {
  using enum ExportRequest::Action;
  if (Export* const known = find(request.id)) known->used_us = now_us();
  switch (request.action) {
    case begin:
      return this->begin(partition, request);
    case read:
      return this->read(partition, request);
    case end:
      std::erase_if(exports_, [&](const Export& one) { return one.id == request.id; });
      update_observer();
      return {};
    case pause:
    case resume:
      if (member::Replication* const replication = runtime_.replication()) {
        replication->requests().pause_sequencer(request.action == pause ? kExportPauseUs : 0);
      }
      return {};
    case keep_alive:
      return {};
  }
  return export_error(command::errors::kNotKnownThere);
}

ExportAnswer Exports::begin(PartitionIndex partition, const ExportRequest& request) {
  if (storage_.is_loading()) return export_error(command::errors::kExportLoading);
  ForwardedCaller caller("", "");
  caller.db = DbIndex{raw(partition)};
  if (runtime_.replication() != nullptr && hides_partition_from(runtime_, storage_, caller)) {
    return export_error(command::errors::kCopyingSource);
  }
  Export* one = find(request.id);
  if (one == nullptr && exports_.size() == kExportsMax) {
    return export_error(command::errors::kTooManyExports);
  }
  if (one != nullptr && one->attempt > request.attempt) {
    return export_error(command::errors::kExportLost);
  }
  if (one == nullptr || one->attempt < request.attempt) {
    if (one == nullptr) one = &exports_.emplace_back();
    *one = Export{.id = request.id,
                  .attempt = request.attempt,
                  .memory_max = storage_.store().memory() + kExportSpareBytes,
                  .used_us = now_us()};
  }
  update_observer();
  ExportAnswer answer;
  for (const DbIndex db : keyspaces_of(partition)) {
    if (const auto old = one->parts.extract(db)) one->memory -= old.mapped().snapshot.memory();
    if (storage_.store().db(db).size() == 0) continue;
    one->parts.emplace(db, Part{.snapshot = {storage_.store(), db, runtime_.data_time_ms()},
                                .epoch = epoch_of(partition)});
    answer.databases.push_back(storage_.number_of(db));
  }
  return answer;
}

ExportAnswer Exports::read(PartitionIndex partition, const ExportRequest& request) {
  Export* const one = find(request.id);
  const bool is_alone = runtime_.replication() == nullptr;
  if (one == nullptr || one->attempt != request.attempt ||
      (!is_alone && raw(request.database) >= runtime_.layout().databases())) {
    return export_error(command::errors::kExportLost);
  }
  if (one->is_too_large) return export_error(command::errors::kExportTooLarge);
  const DbIndex db =
      is_alone ? request.database : runtime_.layout().keyspace(partition, request.database);
  const auto found = one->parts.find(db);
  if (found == one->parts.end() || found->second.epoch != epoch_of(partition)) {
    return export_error(command::errors::kExportLost);
  }
  Part& part = found->second;
  if (request.page == part.next_page) {
    ++part.next_page;
    one->memory -= part.snapshot.memory();
    one->last_page = part.snapshot.take_page(kExportPageEntries);
    one->memory += part.snapshot.memory();
    one->last_keyspace = db;
  } else if (request.page + 1 != part.next_page || one->last_keyspace != db) {
    return export_error(command::errors::kExportLost);
  }
  return {.is_last_page = part.snapshot.is_done(), .keys = one->last_page};
}

void Exports::tick() {
  if (exports_.empty()) return;
  std::erase_if(exports_,
                [this](const Export& one) { return now_us() > one.used_us + kExportIdleUs; });
  // The data may have grown into the memory that an export had taken.
  if (const size_t held = memory(); held > export_budget(runtime_, storage_, held)) {
    std::ranges::max_element(exports_, {}, &Export::memory)->give_up();
  }
  update_observer();
}

// --- changes ------------------------------------------------------------------------------------

template <class Save>
void Exports::for_each_snapshot(DbIndex db, const Save& save) {
  for (Export& one : exports_) {
    const auto found = one.parts.find(db);
    if (found == one.parts.end()) continue;
    rdb::KeyspaceSnapshot& snapshot = found->second.snapshot;
    const size_t held = memory();
    const size_t budget = export_budget(runtime_, storage_, held);
    const size_t room = std::min(budget - std::min(budget, held),
                                 one.memory_max - std::min(one.memory_max, one.memory));
    const size_t snapshot_max = snapshot.memory() + room;
    one.memory -= snapshot.memory();
    save(snapshot, snapshot_max);
    one.memory += snapshot.memory();
    if (snapshot.memory() > snapshot_max) one.give_up();
  }
}

void Exports::before_change(DbIndex db, const store::HashedKey& key) {
  for_each_snapshot(db, [&key](rdb::KeyspaceSnapshot& snapshot, size_t /*memory_max*/) {
    snapshot.before_change(key);
  });
}

void Exports::before_replace(DbIndex db) {
  // A replica that is dropped or resynced must not be copied for a snapshot that nobody can read.
  if (!storage_.owns(db)) {
    for (Export& one : exports_) {
      if (const auto part = one.parts.extract(db)) one.memory -= part.mapped().snapshot.memory();
    }
  }
  for_each_snapshot(db, [](rdb::KeyspaceSnapshot& snapshot, size_t memory_max) {
    snapshot.before_replace(memory_max);
  });
}

size_t Exports::memory() const {
  size_t bytes = 0;
  for (const Export& one : exports_) bytes += one.memory;
  return bytes;
}

// --- helpers ------------------------------------------------------------------------------------

Exports::Export* Exports::find(uint64_t id) {
  const auto found = std::ranges::find(exports_, id, &Export::id);
  return found == exports_.end() ? nullptr : &*found;
}

std::vector<DbIndex> Exports::keyspaces_of(PartitionIndex partition) const {
  std::vector<DbIndex> keyspaces;
  if (runtime_.replication() == nullptr) {
    keyspaces = storage_.store().created();
    std::erase_if(keyspaces, [this](DbIndex db) { return !storage_.holds_client_keys(db); });
    return keyspaces;
  }
  const store::PartitionLayout layout = runtime_.layout();
  for (uint16_t number = 0; number < layout.databases(); ++number) {
    const DbIndex db = layout.keyspace(partition, DbIndex{number});
    if (storage_.store().find(db) != nullptr) keyspaces.push_back(db);
  }
  return keyspaces;
}

Epoch Exports::epoch_of(PartitionIndex partition) const {
  const member::Replication* const replication = runtime_.replication();
  return replication == nullptr ? Epoch{0} : replication->replica(partition).entry.epoch;
}

uint64_t Exports::now_us() const { return runtime_.env().clock.monotonic_ns() / 1000; }

void Exports::update_observer() {
  store::ChangeObserver* const self = this;
  storage_.store().set_change_observer(exports_.empty() ? nullptr : self);
}

}  // namespace quoris::server
