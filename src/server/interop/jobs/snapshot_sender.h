// SnapshotSender: sends a dump.rdb to a client that sent SYNC. A subclass supplies the keys.
//
// Memory: one page of keys, and what the client has not read yet, up to kUnreadMax. A failure
// before the first byte is an error reply. After that the file ends with the error
// (rdb::FileWriter::fail) and without its end mark, and the connection is closed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "rdb/file_writer.h"
#include "server/interop/jobs/job.h"

namespace quoris::server {

class SnapshotSender : public Job {
 public:
  static constexpr size_t kUnreadMax = size_t{1} << 20;

 protected:
  // REQUIRES: session.takes_unknown_lengths.
  SnapshotSender(Runtime& runtime, Connections& connections, Session& session);

  // Takes the next step, which must lead to go_on(), retry(), fail() or end().
  virtual void step() = 0;

  // Called before each step, and regularly while the client reads too slowly for one.
  virtual void keep_alive() {}

  // Called once, when the job ends for any reason.
  virtual void release() {}

  [[nodiscard]] rdb::FileWriter& file() { return file_; }

  [[nodiscard]] uint64_t now_us();

  // Sends what was added to the file, and returns its size.
  size_t flush();
  // Before the first flush(), sends a newline so that the client keeps waiting, as Redis does.
  void send_heartbeat();
  // Calls step() as soon as the client has read enough.
  void go_on();
  // Repeats the step after a while if the error may pass, and has not lasted too long. Else fails.
  void retry(std::string_view error);
  void fail(std::string_view error);
  void end();

 private:
  void on_gone() override;
  void step_when_ready();
  void send(std::string_view bytes);
  void stop(const std::string& reply);

  std::string mark_;
  rdb::FileWriter file_;
  bool has_begun_ = false;  // the client has received bytes
  std::optional<uint64_t> failing_since_us_;
};

}  // namespace quoris::server
