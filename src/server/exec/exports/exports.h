// Exports: the snapshots that a primary or a single node holds for running exports.
//
// A single node counts as one partition with all databases. A snapshot is valid only in the epoch
// in which it began. While none exists, the store has no observer and writes pay nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/exec/exports/export_protocol.h"
#include "store/write/change_observer.h"

namespace quoris::server {

class ExportSnapshots;
class Functions;
class Runtime;
class Storage;

class Exports final : private store::ChangeObserver {
 public:
  Exports(Runtime& runtime, Storage& storage, const Functions& functions);
  ~Exports() override;
  Exports(const Exports&) = delete;
  Exports& operator=(const Exports&) = delete;

  // REQUIRES: no command runs. In a cluster, this node leads the partition, and it has no locks.
  [[nodiscard]] ExportAnswer serve(PartitionIndex partition, const ExportRequest& request);

  // Drops the exports that their nodes have abandoned.
  void tick();

  // The limit for the buffers of all exports together. Old values beyond it go to disk.
  [[nodiscard]] size_t memory_limit() const;
  // The bytes that exports hold, which `maxmemory` doesn't count. They include deleted values that
  // are on their way to the disk, and stay in the memory that the keys leave unused.
  [[nodiscard]] size_t memory() const;

 private:
  void before_change(DbIndex db, const store::HashedKey& key,
                     const store::ValueChange& change) override;
  void before_replace(DbIndex db) override;
  [[nodiscard]] bool before_discard(DbIndex db, const store::HashedKey& key,
                                    store::Entry& entry) override;

  [[nodiscard]] ExportAnswer begin(PartitionIndex partition, const ExportRequest& request);
  [[nodiscard]] ExportAnswer read(PartitionIndex partition, const ExportRequest& request);
  [[nodiscard]] std::string encoded_cut_note(PartitionIndex partition);
  [[nodiscard]] ExportSnapshots* find(uint64_t id);
  [[nodiscard]] std::vector<DbIndex> keyspaces_of(PartitionIndex partition) const;
  [[nodiscard]] Epoch epoch_of(PartitionIndex partition) const;
  // Returns how much the keys may still grow.
  [[nodiscard]] size_t unused_memory() const;
  void give_way();
  // Sets the store's observer, and divides the memory among the exports.
  void reconfigure();

  Runtime& runtime_;
  Storage& storage_;
  const Functions& functions_;
  std::vector<std::unique_ptr<ExportSnapshots>> exports_;
};

}  // namespace quoris::server
