#include "sim/clients/sim_source.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/text.h"

namespace quoris::sim {

namespace {

constexpr std::string_view kReplicationId = "5150515051505150515051505150515051505150";

// A snapshot leaves in so many parts, so that readers and faults meet a full copy in progress.
constexpr size_t kSnapshotParts = 8;
constexpr uint64_t kSnapshotPartUs = 50'000;

void append_rdb_string(std::string& file, std::string_view bytes) {
  file += '\x80';  // a length of 32 bits follows, big-endian
  for (int shift = 24; shift >= 0; shift -= 8) file += static_cast<char>(bytes.size() >> shift);
  file += bytes;
}

}  // namespace

class SimSource::Connection final : public StreamHandler {
 public:
  Connection(SimSource& source, std::unique_ptr<Stream> accepted)
      : stream(std::move(accepted)), source_(source) {}

  void send(std::string_view bytes) const {
    if (stream == nullptr) return;
    ByteChain chain;
    chain.append(bytes);
    stream->write(std::move(chain));
  }

  std::unique_ptr<Stream> stream;  // null: closed
  bool is_replica = false;
  std::string unsent;  // the rest of the snapshot, and the stream behind it
  size_t part_bytes = 0;
  size_t parts_left = 0;     // the last part takes the stream with it
  uint64_t full_resync = 0;  // its number, until it is acknowledged
  uint64_t snapshot_offset = 0;
  bool is_needless = false;

 private:
  std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override {
    // A replica that loads a snapshot sends bare line feeds as signs of life.
    for (const char byte : std::string_view(buffer_.data(), count)) {
      if (byte != '\n' || last_byte_ == '\r') parser_.feed({&byte, 1});
      last_byte_ = byte;
    }
    for (auto request = parser_.next(); request && *request; request = parser_.next()) {
      source_.on_request(*this, **request);
    }
  }

  void on_drained() override {}

  void on_closed() override { stream.reset(); }

  SimSource& source_;
  resp::ReplyParser parser_;
  char last_byte_ = 0;
  std::array<char, 1024> buffer_{};
};

SimSource::SimSource(World& world)
    : world_(world),
      clock_(world.queue()),
      timers_(world.queue(), clock_),
      loop_(world.queue(), clock_) {
  world.network().listen(world.network().add_host(std::string(kAddress), loop_), kPort, *this);
  send_snapshots();
}

SimSource::~SimSource() = default;

StreamHandler* SimSource::accept(std::unique_ptr<Stream> stream) {
  return &connections_.emplace_back(*this, std::move(stream));
}

void SimSource::propagate(const Words& words) {
  std::string bytes = fmt::format("*{}\r\n", words.size());
  for (const std::string& word : words) bytes += fmt::format("${}\r\n{}\r\n", word.size(), word);
  stream_ += bytes;
  for (Connection& connection : connections_) {
    if (!connection.unsent.empty()) {
      connection.unsent += bytes;
    } else if (connection.is_replica) {
      connection.send(bytes);
    }
  }
}

void SimSource::drop_replicas(bool loses_backlog) {
  connections_.clear();
  has_lost_backlog_ = loses_backlog;
}

void SimSource::on_request(Connection& connection, const resp::Value& request) {
  const std::vector<resp::Value>& words = request.items;
  if (words.size() == 3 && words[0].text == "PSYNC") return on_psync(connection, request);
  if (words.size() == 3 && words[1].text == "ACK") {
    return on_ack(connection, parse_uint64(words[2].text).value_or(0));
  }
  connection.send("+OK\r\n");
}

void SimSource::on_psync(Connection& connection, const resp::Value& request) {
  if (connection.stream == nullptr) return;
  connection.is_replica = true;
  for (size_t i = 0; i < world_.nodes(); ++i) {
    const std::string& address = world_.network().address(world_.machine(i).host());
    if (connection.stream->peer_address().starts_with(address + ':')) replica_ = i;
  }
  const uint64_t next = parse_uint64(request.items[2].text).value_or(0);
  const bool asks_to_continue =
      request.items[1].text == kReplicationId && next > 0 && next - 1 <= stream_.size();
  if (!std::exchange(has_lost_backlog_, false) && asks_to_continue) {
    return connection.send("+CONTINUE\r\n" + stream_.substr(next - 1));
  }
  connection.is_needless = std::exchange(is_copy_complete_, false) && !asks_to_continue;
  connection.full_resync = ++full_resyncs_;
  connection.snapshot_offset = stream_.size();
  const std::string file = snapshot();
  connection.unsent = fmt::format("+FULLRESYNC {} {}\r\n${}\r\n{}", kReplicationId, stream_.size(),
                                  file.size(), file);
  connection.part_bytes = connection.unsent.size() / kSnapshotParts + 1;
  connection.parts_left = kSnapshotParts;
}

// An offset past the snapshot means that the replica has applied all of the snapshot.
void SimSource::on_ack(Connection& connection, uint64_t offset) {
  if (connection.full_resync == 0 || offset <= connection.snapshot_offset) return;
  if (connection.is_needless) ++needless_copies_;
  if (std::exchange(connection.full_resync, 0) == full_resyncs_) is_copy_complete_ = true;
}

void SimSource::send_snapshots() {
  connections_.remove_if([](const Connection& connection) { return connection.stream == nullptr; });
  for (Connection& connection : connections_) {
    if (connection.unsent.empty()) continue;
    if (--connection.parts_left == 0) connection.part_bytes = connection.unsent.size();
    connection.send(std::string_view(connection.unsent).substr(0, connection.part_bytes));
    connection.unsent.erase(0, connection.part_bytes);
  }
  static_cast<void>(timers_.schedule(kSnapshotPartUs, [this] { send_snapshots(); }));
}

std::string SimSource::snapshot() const {
  std::string file = "REDIS0010";
  for (const auto& [key, value] : keys) {
    file += '\0';  // the type of strings
    append_rdb_string(file, key);
    append_rdb_string(file, value);
  }
  file += '\xFF';
  file.append(8, '\0');  // no checksum
  return file;
}

}  // namespace quoris::sim
