#include "importing/export.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <memory>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "base/units.h"
#include "rdb/file_stream.h"
#include "rdb/file_writer.h"
#include "rdb/value_types.h"
#include "resp/reply_writer.h"

namespace quoris::importing {

namespace {

constexpr std::string_view kExportUsage =
    "usage: quoris export --rdb FILE --from HOST:PORT [--user NAME] [--password WORD]";

constexpr size_t kMarkSize = 40;
constexpr size_t kErrorMax = 1000;
constexpr int kExportAttempts = 3;
constexpr uint64_t kLookUs = 500'000;
constexpr uint64_t kReportNs = 2 * kNsPerSecond;
constexpr uint64_t kSilenceNs = 60 * kNsPerSecond;
constexpr uint64_t kNoLimit = std::numeric_limits<uint64_t>::max();

Error wrong_export(const std::string& what) {
  return {Errc::invalid_argument, fmt::format("export: {}\n{}", what, kExportUsage)};
}

class Exporter final : private ConnectHandler {
 public:
  Exporter(Disk& disk, const restore::Target::Edge& edge, const ExportOptions& options,
           const LineSink& print)
      : disk_(disk), edge_(edge), options_(options), print_(print), part_(options.path + ".part") {}

  Status run() {
    if (Status removed = disk_.remove(part_); !removed) return removed;
    auto file = disk_.open(part_, Disk::Open::create);
    if (!file) return file.error();
    file_ = std::move(file).value();
    Status done = receive();
    if (done) done = file_->sync();
    file_.reset();
    if (done) done = disk_.rename(part_, options_.path);
    if (!done) {
      static_cast<void>(disk_.remove(part_));
      return done;
    }
    print_(fmt::format("exported {} to {}", counted(keys_, "key"), options_.path));
    if (idmp_streams_ > 0) {
      print_(fmt::format("Redis 8.6 and later load it, and no others: {} streams use IDMP",
                         idmp_streams_));
    } else if (timed_hashes_ > 0) {
      print_(fmt::format("Redis 7.4 and later load it, and no others: fields of {} hashes expire",
                         timed_hashes_));
    }
    return ok();
  }

  // Returns true if the export failed only because the cluster changed meanwhile.
  [[nodiscard]] bool was_interrupted() const { return problem_.starts_with("INTERRUPTED "); }

 private:
  // --- ConnectHandler ----------------------------------------------------------------------------
  [[nodiscard]] std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override {
    heard_ns_ = edge_.clock.monotonic_ns();
    if (Status taken = take({buffer_.data(), count}); !taken) end(taken.error().message);
  }

  void on_drained() override {}

  void on_connected() override {
    ByteChain bytes;
    resp::ReplyWriter writer(bytes, resp::Protocol::resp2);
    const auto say = [&writer](std::initializer_list<std::string_view> words) {
      writer.array(words.size());
      for (const std::string_view word : words) writer.bulk(word);
    };
    if (!options_.user.empty()) {
      say({"AUTH", options_.user, options_.password});
    } else if (!options_.password.empty()) {
      say({"AUTH", options_.password});
    }
    say({"REPLCONF", "capa", "eof"});
    say({"REPLCONF", "rdb-only", "1"});
    say({"SYNC"});
    stream_->write(std::move(bytes));
  }

  void on_failed(const Error& error) override { end(error.message); }

  void on_closed() override {
    const std::string_view failure = rdb::failure_in(last_bytes_);
    end(failure.empty() ? "the connection was closed before the end" : std::string(failure));
  }

  // --- the way of the bytes ----------------------------------------------------------------------
  void end(const std::string& problem) {
    if (!is_over_) problem_ = problem;
    is_over_ = true;
    edge_.wake();
  }

  Status receive() {
    heard_ns_ = reported_ns_ = edge_.clock.monotonic_ns();
    stream_ = edge_.transport.connect(options_.from, *this);
    while (!is_over_) {
      const TimerId timer = edge_.timers.schedule(kLookUs, [this] { edge_.wake(); });
      edge_.sleep();
      edge_.timers.cancel(timer);
      report();
    }
    stream_.reset();
    if (problem_.empty()) return ok();
    return Error{Errc::io, fmt::format("{}: {}", format_host_port(options_.from), problem_)};
  }

  void report() {
    const uint64_t now_ns = edge_.clock.monotonic_ns();
    if (now_ns > heard_ns_ + kSilenceNs) end("it doesn't answer");
    if (is_over_ || now_ns < reported_ns_ + kReportNs) return;
    reported_ns_ = now_ns;
    print_(fmt::format("{} read", counted(keys_, "key")));
  }

  Status take(std::string_view bytes) {
    while (mark_.empty() && !bytes.empty()) {
      const size_t end = bytes.find('\n');
      line_ += bytes.substr(0, end);
      bytes.remove_prefix(end == std::string_view::npos ? bytes.size() : end + 1);
      if (line_.size() > kErrorMax) return Error{Errc::corrupt, "it speaks another protocol"};
      if (end == std::string_view::npos) return ok();
      if (Status taken = take_line(std::exchange(line_, {})); !taken) return taken;
    }
    if (bytes.empty()) return ok();
    last_bytes_ += bytes.substr(bytes.size() - std::min(bytes.size(), kErrorMax));
    last_bytes_.erase(0, last_bytes_.size() - std::min(last_bytes_.size(), kErrorMax));
    dump_.add(bytes);
    return write(bytes);
  }

