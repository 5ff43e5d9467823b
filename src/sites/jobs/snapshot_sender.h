// SnapshotSender: sends a dump.rdb to a client that sent SYNC.
//
// Memory: one page of keys, and what the client has not read yet, up to kUnreadMax. A failure
// before the first byte is an error reply. After that the file ends with the error
// (rdb::FileWriter::fail) and without its end mark, and the connection is closed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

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

  // REQUIRES: session.takes_unknown_lengths.
  SnapshotSender(Runtime& runtime, Connections& connections, Exports& exports,
                 const Functions& functions, Session& session, rdb::Dialect dialect);

 private:
  [[nodiscard]] Demand demand() override;
  void write(std::string_view bytes) override;
  void heartbeat() override;
  void add_libraries(rdb::FileWriter& file) override;
  void on_end(std::string_view error) override;

  const Functions& functions_;
  std::string mark_;
  bool has_begun_ = false;  // the client has received bytes
  SnapshotExport export_;
};

// Returns the reply to SYNC for `redis-cli --functions-rdb`. `libraries` may be null.
[[nodiscard]] std::string functions_snapshot(const script::Libraries* libraries);

}  // namespace quoris::server
