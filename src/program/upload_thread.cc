#include "program/upload_thread.h"

#include <fmt/format.h>

#include <chrono>

#include "net/mapped_file.h"
#include "program/entry.h"
#include "tools/backup/archive.h"
#include "tools/remote/uploader.h"
#include "tools/restore/moment.h"

namespace quoris::program {

namespace {

Status verify_base(const std::string& path) {
  const Result<net::MappedFile> file = net::MappedFile::open(path);
  if (!file) return file.error();
  const Result<tools::Archive> archive = tools::Archive::open_compressed(
      {.bytes = file->bytes(), .page_out = &net::MappedFile::page_out});
  return archive ? ok() : Status(archive.error());
}

}  // namespace

UploadThread::UploadThread(Disk& disk, const tools::BackupOptions& options)
    : options_(options),
      store_(options.remote),
      env_{.disk = disk,
           .store = store_,
           .clock = clock_,
           .rng = rng_,
           .log =
               [this](std::string_view line) {
                 const std::lock_guard lock(mutex_);
                 if (is_stopping_) return;  // a cancelled call is no news
                 const std::string now = tools::restore::format_time(clock_.wall_us() / kUsPerMs);
                 print_to(stdout)(fmt::format("{} {}", now, line));
               },
           .verify_base = &verify_base} {}

UploadThread::~UploadThread() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  store_.cancel();
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void UploadThread::start() {
  thread_ = std::thread([this] { run(); });
}

void UploadThread::wake() {
  const std::lock_guard lock(mutex_);
  has_news_ = true;
  changed_.notify_one();
}

tools::UploadStatus UploadThread::status() {
  const std::lock_guard lock(mutex_);
  return status_;
}

void UploadThread::run() {
  tools::remote::Uploader uploader(env_, options_);
  for (tools::remote::Uploader::Pause pause;; pause = uploader.run_round()) {
    std::unique_lock lock(mutex_);
    status_ = uploader.status();
    if (!status_.refusal) return;
    changed_.wait_for(lock, std::chrono::milliseconds(pause.ms),
                      [&] { return is_stopping_ || (has_news_ && pause.ends_early); });
    if (is_stopping_) return;
    has_news_ = false;
  }
}

}  // namespace quoris::program
