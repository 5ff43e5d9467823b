// ScanExport: the export of a cluster in which a member runs release 0.1.0, and so takes no
// snapshots. Such a cluster runs no transactions across partitions.
//
// It reads the keys with SCAN and DUMP, each as it is at that moment.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/interop/jobs/snapshot_sender.h"

namespace quoris::server {

class ScanExport final : public SnapshotSender {
 public:
  ScanExport(Runtime& runtime, Connections& connections, Session& session, unsigned rdb_version)
      : SnapshotSender(runtime, connections, session) {
    file().set_rdb_version(rdb_version);
  }

  [[nodiscard]] static bool is_needed(Runtime& runtime);

 private:
  void step() override;
  void scan();
  void take_keys(Answers& answers);
  void dump();
  void take_values(Answers& answers);
  // Returns false, and retries or fails, if an answer is an error.
  [[nodiscard]] bool are_good(const Answers& answers);

  std::string cursor_ = "0";
  bool is_scanned_ = false;
  std::vector<std::string> keys_;
  size_t at_once_ = 1;  // keys per request, adapted to the size of the values
};

}  // namespace quoris::server
