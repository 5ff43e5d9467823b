#include "tools/common/download.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "rdb/dialect.h"
#include "rdb/file_writer.h"
#include "rdb/value_types.h"
#include "resp/refusals.h"
#include "tools/keys/source_key.h"

namespace quoris::tools {

namespace {

class Downloader {
 public:
  Downloader(Client& source, const ByteSink& sink, const LineSink& print)
      : source_(source), sink_(sink), print_(print), progress_(source.edge().clock) {}

  Download run(const DumpTarget& target) {
    result_.is_disconnected = true;
    result_.status = source_.retry([&](Connection& connection) {
      result_.is_disconnected = false;
      Status done = request(connection, target);
      if (done) done = receive(connection);
      connection.close("the download has ended");
      return done;
    });
    if (result_.status) result_.status = check_still_loaded();
    return std::move(result_);
  }

  Download run_on(Connection& connection) {
    result_.status = read_header(connection);
    if (result_.status) result_.status = receive(connection);
    return std::move(result_);
  }

 private:
  static constexpr size_t kMarkSize = 40;
  static constexpr size_t kErrorMax = 1000;

  Error refusal(std::string_view error) {
    result_.is_interrupted = error.starts_with("INTERRUPTED ");
    result_.is_disconnected = resp::passes(error);
    return {Errc::io, fmt::format("{}: {}", format_host_port(source_.address()), error)};
  }

  Error disconnection(const Error& error) {
    const std::string_view failure = rdb::failure_in(last_bytes_);
    if (!failure.empty()) return refusal(failure);
    result_.is_disconnected = true;
    if (read_refusal_.empty() || result_.keys > 0) return error;
    return {error.code, fmt::format("{}. Reads fail with: {}", error.message, read_refusal_)};
  }

  // Releases before 0.4 export the incomplete data of a full sync, but refuse reads meanwhile.
  Status check_loaded(Connection& connection) {
    const Result<resp::Value> size = connection.ask({"DBSIZE"});
    if (size && resp::error_in(*size).starts_with("LOADING")) return refusal(size->text);
    if (size && resp::passes(resp::error_in(*size))) read_refusal_ = size->text;
    return ok();
  }

  Status check_still_loaded() {
    Status loaded = ok();
    Client again(source_.edge(), source_.options(), [] {});
    static_cast<void>(
        again.retry([&](Connection& connection) { return loaded = check_loaded(connection); }));
    return loaded;
  }

  // Reads up to the first byte of the file.
  Status request(Connection& connection, const DumpTarget& target) {
    if (Status loaded = check_loaded(connection); !loaded) return loaded;
    for (const auto& [option, value] : {std::pair{"capa", "eof"}, std::pair{"rdb-only", "1"}}) {
      const Result<resp::Value> reply = connection.ask({"REPLCONF", option, value});
      if (!reply) return disconnection(reply.error());
      if (!resp::error_in(*reply).empty()) return refusal(reply->text);
    }
    // Redis refuses the option, which does no harm.
    static_cast<void>(connection.ask({"REPLCONF", "version", rdb::kValkeyVersionAnnounced}));
    if (!target.server.empty()) {
      const Result<resp::Value> reply = connection.ask({"REPLCONF", "rdb-for", target.server});
      if (!reply) return disconnection(reply.error());
      if (target.is_required && !resp::error_in(*reply).empty())
        return refusal("only Quoris 0.7.0 or later can write a file for " + target.server);
    }
    connection.send({"SYNC"});
    return read_header(connection);
  }

  Status read_header(Connection& connection) {
    constexpr std::string_view kMarked = "$EOF:";
    Result<std::string_view> line = connection.read_line();
    while (line && line->empty()) line = connection.read_line();
    if (!line) return disconnection(line.error());
    if (line->starts_with(kMarked) && line->size() == kMarked.size() + kMarkSize) {
      mark_ = line->substr(kMarked.size());
      return ok();
    }
    const std::optional<uint64_t> length = parse_uint64(line->substr(1));
    if (!length) return refusal(line->substr(1));
    left_ = *length;
    return ok();
  }

  // Withholds the last bytes, which may be the mark behind the file.
  Result<std::string_view> next_piece(Connection& connection) {
    buffer_.erase(0, buffer_.size() - std::min(buffer_.size(), mark_.size()));
    if (mark_.empty() ? left_ == 0 : buffer_ == mark_) return std::string_view();
    while (buffer_.size() <= mark_.size()) {
      const Result<std::string_view> bytes = connection.read_some(left_);
      if (!bytes) return disconnection(bytes.error());
      left_ -= bytes->size();
      buffer_ += *bytes;
      last_bytes_ += bytes->substr(bytes->size() - std::min(bytes->size(), kErrorMax));
      last_bytes_.erase(0, last_bytes_.size() - std::min(last_bytes_.size(), kErrorMax));
    }
    if (progress_.is_due()) print_(fmt::format("{} read", counted(result_.keys, "key")));
    const std::string_view piece(buffer_.data(), buffer_.size() - mark_.size());
    if (const Status written = sink_(piece); !written) return written.error();
    return piece;
  }

  Status receive(Connection& connection) {
    const Result<DumpSummary> read = read_dump([&] { return next_piece(connection); }, nullptr,
                                               [this](SourceKey&& key) { return count(key); });
    if (!read && read.error().code != Errc::corrupt) return read.error();
    // The error that ends a failed export may look like damage, so this reads on to the end.
    Result<std::string_view> piece = next_piece(connection);
    while (piece && !piece->empty()) piece = next_piece(connection);
    if (!piece) return piece.error();
    if (read) result_.summary = *read;
    return read ? ok() : Status(refusal("the RDB file can't be read: " + read.error().message));
  }

  Status count(const SourceKey& key) {
    using enum rdb::ValueType;
    const auto type = static_cast<rdb::ValueType>(key.rdb_type);
    ++result_.keys;
    result_.databases.insert(key.db);
    if (!key.outline.left_out.empty() || !key.lacks.empty()) ++result_.unsupported_keys;
    if (type == hash_timed || type == hash_timed_listpack) ++result_.timed_hashes;
    if (type == stream_4) ++result_.idmp_streams;
    return ok();
  }

  Client& source_;
  const ByteSink& sink_;
  const LineSink& print_;
  ProgressTimer progress_;
  Download result_;
  std::string mark_;            // follows a file of unknown length
  uint64_t left_ = UINT64_MAX;  // of a file of known length
  std::string read_refusal_;
  std::string buffer_;
  std::string last_bytes_;  // enough of them to hold the error that ends a failed export
};

}  // namespace

Download download_dump(const Client::Edge& edge, Client::Options source, const ByteSink& sink,
                       const LineSink& print, const DumpTarget& target) {
  source.patience_us = 0;  // the sink can't start over
  // A node waits 30 s for a primary before it gives up an export, and says why.
  if (source.silence_us == Client::kSilenceUs) source.silence_us *= 2;
  Client client(edge, std::move(source), [] {});
  return Downloader(client, sink, print).run(target);
}

Download receive_dump(Client& client, Connection& connection, const ByteSink& sink,
                      const LineSink& print) {
  return Downloader(client, sink, print).run_on(connection);
}

}  // namespace quoris::tools