  Status take_line(std::string_view line) {
    constexpr std::string_view kMarked = "$EOF:";
    if (line.ends_with('\r')) line.remove_suffix(1);
    // A server that has no such thing says so, and REPLCONF may be unknown to it.
    if (line.starts_with('-')) return Error{Errc::unsupported, std::string(line.substr(1))};
    if (!line.starts_with(kMarked)) return ok();
    mark_ = line.substr(kMarked.size());
    if (mark_.size() == kMarkSize) return ok();
    return Error{Errc::corrupt, "it speaks another protocol"};
  }

  // The mark at the end is no part of the file.
  Status write(std::string_view bytes) {
    tail_ += bytes;
    if (tail_.size() > kMarkSize) {
      const std::string_view piece = std::string_view(tail_).substr(0, tail_.size() - kMarkSize);
      if (Status written = file_->write_at(written_, {&piece, 1}); !written) return written;
      written_ += piece.size();
      tail_.erase(0, piece.size());
    }
    while (!is_read_) {
      rdb::FileKey key;
      const auto found = dump_.next(key, tail_ == mark_);
      if (!found) return found.error();
      if (*found == rdb::FileStream::Found::nothing) return ok();
      if (*found == rdb::FileStream::Found::key) count(key);
      is_read_ = *found == rdb::FileStream::Found::end;
    }
    if (tail_ == mark_) end({});
    return ok();
  }

  void count(const rdb::FileKey& key) {
    if (!key.library.empty()) return;
    using enum rdb::ValueType;
    const auto type = static_cast<rdb::ValueType>(key.type);
    ++keys_;
    if (type == hash_timed || type == hash_timed_listpack) ++timed_hashes_;
    if (type == stream_4) ++idmp_streams_;
  }

  Disk& disk_;
  restore::Target::Edge edge_;
  const ExportOptions& options_;
  const LineSink& print_;
  std::string part_;
  std::unique_ptr<File> file_;
  std::unique_ptr<Stream> stream_;
  std::string line_;
  std::string mark_;        // stands behind the file
  std::string tail_;        // the last bytes, as many as the mark has
  std::string last_bytes_;  // enough of them to hold the error that ends a failed export
  uint64_t written_ = 0;
  rdb::FileStream dump_{kNoLimit};  // what was written, to be checked
  bool is_read_ = false;
  uint64_t keys_ = 0;
  uint64_t timed_hashes_ = 0;
  uint64_t idmp_streams_ = 0;
  uint64_t heard_ns_ = 0;
  uint64_t reported_ns_ = 0;
  bool is_over_ = false;
  std::string problem_;
  std::array<char, 64UL * 1024> buffer_{};
};

}  // namespace

std::string export_help_text() {
  return fmt::format(
      "{}\n\n"
      "Writes all keys of a running server, or of its whole cluster, into a file that "
      "redis-server\n"
      "7.0 and later load. Clients go on meanwhile. The file holds the keys as they were when\n"
      "the export began, with every transaction and script whole or not at all.\n\n"
      "  --rdb FILE        where to; a file of this name is replaced\n"
      "  --from HOST:PORT  a node, by its port for clients\n"
      "  --user NAME       as whom to log in; by default the user `default`\n"
      "  --password WORD   of that user; by default what $REDISCLI_AUTH holds\n",
      kExportUsage);
}

Result<ExportOptions> parse_export_options(std::span<const std::string> arguments) {
  ExportOptions options;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    if (word == "--help" || word == "-h") {
      options.shows_help = true;
      return options;
    }
    if (word != "--rdb" && word != "--from" && word != "--user" && word != "--password") {
      return wrong_export(fmt::format("'{}' is not expected here", word));
    }
    if (i + 1 == arguments.size()) return wrong_export(word + " wants a value");
    const std::string& value = arguments[++i];
    if (word == "--rdb") options.path = value;
    if (word == "--user") options.user = value;
    if (word == "--password") options.password = value;
    if (word != "--from") continue;
    Result<HostPort> address = parse_host_port(value);
    if (!address) return wrong_export("--from: " + address.error().message);
    options.from = std::move(address).value();
  }
  if (options.path.empty()) return wrong_export("say which file, as in --rdb dump.rdb");
  if (options.from.host.empty()) {
    return wrong_export("say where from, as in --from 127.0.0.1:7001");
  }
  return options;
}

Status run_export(Disk& disk, const restore::Target::Edge& edge, const ExportOptions& options,
                  const LineSink& print) {
  for (int attempt = 1;; ++attempt) {
    Exporter exporter(disk, edge, options, print);
    Status done = exporter.run();
    if (done || !exporter.was_interrupted() || attempt == kExportAttempts) return done;
    print("the cluster changed during the export; starting again");
  }
}

}  // namespace quoris::importing
