// DiskBacklog: keeps the journal in files, so that followers can resume after a long outage.
//
// It runs on a standalone node and on each replica of partition 0, and reads the journal as a
// follower does. So it sees only committed bytes. Writers wait for the fastest one (pacing.h). On
// every node it serves the reads that memory can't: from its own files, or else from another
// replica's.
//
// The files are a cache. They are removed if they are damaged, can't be continued, or take space
// that is needed. Memory: one read of the journal, and one per follower.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/member/notification.h"
#include "persistence/journal_files.h"
#include "server/storage/retention.h"
#include "sites/journal/journal_client.h"

namespace quoris::server {

class NodeQueries;

class DiskBacklog final : private ExpendableFiles {
 public:
  DiskBacklog(Runtime& runtime, Storage& storage, JournalClient& journal);
  ~DiskBacklog() override;

  // Called once, after recovery. Blocks.
  void on_recovered();

  // Called when the node begins to serve a cluster's data.
  void serve(NodeQueries& queries) { queries_ = &queries; }

  // Removes the files that hold only bytes before `offset`, except the newest.
  void erase_before(uint64_t offset);

  void tick();
  void answer(const member::Notification& query);
  void report_tables(TableSizes& tables) const;

  // What this node's files held after the last disk job.
  struct Extent {
    std::string id{};  // empty: nothing
    uint64_t first = 0;
    uint64_t end = 0;
    uint64_t disk_bytes = 0;
    int64_t first_ms = 0;  // when the oldest byte was stored
  };

  [[nodiscard]] const Extent& extent() const { return extent_; }

  [[nodiscard]] int64_t retained_s() const;

 private:
  struct Query;
  using Files = persistence::JournalFiles;
  using Served = std::function<void(std::string)>;

  struct Job {
    std::function<Status(Files&)> work;  // runs on another thread
    std::function<void(const Status&)> done;
  };

  // Above this, reads go to other nodes.
  static constexpr size_t kJobsMax = 64;

  // --- ExpendableFiles
  [[nodiscard]] bool can_shrink() const override { return extent_.disk_bytes > 0; }

  void remove_all() override;

  [[nodiscard]] bool is_removing() const override { return is_removing_; }

  [[nodiscard]] bool is_wanted() const;
  void copy_next();
  void copy_after(uint64_t delay_us);
  void copy_from(const std::string& id, uint64_t offset);
  void store(uint64_t offset, bool continues, JournalAnswer answer);
  // Returns a job's step that makes room for more bytes.
  [[nodiscard]] std::function<Status(Files&)> room_for(uint64_t bytes) const;

  void read_here(const Query& query, Served served);
  void read_elsewhere(const Query& query, std::vector<NodeNumber> nodes, Served served);
  [[nodiscard]] std::vector<NodeNumber> other_replicas() const;

  void submit(Job job);
  void run_job();
  void warn(const Error& error);
  [[nodiscard]] uint64_t now_us() const;

  Runtime& runtime_;
  Storage& storage_;
  JournalClient& journal_;
  NodeQueries* queries_ = nullptr;
  std::shared_ptr<Files> files_;  // shared with the running job; null without a data directory
  std::deque<Job> jobs_;          // the first one is running
  Extent extent_;
  NodeNumber last_server_{0};
  uint64_t job_began_us_ = 0;
  uint64_t wanted_us_ = 0;  // when the files were last wanted
  uint64_t paused_until_us_ = 0;
  uint64_t next_shrink_us_ = 0;
  uint64_t next_warning_us_ = 0;
  bool is_copying_ = false;
  bool is_removing_ = false;
  bool has_failed_ = false;  // to store the last bytes
  uint64_t last_read_ = 0;   // the offset of the last bytes
  WeakSelf<DiskBacklog> self_{*this};
};

}  // namespace quoris::server
