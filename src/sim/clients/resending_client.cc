#include "sim/clients/resending_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/append_format.h"

namespace quoris::sim {

namespace {

constexpr uint64_t kReconnectUs = 10'000;
constexpr uint64_t kReadingUs = 100;

}  // namespace

// One connection. Its callbacks run from timers, so that they may destroy it.
class ResendingClient::Link final : private ConnectHandler {
 public:
  Link(ResendingClient& client, const HostPort& to, std::function<void(resp::Value)> on_reply,
       std::function<void()> on_lost)
      : client_(client), on_reply_(std::move(on_reply)), on_lost_(std::move(on_lost)) {
    stream_ = client.world_.network().transport(client.host_).connect(to, *this);
  }

  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  ~Link() override { client_.timers_.cancel(timer_); }

  void send(const Words& words) {
    std::string text = fmt::format("*{}\r\n", words.size());
    for (const std::string& word : words) append_format(text, "${}\r\n{}\r\n", word.size(), word);
    ByteChain bytes;
    bytes.append(text);
    stream_->write(std::move(bytes));
  }

  void set_reading(bool is_reading) {
    return is_reading ? stream_->resume_reading() : stream_->pause_reading();
  }

 private:
  std::span<char> read_buffer() override { return buffer_; }

  void on_read(size_t count) override {
    parser_.feed({buffer_.data(), count});
    schedule();
  }

  void on_drained() override {}

  void on_connected() override {}

  void on_failed(const Error& /*error*/) override { on_closed(); }

  void on_closed() override {
    is_closed_ = true;
    schedule();
  }

  void schedule() {
    client_.timers_.cancel(timer_);
    timer_ = client_.timers_.schedule(0, [this] { deliver(); });
  }

  void deliver() {
    Result<std::optional<resp::Value>> value = parser_.next();
    if (value && *value) {
      schedule();
      return std::function(on_reply_)(std::move(**value));
    }
    if (is_closed_) std::exchange(on_lost_, {})();
  }

  ResendingClient& client_;
  std::function<void(resp::Value)> on_reply_;
  std::function<void()> on_lost_;
  std::unique_ptr<Stream> stream_;
  resp::ReplyParser parser_;
  TimerId timer_{0};
  bool is_closed_ = false;
  std::array<char, 4096> buffer_{};
};

ResendingClient::ResendingClient(World& world, Habits habits)
    : world_(world),
      habits_(std::move(habits)),
      index_(world.next_client_index()),
      rng_(world.rng_for(fmt::format("resending client {}", index_))),
      clock_(world.queue()),
      timers_(world.queue(), clock_),
      loop_(world.queue(), clock_),
      host_(world.network().add_host(fmt::format("10.2.{}.{}", index_ / 250, index_ % 250 + 1),
                                     loop_)) {
  if (!habits_.choose_node) subscribe();
  if (habits_.read_interval_us > 0) read_periodically();
  find_node();
}

ResendingClient::~ResendingClient() = default;

void ResendingClient::after(uint64_t delay_us, std::function<void()> callback) {
  static_cast<void>(timers_.schedule(delay_us, std::move(callback)));
}

const std::string& ResendingClient::address_of(size_t node) const {
  return world_.network().address(world_.machine(node).host());
}

void ResendingClient::call(std::vector<Words> commands, Done done) {
  calls_.push_back({.commands = std::move(commands), .done = std::move(done)});
  write();
}

void ResendingClient::close() {
  data_.reset();
  query_.reset();
  events_.reset();
  timers_.cancel_all();
}

void ResendingClient::subscribe() {
  const auto on_event = [this](const resp::Value& event) {
    if (event.items.size() != 3 || event.items[0].text != "message" || data_ == nullptr) return;
    // The text is the name, and then the host and port of the former and of the new master.
    if (event.items[2].text.starts_with(fmt::format("mymaster {} ", address_))) reconnect(0);
  };
  const auto on_lost = [this] {
    events_.reset();
    after(kReconnectUs, [this] { subscribe(); });
  };
  const HostPort sentinel{address_of(world_.random_node(rng_)), Machine::kSentinelPort};
  events_ = std::make_unique<Link>(*this, sentinel, on_event, on_lost);
  events_->send({"SUBSCRIBE", "+switch-master"});
}

void ResendingClient::find_node() {
  if (habits_.choose_node) return connect(address_of(habits_.choose_node()));
  const auto ask_another = [this] {
    query_.reset();
    after(kReconnectUs, [this] { find_node(); });
  };
  const auto on_reply = [this, ask_another](const resp::Value& master) {
    if (master.items.size() != 2) return ask_another();
    query_.reset();
    connect(master.items[0].text);
  };
  const HostPort sentinel{address_of(world_.random_node(rng_)), Machine::kSentinelPort};
  query_ = std::make_unique<Link>(*this, sentinel, on_reply, ask_another);
  query_->send({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"});
}

void ResendingClient::connect(const std::string& address) {
  address_ = address;
  data_ = std::make_unique<Link>(
      *this, HostPort{address, Machine::kClientPort},
      [this](resp::Value reply) { take(std::move(reply)); }, [this] { reconnect(kReconnectUs); });
  write();
}

void ResendingClient::write() {
  if (data_ == nullptr || is_between_writes_) return;
  for (Call& open : calls_) {
    while (open.sent < open.commands.size()) {
      data_->send(open.commands[open.sent++]);
      if (habits_.write_gap_us == 0 || open.sent == open.commands.size()) continue;
      is_between_writes_ = true;
      return after(habits_.write_gap_us, [this] {
        is_between_writes_ = false;
        write();
      });
    }
  }
}

void ResendingClient::read_periodically() {
  if (data_ != nullptr) data_->set_reading(true);
  after(kReadingUs, [this] {
    if (data_ != nullptr) data_->set_reading(false);
    after(habits_.read_interval_us, [this] { read_periodically(); });
  });
}

void ResendingClient::take(resp::Value reply) {
  QUORIS_ASSERT(!calls_.empty());
  Call& oldest = calls_.front();
  oldest.replies.push_back(std::move(reply));
  if (oldest.replies.size() < oldest.commands.size()) return;
  const Call ended = std::move(oldest);
  calls_.pop_front();
  ended.done(ended.replies);
}

void ResendingClient::reconnect(uint64_t delay_us) {
  data_.reset();
  for (Call& open : calls_) {
    if (std::exchange(open.sent, 0) > 0) ++resends_;
    open.replies.clear();
  }
  after(delay_us, [this] { find_node(); });
}

}  // namespace quoris::sim
