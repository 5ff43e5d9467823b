// SnapshotSender: all keys of this node or its cluster as a dump.rdb, to a client that sent SYNC.
//
// Keys are read one after the other while all goes on: each as it is at that moment. Memory: some
// values, and what the client has not read yet, up to kUnreadMax.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "rdb/file_writer.h"
#include "server/interop/jobs/job.h"

namespace quoris::server {

class SnapshotSender final : public Job {
 public:
  static constexpr size_t kUnreadMax = size_t{8} << 20;

  // REQUIRES: session.takes_unknown_lengths.
  SnapshotSender(Runtime& runtime, Connections& connections, Session& session);

 private:
  // Without an end mark, and with nothing else in what it takes for a dump.
  void on_gone() override;
  void go_on();
  void scan();
  void take_keys(Answers& answers);
  void dump();
  void take_values(Answers& answers);
  void send(std::string_view bytes);
  void end();
  // The answers tell of no error. Else the step is made again, or the client is left without an
  // end.
  [[nodiscard]] bool are_good(const Answers& answers);

  std::string mark_;
  rdb::FileWriter file_;
  uint16_t db_ = 0;
  std::string cursor_ = "0";
  bool is_scanned_ = false;  // the database
  std::vector<std::string> keys_;
  size_t at_once_ = 1;  // of them, by how large values are
  int failures_ = 0;    // in a row
};

}  // namespace quoris::server
