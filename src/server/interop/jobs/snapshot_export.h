// SnapshotExport: the export of a node or a cluster, with every transaction whole or absent.
//
// It begins a snapshot at the primary of each partition (server/exec/exports), and then reads them
// page by page while clients go on. The `begin` requests are the parts of a split read, so they all
// see the same batches of transactions, or one of them says that it has applied a newer batch. In
// that case the sequencer is paused until an attempt succeeds. Correctness does not depend on the
// pause. docs/transactions.md, "Exports".
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/exec/exports/export_protocol.h"
#include "server/interop/jobs/snapshot_sender.h"

namespace quoris::server {

class Exports;

class SnapshotExport final : public SnapshotSender {
 public:
  SnapshotExport(Runtime& runtime, Connections& connections, Exports& exports, Session& session);

 private:
  using Action = ExportRequest::Action;

  struct Response {
    ExportAnswer answer = {};
    bool has_newer_batch = false;
  };

  // One per request, in the order of the partitions that were asked.
  using Responses = std::vector<Response>;

  void step() override;
  void keep_alive() override;
  void release() override;

  void begin();
  void on_begun(const Responses& responses);
  void on_versions(const Responses& responses);
  void read();
  void on_page(const ExportAnswer& answer);
  void resume_sequencer();

  // Sends a request to each partition. `ended` may be empty, and is called outside of turns.
  void request(Action action, const std::vector<PartitionIndex>& partitions,
               std::function<void(const Responses&)> ended = {});
  void submit(const ExportRequest& request, PartitionIndex partition,
              std::function<void(Response&&)> ended);
  // Returns one partition for each node that is a primary.
  [[nodiscard]] std::vector<PartitionIndex> one_per_primary();

  Exports& exports_;
  uint64_t id_;
  uint64_t connection_;
  uint32_t attempt_ = 0;
  uint32_t pauses_ = 0;
  bool is_pausing_ = false;
  bool has_snapshots_ = false;
  bool has_version_ = false;
  std::set<std::pair<DbIndex, PartitionIndex>> unread_;
  uint64_t page_ = 0;  // of the first of `unread_`
  uint64_t renewed_us_;
  // Responses may arrive after this job is destroyed.
  std::shared_ptr<bool> lifetime_ = std::make_shared<bool>();
};

}  // namespace quoris::server
