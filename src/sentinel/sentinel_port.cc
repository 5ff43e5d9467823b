#include "sentinel/sentinel_port.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "resp/request_reader.h"
#include "routing/shared_data.h"
#include "sentinel/parts.h"
#include "sentinel/port_commands.h"

namespace quoris::server {
namespace {

// The port may have no login, so a connection gets little memory and little time per turn.
constexpr size_t kSentinelReadBytes = 1024;
constexpr size_t kSentinelRequestBytesMax = size_t{32} << 10;
constexpr size_t kSentinelUnsentBytesMax = size_t{256} << 10;
constexpr size_t kSentinelCommandsPerTurn = 16;

// Estimates of the memory that can't be asked for.
constexpr size_t kSentinelStreamBytes = 512;
constexpr size_t kSentinelTlsBytes = size_t{16} << 10;
constexpr size_t kSentinelSetNodeBytes = 80;

constexpr uint64_t kSentinelRetryUs = 20'000;
constexpr uint64_t kSentinelSweepUs = 500'000;

}  // namespace

// Commands run from a timer, because the stream may also be read during a long script.
class SentinelPort::Connection final : public StreamHandler {
 public:
  Connection(SentinelPort& port, SessionId id, std::unique_ptr<Stream> stream)
      : port_(port), stream_(std::move(stream)), client_{.stream = *stream_, .id = id} {
    client_.last_active_ms = port_.node_.runtime.now_ms();
    client_.created_s = client_.last_active_ms / 1000;
    count_memory();
  }

  [[nodiscard]] const SentinelClient& client() const { return client_; }

  // Reading allocates nothing, because all connections may be read before any is served.
  std::span<char> read_buffer() override { return std::span(input_).subspan(input_size_); }

  void on_read(size_t count) override {
    input_size_ += count;
    stream_->pause_reading();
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
    count_memory();
    if (stream_->unsent() > kSentinelUnsentBytesMax) drop();
  }

  // An isolated node will not learn of a failover, and some libraries listen to only one sentinel.
  void sweep(bool is_isolated) {
    const Runtime& runtime = port_.node_.runtime;
    const int64_t timeout_ms = runtime.values().timeout_s * 1000;
    const bool has_timed_out =
        timeout_ms > 0 && !is_scheduled_ && runtime.now_ms() - client_.last_active_ms > timeout_ms;
    if (client_.subscriptions() > 0 ? is_isolated : has_timed_out) drop();
  }

 private:
  void count_memory() {
    size_t bytes = sizeof(*this) + kSentinelStreamBytes + reader_.memory() + stream_->pending() +
                   client_.name.capacity() + client_.library_name.capacity() +
                   client_.library_version.capacity();
    if (stream_->is_encrypted()) bytes += kSentinelTlsBytes;
    for (const SentinelClient::Names* names : {&client_.channels, &client_.patterns}) {
      for (const std::string& name : *names) bytes += kSentinelSetNodeBytes + name.capacity();
    }
    port_.memory_ += bytes - std::exchange(client_.memory, bytes);
    client_.input_bytes = reader_.buffered();
  }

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
    if (!is_dropped_ && !client_.is_closing && stream_->pending() == 0) {
      port_.is_serving_ = true;
      answer();
      port_.is_serving_ = false;
    }
    count_memory();
    // Both calls may destroy this connection.
    if (!is_dropped_) return port_.limit_memory();
    port_.close(client_.id);
  }

