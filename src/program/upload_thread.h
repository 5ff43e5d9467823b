// UploadThread: runs the uploader of a continuous backup beside its event loop.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

#include "net/uv_clock.h"
#include "net/uv_rng.h"
#include "program/rclone.h"
#include "tools/remote/claim.h"

namespace quoris::program {

class UploadThread final : public tools::Uploads {
 public:
  // The references outlive this.
  UploadThread(Disk& disk, const tools::BackupOptions& options);
  ~UploadThread() override;

  void start() override;
  void wake() override;
  void note_restore(const std::string& state) override;
  [[nodiscard]] tools::UploadStatus status() override;

  // Waits until the rest of the directory is uploaded, or that fails or takes longer than `limit`.
  [[nodiscard]] Status finish(std::chrono::seconds limit);

 private:
  void run();

  const tools::BackupOptions& options_;
  Rclone store_;
  net::UvClock clock_;
  net::UvRng rng_;
  tools::remote::UploadEnvironment env_;
  std::mutex mutex_;  // guards the fields up to `changed_`
  std::string restored_from_;
  uint64_t source_heard_ns_ = 0;
  Status completion_ = Error{Errc::io, "the store has not answered in time"};
  bool is_finishing_ = false;
  bool has_finished_ = false;
  tools::UploadStatus status_;
  bool has_news_ = false;
  bool is_stopping_ = false;
  std::condition_variable changed_;
  std::thread thread_;
};

}  // namespace quoris::program
