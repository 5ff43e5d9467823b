// SpdlogSink: the log's lines to standard output or a file, through spdlog, and to syslog.
//
// A line is "<pid> <time with ms and zone> <level> <text>". Every line is flushed: state changes
// are rare, and the last one before a crash is the one that is wanted.
// A file that was renamed or removed meanwhile is left to who did it: the next line goes to a new
// one under the old name. Where standard output is systemd's journal, which notes time and process
// itself, a line is "<priority>text".
//
// Errors: open() and set_file() when a file can't be opened; then what was there stays. A line
// that can't be written is dropped, and spdlog tells standard error, once a second at most.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/log.h"
#include "base/result.h"

namespace spdlog {
class logger;  // NOLINT(readability-identifier-naming): spdlog's name
}  // namespace spdlog

namespace quoris::net {

// Returns true if standard output is systemd's journal.
[[nodiscard]] bool is_output_in_journal();

class SpdlogSink final : public LogSink {
 public:
  // An empty path is standard output (setting `logfile`).
  [[nodiscard]] static Result<std::unique_ptr<SpdlogSink>> open(const std::string& path);

  ~SpdlogSink() override;

  void write(LogLevel level, std::string_view line) override;

  [[nodiscard]] Status set_file(const std::string& path);

  // From now on the lines go to the system's logger as well. `facility`: 0 is "user", 1 to 8 are
  // "local0" to "local7".
  void add_syslog(const std::string& ident, int facility);

  // Opens the same path again.
  [[nodiscard]] Status reopen();

 private:
  // Which file a path names; zeros: none.
  struct FileId {
    uint64_t device = 0;
    uint64_t inode = 0;
    bool operator==(const FileId&) const = default;
  };

  SpdlogSink() = default;

  [[nodiscard]] static FileId id_of(const std::string& path);

  std::shared_ptr<spdlog::logger> logger_;  // spdlog's own way to hold one
  std::string path_;
  FileId file_;  // that was opened under path_
  bool is_in_journal_ = false;
  std::string syslog_ident_;  // syslog keeps a pointer to it
  bool is_in_syslog_ = false;
};

}  // namespace quoris::net
