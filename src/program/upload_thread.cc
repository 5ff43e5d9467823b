#include "program/upload_thread.h"

#include <fmt/format.h>

#include <algorithm>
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
           .verify_base = &verify_base,
           .restored_from =
               [this] {
                 const std::lock_guard lock(mutex_);
                 return restored_from_;
               },
           .is_finishing =
               [this] {
                 const std::lock_guard lock(mutex_);
                 return is_finishing_;
               },
           .source_heard_ns =
               [this] {
                 const std::lock_guard lock(mutex_);
                 return source_heard_ns_;
               }} {}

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

void UploadThread::note_restore(const std::string& state) {
  const std::lock_guard lock(mutex_);
  restored_from_ = state;
  source_heard_ns_ = clock_.monotonic_ns();
}

Status UploadThread::finish(std::chrono::seconds limit) {
  std::unique_lock lock(mutex_);
  is_finishing_ = true;
  changed_.notify_all();
  changed_.wait_for(lock, limit, [this] { return has_finished_; });
  is_stopping_ = true;
  store_.cancel();
  const Status completion = completion_;
  lock.unlock();
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
  return completion;
}

tools::UploadStatus UploadThread::status() {
  const std::lock_guard lock(mutex_);
  return status_;
}

void UploadThread::run() {
  constexpr int64_t kLastRetryMs = 1'000;
  tools::remote::Uploader uploader(env_, options_);
  bool is_last = false;  // the round began after the stop
  for (tools::remote::Uploader::Pause pause;; pause = uploader.run_round()) {
    std::unique_lock lock(mutex_);
    status_ = uploader.status();
    if (is_last || !status_.refusal) {
      completion_ = uploader.completion();
      const Errc code = completion_ ? Errc::not_found : completion_.error().code;
      has_finished_ = !status_.refusal || (code != Errc::io && code != Errc::limit_exceeded);
      pause.ms = std::min(pause.ms, kLastRetryMs);
    }
    if (has_finished_) return changed_.notify_all();
    changed_.wait_for(lock, std::chrono::milliseconds(pause.ms), [&] {
      return is_stopping_ || is_finishing_ != is_last || (has_news_ && pause.ends_early);
    });
    if (is_stopping_) return;
    has_news_ = false;
    is_last = is_finishing_;
  }
}

}  // namespace quoris::program
