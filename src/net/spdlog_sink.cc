#include "net/spdlog_sink.h"

#include <fmt/format.h>
#include <spdlog/logger.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include <cstdlib>
#include <exception>

#include "base/log_line.h"
#include "net/files.h"
#include "net/process_copies.h"

namespace quoris::net {

namespace {

constexpr const char* kPattern = "%P %Y-%m-%dT%H:%M:%S.%e%z %v";
constexpr const char* kJournalPattern = "%v";

// spdlog's levels have other names than redis.conf's; the name goes into the text.
std::string_view level_name(LogLevel level) {
  switch (level) {
    case LogLevel::debug:
      return "debug";
    case LogLevel::verbose:
      return "verbose";
    case LogLevel::notice:
      return "notice";
    case LogLevel::warning:
      return "warning";
  }
  return "notice";
}

// As syslog counts: 4 is a warning, 7 is for debugging.
int priority(LogLevel level) { return 7 - static_cast<int>(level); }

std::shared_ptr<spdlog::logger> make_logger(const std::string& path, bool is_in_journal) {
  spdlog::sink_ptr sink;
  if (path.empty()) {
    sink = std::make_shared<spdlog::sinks::stdout_sink_mt>();
  } else {
    sink = std::make_shared<spdlog::sinks::basic_file_sink_mt>(path);
  }
  auto logger = std::make_shared<spdlog::logger>("quoris", std::move(sink));
  logger->set_pattern(is_in_journal ? kJournalPattern : kPattern);
  logger->set_level(spdlog::level::trace);
  logger->flush_on(spdlog::level::trace);
  return logger;
}

}  // namespace

// systemd names the journal's socket, and a child may have been given another output since.
bool is_output_in_journal() {
  struct stat output {};

  const char* journal = std::getenv("JOURNAL_STREAM");
  return journal != nullptr && fstat(STDOUT_FILENO, &output) == 0 &&
         fmt::format("{}:{}", output.st_dev, output.st_ino) == journal;
}

Result<std::unique_ptr<SpdlogSink>> SpdlogSink::open(const std::string& path) {
  std::unique_ptr<SpdlogSink> self(new SpdlogSink);
  if (auto opened = self->set_file(path); !opened) return opened.error();
  return self;
}

SpdlogSink::~SpdlogSink() {
  if (is_in_syslog_) closelog();
}

void SpdlogSink::add_syslog(const std::string& ident, int facility) {
  syslog_ident_ = ident;
  openlog(syslog_ident_.c_str(), LOG_PID | LOG_NDELAY | LOG_NOWAIT,
          facility == 0 ? LOG_USER : LOG_LOCAL0 + ((facility - 1) << 3));
  is_in_syslog_ = true;
}

void SpdlogSink::write(LogLevel level, std::string_view line) {
  if (is_process_copy()) return;
  const std::string text = in_one_line(line);
  if (is_in_syslog_) syslog(priority(level), "%s", text.c_str());
  try {
    // Should no new file be possible, the old one takes the line.
    if (!path_.empty() && id_of(path_) != file_) static_cast<void>(reopen());
    if (is_in_journal_) {
      logger_->log(spdlog::level::info,
                   spdlog::string_view_t(fmt::format("<{}>{}", priority(level), text)));
    } else {
      logger_->log(spdlog::level::info,
                   spdlog::string_view_t(fmt::format("{:7} {}", level_name(level), text)));
    }
  } catch (...) {  // NOLINT(bugprone-empty-catch): the log must not stop what it tells about
  }
}

Status SpdlogSink::set_file(const std::string& path) {
  // spdlog would make the directories of a mistyped path without a word.
  if (const Status place = check_place_of_file(path); !place) {
    return Error{Errc::io, "cannot open the log file " + path + ": " + place.error().message};
  }
  const bool is_in_journal = path.empty() && is_output_in_journal();
  try {
    logger_ = make_logger(path, is_in_journal);
  } catch (const std::exception& error) {
    return Error{Errc::io, "cannot open the log file: " + std::string(error.what())};
  }
  is_in_journal_ = is_in_journal;
  path_ = path;
  file_ = id_of(path);
  return ok();
}

SpdlogSink::FileId SpdlogSink::id_of(const std::string& path) {
  struct stat state {};

  if (path.empty() || stat(path.c_str(), &state) != 0) return {};
  return {.device = state.st_dev, .inode = state.st_ino};
}

Status SpdlogSink::reopen() { return set_file(std::string(path_)); }

}  // namespace quoris::net