  void answer() {
    client_.last_active_ms = port_.node_.runtime.now_ms();
    reader_.feed({input_.data(), std::exchange(input_size_, 0)},
                 {.bulk_max = kSentinelRequestBytesMax});
    if (reader_.buffered() > kSentinelRequestBytesMax) return drop();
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
  std::array<char, kSentinelReadBytes> input_{};
  size_t input_size_ = 0;
  resp::RequestReader reader_;
  bool is_scheduled_ = false;
  bool is_dropped_ = false;
  WeakSelf<Connection> self_{*this};
};

SentinelPort::SentinelPort(SentinelParts& node)
    : node_(node), clients_(node.connections.clients()), budget_(node.storage.budget()) {
  clients_.set_guests(this);
  budget_.add_holders(*this);
}

SentinelPort::~SentinelPort() {
  budget_.remove_holders(*this);
  clients_.set_guests(nullptr);
}

StreamHandler* SentinelPort::accept(std::unique_ptr<Stream> stream) {
  if (!clients_.admit(*stream)) return nullptr;
  limit_memory();
  const SessionId id = clients_.take_id();
  std::unique_ptr<Connection>& connection = connections_[id];
  connection = std::make_unique<Connection>(*this, id, std::move(stream));
  schedule_sweep();
  return connection.get();
}

void SentinelPort::on_unserved() { clients_.on_unserved(); }

void SentinelPort::publish(std::string_view channel, std::string_view message) {
  for (const auto& [id, connection] : connections_) connection->deliver(channel, message);
}

const SentinelClient* SentinelPort::find(SessionId id) const {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : &found->second->client();
}

std::vector<const SentinelClient*> SentinelPort::all() const {
  std::vector<const SentinelClient*> clients;
  clients.reserve(size());
  for (const auto& [id, connection] : connections_) clients.push_back(&connection->client());
  return clients;
}

bool SentinelPort::close(SessionId id) {
  const SentinelClient* const client = find(id);
  if (client == nullptr) return false;
  memory_ -= client->memory;
  connections_.erase(id);
  return true;
}

// Subscribers are idle by design, so they outlast the connections that are merely unused.
void SentinelPort::displace_one() {
  constexpr int64_t kUnusedAfterMs = 1000;
  Runtime& runtime = node_.runtime;
  const auto rank = [now_ms = runtime.now_ms()](const SentinelClient* client) {
    const bool is_used =
        client->subscriptions() > 0 || now_ms - client->last_active_ms < kUnusedAfterMs;
    return std::pair(is_used, client->last_active_ms);
  };
  const SentinelClient* const victim = std::ranges::min(all(), {}, rank);
  if (log_limiter_.may_log("displaced", runtime.env().clock.monotonic_ns())) {
    runtime.log().write(
        LogLevel::warning,
        "maxclients is reached: closing addr={}, one of {} connections to the sentinel port. Check "
        "CLIENT LIST for a leak (logged at most once a minute)",
        victim->stream.peer_address(), size());
  }
  close(victim->id);
}

// Clients must be able to find the master even while this node is full.
uint64_t SentinelPort::guaranteed_memory() const { return budget_.ceiling() / 64; }

// The port is one holder, because each of its connections is too small to be shed.
void SentinelPort::list_holders(std::vector<MemoryHolder>& holders) {
  if (is_serving_ || memory_ <= guaranteed_memory()) return;
  holders.push_back({.priority = MemoryPriority::client,
                     .bytes = memory_ - guaranteed_memory(),
                     .shed = [this] { shed_to(guaranteed_memory()); }});
}

void SentinelPort::limit_memory() {
  if (memory_ <= guaranteed_memory()) return;
  const uint64_t limit = std::max(guaranteed_memory(), (memory_ + budget_.available()) / 4);
  // The margin avoids a sort for each further request.
  if (memory_ > limit) shed_to(limit - limit / 8);
}

void SentinelPort::shed_to(uint64_t bytes) {
  std::vector<const SentinelClient*> clients = all();
  std::ranges::stable_sort(clients, std::greater(), &SentinelClient::memory);
  for (const SentinelClient* client : clients) {
    if (memory_ <= bytes) return;
    const std::string address = client->stream.peer_address();
    node_.storage.memory_incidents().report(
        MemoryAction::disconnected,
        {.address = address, .name = client->name.substr(0, MemoryIncidents::kNameBytesMax)},
        client->last_command,
        fmt::format("it holds {} of the sentinel port's {} bytes", client->memory, memory_));
    close(client->id);
  }
}

void SentinelPort::schedule_sweep() {
  if (connections_.empty() || std::exchange(is_sweep_scheduled_, true)) return;
  static_cast<void>(node_.runtime.env().timers.schedule(kSentinelSweepUs, [self = self_.ref()] {
    if (SentinelPort* const port = self.get()) port->sweep();
  }));
}

void SentinelPort::sweep() {
  is_sweep_scheduled_ = false;
  const bool is_isolated =
      node_.shared_data != nullptr && node_.shared_data->isolation().is_isolated();
  for (const auto& [id, connection] : connections_) connection->sweep(is_isolated);
  limit_memory();
  schedule_sweep();
}

}  // namespace quoris::server
