#include "sim/clients/scripted_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/append_format.h"
#include "base/fault_point.h"

namespace quoris::sim {

namespace {

// A client whose connection failed learns of it this much later, so that it cannot spin.
constexpr uint64_t kFailureDelayUs = 20'000;
constexpr uint64_t kRetryDelayUs = 500'000;

bool are_all_ok(const Replies& replies) { return std::ranges::all_of(replies, &Reply::is_ok); }

}  // namespace

std::string_view Reply::code() const {
  if (value.kind != resp::Value::Kind::error) return {};
  return std::string_view(value.text).substr(0, value.text.find(' '));
}

ScriptedClient::ScriptedClient(World& world)
    : world_(world),
      index_(world.next_client_index()),
      rng_(world.rng_for(fmt::format("scripted client {}", index_))),
      clock_(world.queue()),
      timers_(world.queue(), clock_),
      loop_(world.queue(), clock_),
      host_(world.network().add_host(fmt::format("10.2.{}.{}", index_ / 250, index_ % 250 + 1),
                                     loop_)) {}

ScriptedClient::~ScriptedClient() = default;

void ScriptedClient::send(const std::vector<Words>& commands, Done done, uint64_t timeout_us) {
  if (commands.empty()) return after(0, [done = std::move(done)] { done({}); });
  if (stream_ == nullptr) connect();
  enqueue(commands, std::move(done), timeout_us);
  flush();
}

void ScriptedClient::send_until_ok(const std::vector<Words>& commands, Done done, int tries) {
  const auto retry = [this, commands, done = std::move(done), tries](const Replies& replies) {
    if (tries <= 1 || are_all_ok(replies)) return done(replies);
    reconnect();
    ++retries_;
    after(kRetryDelayUs, [this, commands, done, tries] {
      --retries_;
      send_until_ok(commands, done, tries - 1);
    });
  };
  // Through a tiny window, hundreds of reads go a few at a time.
  const bool is_long = commands.size() > 200;
  send(commands, retry,
       kTimeoutUs * (is_long ? QUORIS_LIMIT("overload: a tiny window", 1U, 3U) : 1U));
}

void ScriptedClient::after(uint64_t delay_us, std::function<void()> callback) {
  static_cast<void>(timers_.schedule(delay_us, std::move(callback)));
}

void ScriptedClient::set_reading(bool is_reading) {
  if (!std::exchange(is_reading_, is_reading)) progress_us_ = world_.now_us();
  if (is_reading && is_connected_) stream_->resume_reading();
}

void ScriptedClient::connect() {
  node_ = pinned_ ? *pinned_ : world_.random_node(rng_);
  parser_ = resp::ReplyParser();
  has_used_all_ = false;
  const std::string& address = world_.network().address(world_.machine(node_).host());
  stream_ = world_.network().transport(host_).connect(
      {.host = address, .port = Machine::kClientPort}, *this);
  if (setup_.empty()) return;
  const auto check = [this, connection = connection_](const Replies& replies) {
    if (connection == connection_ && !are_all_ok(replies)) hang_up("CLOSED after a failed setup");
  };
  enqueue(setup_, check, kTimeoutUs);
}

void ScriptedClient::enqueue(const std::vector<Words>& commands, Done done, uint64_t timeout_us) {
  Words names;
  for (const Words& words : commands) {
    names.push_back(words.front());
    if (words.front() == "CONSISTENCY" && std::ranges::count(words, "ALL") > 0)
      has_used_all_ = true;
    append_format(unsent_, "*{}\r\n", words.size());
    for (const std::string& word : words) {
      append_format(unsent_, "${}\r\n{}\r\n", word.size(), word);
    }
  }
  open_.push_back({.names = std::move(names),
                   .replies = {},
                   .done = std::move(done),
                   .sent_us = world_.now_us(),
                   .timeout_us = timeout_us});
  if (open_.size() == 1) arm_deadline();
}

void ScriptedClient::flush() {
  if (!is_connected_ || unsent_.empty()) return;
  ByteChain bytes;
  bytes.append(std::exchange(unsent_, {}));
  stream_->write(std::move(bytes));
}

void ScriptedClient::arm_deadline() {
  timers_.cancel(deadline_);
  if (open_.empty()) return;
  deadline_ = timers_.schedule(open_.front().timeout_us, [this] { hang_up("TIMEOUT"); });
}

void ScriptedClient::on_connected() {
  is_connected_ = true;
  life_ = world_.machine(node_).lives();
  flush();
}

void ScriptedClient::on_failed(const Error& /*error*/) { hang_up("NOTSENT"); }

void ScriptedClient::on_closed() { hang_up("CLOSED by the node"); }

void ScriptedClient::on_read(size_t count) {
  parser_.feed({buffer_.data(), count});
  const uint64_t connection = connection_;
  while (connection == connection_) {
    Result<std::optional<resp::Value>> value = parser_.next();
    if (!value) return hang_up("CLOSED after bytes that are no reply");
    if (!*value) return;
    take(std::move(**value));
  }
}

void ScriptedClient::take(resp::Value value) {
  if (on_message_ && value.items.size() == 3 && value.items[0].text == "message") {
    return on_message_(value.items[2].text);
  }
  if (open_.empty()) return hang_up("CLOSED after a reply that nobody asked for");
  Open& open = open_.front();
  Reply reply{.outcome = Outcome::ok,
              .value = std::move(value),
              .node = node_,
              .life = life_,
              .sent_us = open.sent_us,
              .ended_us = world_.now_us()};
  if (!reply.code().empty()) {
    reply.outcome = reply.code() == "UNCERTAIN" ? Outcome::unknown : Outcome::refused;
  }
  report(reply.is_ok() ? std::string_view() : reply.value.text);
  open.replies.push_back(std::move(reply));
  if (open.replies.size() < open.names.size()) return;
  const Open complete = std::move(open);
  open_.pop_front();
  arm_deadline();
  complete.done(complete.replies);
}

// Tells the observers how the oldest open command has ended.
void ScriptedClient::report(std::string_view error) {
  const Open& open = open_.front();
  const ReplyEvent event{.node = node_,
                         .command = open.names[open.replies.size()],
                         .error = error,
                         .sent_us = open.sent_us,
                         .awaited_since_us = std::max(open.sent_us, progress_us_),
                         .may_wait = may_wait_,
                         .is_at_all = has_used_all_};
  progress_us_ = world_.now_us();
  for (Observer* observer : world_.observers()) observer->on_client_reply(event);
}

void ScriptedClient::hang_up(std::string_view why) {
  if (stream_ == nullptr) return;
  // After a power cut a connection stays half open, however long ago the node has restarted.
  const bool is_half_open = is_connected_ && life_ != world_.machine(node_).lives();
  if (!open_.empty() && is_reading_ && !is_half_open && !expects_disconnects_) report(why);
  const bool was_sent = std::exchange(is_connected_, false);
  stream_.reset();
  unsent_.clear();
  ++connection_;
  timers_.cancel(deadline_);
  for (Open& open : std::exchange(open_, {})) {
    const Reply missing{.outcome = was_sent ? Outcome::unknown : Outcome::refused,
                        .value = {.kind = resp::Value::Kind::error,
                                  .text = std::string(was_sent ? why : "NOTSENT")},
                        .node = node_,
                        .sent_us = open.sent_us,
                        .ended_us = world_.now_us()};
    open.replies.resize(open.names.size(), missing);
    ++retries_;
    after(kFailureDelayUs, [this, open = std::move(open)] {
      --retries_;
      open.done(open.replies);
    });
  }
}

}  // namespace quoris::sim
