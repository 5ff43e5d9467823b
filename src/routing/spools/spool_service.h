// SpoolService: a node's part in journalling a cluster with many partitions, as a primary, as the
// sequencer and as the journal's owner. docs/internals/journal.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/table_sizes.h"
#include "routing/spools/merger.h"
#include "routing/spools/protocol.h"
#include "store/render/command_text.h"

namespace quoris::server {

class Exec;

class SpoolService {
 public:
  SpoolService(Runtime& runtime, Storage& storage, Exec& exec)
      : runtime_(runtime), storage_(storage), exec_(exec), merger_(runtime, storage) {}

  // Called in each turn, while no command runs.
  void run();

  [[nodiscard]] bool has_work() const { return merger_.has_work(); }

  // Returns true if this node's writers must wait, because its spools are half full and the merge,
  // which feeds the disk backlog, is making progress.
  [[nodiscard]] bool awaits_merge() const;

  void report_tables(TableSizes& tables) const { tables.add("journal_cuts", begun_.size()); }

  // Returns false for a request of another kind.
  [[nodiscard]] bool serve(RemoteRequestReader& request, std::span<const PartitionIndex> partitions,
                           std::string& reply) {
    const bool is_cut = request.kind() == RemoteRequestKind::cut;
    if (!is_cut && request.kind() != RemoteRequestKind::spool_read) return false;
    reply = is_cut ? serve_cut(partitions.front(), request.word())
                   : serve_read(partitions, request.word());
    return true;
  }

  // --- transactions ------------------------------------------------------------------------------
  // Copies the text and the cuts from the start of the open batch, before the run is undone.
  void keep_run(size_t units, size_t mutations);
  // Adds a text to what keep_run() has kept.
  void keep(const store::TextUnit& unit);
  // Spools what was kept. REQUIRES: the open batch will hold the commit record.
  void commit_run();
  // Begins the snapshots of the cuts in a batch that a primary has just applied.
  void on_applied(std::span<const store::Mutation> mutations);

 private:
  // The answers of this node's partitions to a cut's `begin`.
  struct Begun {
    uint64_t cut = 0;
    uint64_t until_us = 0;
    std::map<PartitionIndex, ExportAnswer> answers = {};
  };

  struct Kept {
    store::SpoolEntry entry;  // without its text
    std::string text = {};
    bool is_lost = false;
  };

  [[nodiscard]] std::string serve_read(std::span<const PartitionIndex> partitions,
                                       std::string_view word);
  [[nodiscard]] std::string serve_cut(PartitionIndex partition, std::string_view word);
  void sweep(bool is_thorough, uint64_t now);
  [[nodiscard]] size_t own_share(uint64_t bytes) const;
  [[nodiscard]] size_t limit() const;
  [[nodiscard]] std::optional<CutOrder> cut_in(const store::Mutation& mutation) const;
  [[nodiscard]] uint64_t now_us() const;

  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  SpoolMerger merger_;
  uint64_t sweep_due_us_ = 0;
  uint64_t thorough_due_us_ = 0;
  std::deque<Begun> begun_;  // at most MergeHeader::kCutsMax
  std::vector<Kept> kept_;
  size_t paced_bytes_ = SIZE_MAX;  // writers wait while the spools hold more
  uint64_t merging_until_us_ = 0;  // when the merge is given up, unless the spools shrink
};

}  // namespace quoris::server
