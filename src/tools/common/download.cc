#include "tools/common/download.h"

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
#include "resp/refusals.h"
#include "resp/reply_writer.h"

namespace quoris::tools {

namespace {

constexpr size_t kMarkSize = 40;
constexpr size_t kErrorMax = 1000;
constexpr uint64_t kDownloadPollUs = 500'000;
constexpr uint64_t kReportNs = 2 * kNsPerSecond;
constexpr uint64_t kSilenceNs = 60 * kNsPerSecond;
constexpr uint64_t kNoLimit = std::numeric_limits<uint64_t>::max();

class Downloader final : private ConnectHandler {
 public:
  Downloader(const Client::Edge& edge, const Source& source, const ByteSink& sink,
             const LineSink& print)
      : edge_(edge), source_(source), sink_(sink), print_(print) {}

  Download run() {
    result_.status = receive();
    result_.is_interrupted = problem_.starts_with("INTERRUPTED ");
    if (resp::passes(problem_)) result_.is_disconnected = true;
    return std::move(result_);
  }

 private:
  // --- ConnectHandler ----------------------------------------------------------------------------
  [[nodiscard]] std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override {
    if (is_over_) return;
    if (Status taken = take({buffer_.data(), count}); !taken) end(taken.error().message);
    heard_ns_ = edge_.clock.monotonic_ns();  // the sink may have blocked for long
  }

  void on_drained() override {}

  void on_connected() override {
    ByteChain bytes;
    resp::ReplyWriter writer(bytes, resp::Protocol::resp2);
    const auto say = [&writer](std::initializer_list<std::string_view> words) {
      writer.array(words.size());
      for (const std::string_view word : words) writer.bulk(word);
    };
    if (!source_.user.empty()) {
      say({"AUTH", source_.user, source_.password});
    } else if (!source_.password.empty()) {
      say({"AUTH", source_.password});
    }
    say({"REPLCONF", "capa", "eof"});
    say({"REPLCONF", "rdb-only", "1"});
    say({"SYNC"});
    stream_->write(std::move(bytes));
  }

  void on_failed(const Error& error) override { disconnect(error.message); }

  void on_closed() override {
    const std::string_view failure = rdb::failure_in(last_bytes_);
    if (failure.empty()) return disconnect("the connection was closed before the end");
    end(std::string(failure));
  }

  void disconnect(const std::string& problem) {
    if (!is_over_) result_.is_disconnected = true;
    end(problem);
  }

  // --- the way of the bytes ----------------------------------------------------------------------
  void end(const std::string& problem) {
    if (!is_over_) problem_ = problem;
    is_over_ = true;
    edge_.wake();
  }

  Status receive() {
    heard_ns_ = reported_ns_ = edge_.clock.monotonic_ns();
    stream_ = edge_.transport.connect(source_.address, *this);
    while (!is_over_) {
      const TimerId timer = edge_.timers.schedule(kDownloadPollUs, [this] { edge_.wake(); });
      edge_.sleep();
      edge_.timers.cancel(timer);
      report();
    }
    stream_.reset();
    if (problem_.empty()) return ok();
    return Error{Errc::io, fmt::format("{}: {}", format_host_port(source_.address), problem_)};
  }

  void report() {
    const uint64_t now_ns = edge_.clock.monotonic_ns();
    if (now_ns > heard_ns_ + kSilenceNs) disconnect("the server doesn't answer");
    if (is_over_ || now_ns < reported_ns_ + kReportNs) return;
    reported_ns_ = now_ns;
    print_(fmt::format("{} read", counted(result_.keys, "key")));
  }

  Status take(std::string_view bytes) {
    while (mark_.empty() && !bytes.empty()) {
      const size_t end = bytes.find('\n');
      line_ += bytes.substr(0, end);
      bytes.remove_prefix(end == std::string_view::npos ? bytes.size() : end + 1);
      if (line_.size() > kErrorMax)
        return Error{Errc::corrupt, "the server does not use the Redis protocol"};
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
    return Error{Errc::corrupt, "the server does not use the Redis protocol"};
  }

  // The mark at the end is no part of the file.
  Status write(std::string_view bytes) {
    tail_ += bytes;
    if (tail_.size() > kMarkSize) {
      const std::string_view piece = std::string_view(tail_).substr(0, tail_.size() - kMarkSize);
      if (Status written = sink_(piece); !written) return written;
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
    ++result_.keys;
    result_.databases.insert(key.db);
    if (!key.left_out.empty() || !key.value.lacks.empty()) ++result_.unsupported_keys;
    if (type == hash_timed || type == hash_timed_listpack) ++result_.timed_hashes;
    if (type == stream_4) ++result_.idmp_streams;
  }

  const Client::Edge& edge_;
  const Source& source_;
  const ByteSink& sink_;
  const LineSink& print_;
  Download result_;
  std::unique_ptr<Stream> stream_;
  std::string line_;
  std::string mark_;                // stands behind the file
  std::string tail_;                // the last bytes, as many as the mark has
  std::string last_bytes_;          // enough of them to hold the error that ends a failed export
  rdb::FileStream dump_{kNoLimit};  // what was written, to be checked
  bool is_read_ = false;
  uint64_t heard_ns_ = 0;
  uint64_t reported_ns_ = 0;
  bool is_over_ = false;
  std::string problem_;
  std::array<char, 64UL * 1024> buffer_{};
};

}  // namespace

Download download_dump(const Client::Edge& edge, const Source& source, const ByteSink& sink,
                       const LineSink& print) {
  return Downloader(edge, source, sink, print).run();
}

}  // namespace quoris::tools
