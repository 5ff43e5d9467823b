// SnapshotExport: the export of a node or a cluster, as it was at one moment.
//
// It begins a snapshot at the primary of each partition (server/exec/exports), and then reads them
// page by page while clients go on. In a sharded cluster, they begin under the sequencer's locks.
// For a standby's follower, they only have the same transactions: the `begin` requests name the
// newest known batch, or one of them says that it has applied a newer one. In that case the
// sequencer is paused until an attempt succeeds. Correctness does not depend on the pause.
// docs/internals/transactions.md, "Exports".
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/env.h"
#include "rdb/file_writer.h"
#include "server/exec/exports/export_protocol.h"
#include "sites/jobs/copy_cut.h"

namespace quoris::server {

class Exports;

class SnapshotExport {
 public:
  // Receives the file. It is called outside of turns, and must not destroy the export in a call.
  class Sink {
   public:
    enum class Demand : uint8_t { more, wait, cancel };

    virtual ~Sink() = default;
    [[nodiscard]] virtual Demand demand() = 0;
    virtual void write(std::string_view bytes) = 0;

    // Called every few seconds once the snapshots exist.
    virtual void heartbeat() {}

    // Called instead of on_cut() if there is no cut, once the snapshots exist.
    virtual void add_libraries(rdb::FileWriter& /*file*/) {}

    // Called before the first write() of a full copy.
    virtual void on_cut(const CopyPoint& /*point*/) {}

    // The last call. `error` has the form of a RESP error, and is empty if the file is complete.
    virtual void on_end(std::string_view error) = 0;
  };

  struct Options {
    SessionId client{0};
    // Set for a follower's full copy, which also has the stream's database, and the expired keys
    // that the journal has yet to remove.
    std::unique_ptr<CopyCut> cut = {};
    rdb::Dialect dialect = rdb::Dialect::redis;
    // Set for another export of a sharded standby, whose link has to pause while it begins.
    std::unique_ptr<CopyCut> pause = {};
  };

  SnapshotExport(Runtime& runtime, Exports& exports, Sink& sink, Options options);
  ~SnapshotExport();
  SnapshotExport(const SnapshotExport&) = delete;
  SnapshotExport& operator=(const SnapshotExport&) = delete;

 private:
  using Action = ExportRequest::Action;

  struct Response {
    ExportAnswer answer = {};
    bool has_newer_batch = false;
  };

  // One per request, in the order of the partitions that were asked.
  using Responses = std::vector<Response>;

  // Takes the next step, which must lead to go_on(), retry() or end().
  void step();
  // Calls step() as soon as the sink wants more.
  void go_on();
  void step_when_ready();
  // Repeats the step after a while if the error may pass, and has not lasted too long. Else fails.
  void retry(std::string_view error);
  void end(std::string_view error = {});
  void keep_alive();
  // Only one call is pending at a time.
  void later(uint64_t delay_us, std::function<void()> what);
  [[nodiscard]] uint64_t now_us() const;

  void prepare_cut(CopyCut& cut);
  void finish_pause();
  void finish_cut(const Responses& responses);
  void on_cut(const Result<CopyPoint>& point);

  void begin();
  void begin_under_locks();
  // The same for a full copy of a source with many partitions (routing/spools/cuts.h).
  void begin_at_cut(Action action);
  void on_begun(const Responses& responses);
  void on_versions(const Responses& responses);
  void read();
  void on_page(const ExportAnswer& answer);
  void resume_sequencer();

  // Sends a request to each partition. `ended` may be empty, and is called outside of turns.
  [[nodiscard]] ExportRequest make_request(Action action) const;
  void request(Action action, const std::vector<PartitionIndex>& partitions,
               std::function<void(const Responses&)> ended = {});
  void submit(const ExportRequest& request, PartitionIndex partition,
              std::function<void(Response&&)> ended);
  // Returns one partition for each node that is a primary.
  [[nodiscard]] std::vector<PartitionIndex> one_per_primary();

  Runtime& runtime_;
  Exports& exports_;
  Sink& sink_;
  std::vector<CutNote> notes_;
  CopyPoint point_;  // from begin_at_cut()
  Options options_;
  rdb::FileWriter file_;
  TimerId timer_{0};
  std::optional<uint64_t> failing_since_us_;
  uint64_t id_;
  uint32_t attempt_ = 0;
  uint32_t pauses_ = 0;
  bool is_pausing_ = false;
  bool has_snapshots_ = false;
  bool has_version_ = false;
  bool has_written_ = false;
  std::set<std::pair<DbIndex, PartitionIndex>> unread_;
  uint64_t page_ = 0;  // of the first of `unread_`
  uint64_t renewed_us_;
  // Responses may arrive after this object is destroyed.
  std::shared_ptr<bool> lifetime_ = std::make_shared<bool>();
};

}  // namespace quoris::server
