// SnapshotSender: sends a dump.rdb to a client that sent SYNC.
//
// Memory: one page of keys, and what the client has not read yet, up to kUnreadMax. A failure
// before the first byte is an error reply. After that the file ends with the error
// (rdb::FileWriter::fail) and without its end mark, and the connection is closed.
//
// A client without `REPLCONF capa eof` needs the length first. Its file is completed on disk, and
// then sent. It is disconnected if it takes no further piece within `repl-timeout`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sites/jobs/copy_space.h"
#include "sites/jobs/job.h"
#include "sites/jobs/snapshot_export.h"

namespace quoris::script {
class Libraries;
}

namespace quoris::server {

class Functions;

class SnapshotSender final : public Job, private SnapshotExport::Sink {
 public:
  static constexpr size_t kUnreadMax = size_t{1} << 20;

  SnapshotSender(Runtime& runtime, Connections& connections, Exports& exports,
                 const Functions& functions, Session& session, rdb::Dialect dialect,
                 const std::string& directory, std::unique_ptr<CopyCut> pause);

 private:
  [[nodiscard]] Demand demand() override;
  void write(std::string_view bytes) override;
  void heartbeat() override;
  void add_libraries(rdb::FileWriter& file) override;
  void on_end(std::string_view error) override;

  void send(std::string_view bytes);
  void send_file(uint64_t stalled_us = 0);
  void end(std::string_view error);

  const Functions& functions_;
  std::string mark_;
  bool has_begun_ = false;  // the client has received bytes
  bool needs_length_;
  persistence::SpillFile file_;  // empty unless the client needs the length
  CopySpace space_;
  Status file_status_ = ok();
  uint64_t sent_bytes_ = 0;  // of the file
  SnapshotExport export_;
};

// Returns the reply to SYNC for `redis-cli --functions-rdb`. `libraries` may be null.
[[nodiscard]] std::string functions_snapshot(const script::Libraries* libraries);

}  // namespace quoris::server
