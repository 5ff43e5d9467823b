#include "server/admin/sentinel/sentinel_port.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "resp/request_reader.h"
#include "server/admin/modules.h"
#include "server/admin/sentinel/port_commands.h"
#include "server/routing/shared_data.h"

namespace quoris::server {
namespace {

// The port may have no login, so a connection gets little memory and little time per turn.
constexpr size_t kSentinelReadBytes = 4096;
constexpr size_t kSentinelRequestBytesMax = size_t{32} << 10;
constexpr size_t kSentinelUnsentBytesMax = size_t{256} << 10;
constexpr size_t kSentinelCommandsPerTurn = 16;

constexpr uint64_t kSentinelRetryUs = 20'000;
constexpr uint64_t kSentinelSweepUs = 500'000;

}  // namespace

// Commands run from a timer, because the stream may also be read during a long script.
class SentinelPort::Connection final : public StreamHandler {
 public:
  Connection(SentinelPort& port, uint64_t id, std::unique_ptr<Stream> stream)
      : port_(port), stream_(std::move(stream)), client_{.stream = *stream_, .id = id} {}

  std::span<char> read_buffer() override {
    const std::span<char> room = reader_.prepare();
    return room.first(std::min(room.size(), kSentinelReadBytes));
  }

  void on_read(size_t count) override {
    reader_.commit(count, {.bulk_max = kSentinelRequestBytesMax});
    stream_->pause_reading();
    if (reader_.buffered() > kSentinelRequestBytesMax) return drop();
    schedule(0);
  }

  void on_drained() override { schedule(0); }

  void on_closed() override { drop(); }

  void deliver(std::string_view channel, std::string_view message) {
    if (is_dropped_ || client_.is_closing || client_.subscriptions() == 0) return;
    ByteChain out;
    resp::ReplyWriter reply(out, client_.protocol);
    write_sentinel_event(reply, client_, channel, message);
    stream_->write(std::move(out));
    if (stream_->unsent() > kSentinelUnsentBytesMax) drop();
  }

  void drop_if_subscribed() {
    if (client_.subscriptions() > 0) drop();
  }

 private:
  void drop() {
    is_dropped_ = true;
    schedule(0);
  }

  void schedule(uint64_t delay_us) {
    if (std::exchange(is_scheduled_, true)) return;
    static_cast<void>(port_.node_.runtime.env().timers.schedule(delay_us, [self = self_.ref()] {
      if (Connection* const connection = self.get()) connection->serve();
    }));
  }

  void serve() {
    is_scheduled_ = false;
    if (is_dropped_) return port_.remove(client_.id);
    if (client_.is_closing || stream_->pending() > 0) return;
    ByteChain out;
    resp::ReplyWriter reply(out, client_.protocol);
    const bool waits = !run_commands(reply);
    if (reader_.commands().empty() && !reader_.error().empty() && !client_.is_closing) {
      reply.error(fmt::format("ERR {}", reader_.error()));
      client_.is_closing = true;
    }
    stream_->write(std::move(out));
    if (client_.is_closing) return stream_->close_after_write();
    if (reader_.commands().empty()) return stream_->resume_reading();
    schedule(waits ? kSentinelRetryUs : 0);
  }

  // Returns false if the next command has to wait.
  bool run_commands(resp::ReplyWriter& reply) {
    for (size_t i = 0; i < kSentinelCommandsPerTurn; ++i) {
      if (reader_.commands().empty() || client_.is_closing) break;
      if (reply.out().size() > kSentinelRequestBytesMax) break;
      const auto arguments = reader_.arguments(reader_.commands().front());
      if (!run_sentinel_port_command(port_.node_, client_, arguments, reply)) return false;
      reader_.drop(1);
    }
    return true;
  }

  SentinelPort& port_;
  std::unique_ptr<Stream> stream_;
  SentinelClient client_;
  resp::RequestReader reader_;
  bool is_scheduled_ = false;
  bool is_dropped_ = false;
  WeakSelf<Connection> self_{*this};
};

SentinelPort::SentinelPort(Modules& node) : node_(node) {}

SentinelPort::~SentinelPort() = default;

StreamHandler* SentinelPort::accept(std::unique_ptr<Stream> stream) {
  if (!node_.connections.clients().admit(*stream)) return nullptr;
  std::unique_ptr<Connection>& connection = connections_[++last_id_];
  connection = std::make_unique<Connection>(*this, last_id_, std::move(stream));
  node_.connections.clients().set_sentinel_clients(size());
  schedule_sweep();
  return connection.get();
}

void SentinelPort::on_unserved() { node_.connections.clients().on_unserved(); }

void SentinelPort::publish(std::string_view channel, std::string_view message) {
  for (const auto& [id, connection] : connections_) connection->deliver(channel, message);
}

void SentinelPort::remove(uint64_t id) {
  connections_.erase(id);
  node_.connections.clients().set_sentinel_clients(size());
}

void SentinelPort::schedule_sweep() {
  if (connections_.empty() || std::exchange(is_sweep_scheduled_, true)) return;
  static_cast<void>(node_.runtime.env().timers.schedule(kSentinelSweepUs, [self = self_.ref()] {
    if (SentinelPort* const port = self.get()) port->sweep();
  }));
}

// An isolated node will not learn of a failover, and some libraries listen to only one sentinel.
void SentinelPort::sweep() {
  is_sweep_scheduled_ = false;
  if (node_.shared_data != nullptr && node_.shared_data->isolation().is_isolated()) {
    for (const auto& [id, connection] : connections_) connection->drop_if_subscribed();
  }
  schedule_sweep();
}

}  // namespace quoris::server
