#include "http/port.h"

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "http/connection.h"

namespace quoris::http {

Port::Port(Parts parts) : parts_(std::move(parts)) {}

Port::~Port() {
  parts_.timers.cancel(timer_);
  connections_.clear();
}

uint64_t Port::now_ms() const { return parts_.clock.monotonic_ns() / kNsPerMs; }

StreamHandler* Port::accept(std::unique_ptr<Stream> stream) {
  if (connections_.size() - sessions_ >= kUnusedMax) drop_unused();
  const uint64_t id = ++last_id_;
  auto connection = std::make_unique<Connection>(*this, id, std::move(stream));
  StreamHandler* const handler = connection.get();
  connections_.emplace(id, std::move(connection));
  schedule_look();
  return handler;
}

// Those that still get an answer stay as long as there are others.
void Port::drop_unused() {
  const auto is_unused = [](const auto& entry) { return !entry.second->has_session(); };
  const auto is_idle = [&](const auto& entry) {
    return is_unused(entry) && entry.second->is_idle();
  };
  auto oldest = std::ranges::find_if(connections_, is_idle);
  if (oldest == connections_.end()) oldest = std::ranges::find_if(connections_, is_unused);
  if (oldest != connections_.end()) connections_.erase(oldest);
}

void Port::remove(uint64_t id) { connections_.erase(id); }

bool Port::count_body(uint64_t before, uint64_t after) {
  body_bytes_ += after - before;
  return after <= before || body_bytes_ <= kBodiesMax * facts().body_max;
}

void Port::run_turn() {
  for (const uint64_t id : std::exchange(pumps_, {})) {
    const auto found = connections_.find(id);
    if (found != connections_.end()) found->second->pump();
  }
  parts_.node.run_turn();
  hear_sessions();
}

void Port::serve_while_busy() {
  for (auto next = connections_.begin(); next != connections_.end();) {
    const uint64_t id = next->first;
    next->second->read_now();  // may remove any connection
    next = connections_.upper_bound(id);
  }
  hear_sessions();
  std::erase_if(connections_, [](const auto& entry) { return entry.second->is_finished(); });
}

void Port::hear_sessions() {
  // Once per connection, as each call may convert a slice of a long reply.
  std::ranges::sort(news_);
  news_.erase(std::unique(news_.begin(), news_.end()), news_.end());
  for (const uint64_t id : std::exchange(news_, {})) {
    const auto found = connections_.find(id);
    if (found != connections_.end()) found->second->hear();
  }
}

bool Port::wants_turn() const {
  return !pumps_.empty() || !news_.empty() || parts_.node.wants_turn();
}

void Port::schedule_look() {
  if (timer_ != TimerId{0} || connections_.empty()) return;
  timer_ = parts_.timers.schedule(kUsPerSecond, [this] { look(); });
}

// Once a second: times that are up, and the next event for those who watch.
void Port::look() {
  timer_ = TimerId{0};
  const uint64_t now = now_ms();
  std::erase_if(connections_, [now](const auto& entry) { return !entry.second->look(now); });
  schedule_look();
}

}  // namespace quoris::http
