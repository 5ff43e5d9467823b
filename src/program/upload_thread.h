// UploadThread: runs the uploader of a continuous backup beside its event loop.
#pragma once

#include <condition_variable>
#include <mutex>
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
  [[nodiscard]] tools::UploadStatus status() override;

 private:
  void run();

  const tools::BackupOptions& options_;
  Rclone store_;
  net::UvClock clock_;
  net::UvRng rng_;
  tools::remote::UploadEnvironment env_;
  std::mutex mutex_;  // guards the next three
  tools::UploadStatus status_;
  bool has_news_ = false;
  bool is_stopping_ = false;
  std::condition_variable changed_;
  std::thread thread_;
};

}  // namespace quoris::program
