#include "routing/blocking/worker_pools.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/units.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// The longest pause between the attempts of an idle pool. A longer one locks the keys less often,
// but clients count as blocked later. The pause is also at most a tenth of the command's timeout.
constexpr uint64_t kPoolPauseMs = 100;

size_t large_pool_size() { return QUORIS_LIMIT("server: every worker pool is large", 16U, 1U); }

bool has_room(const WorkerPools::Pool& pool) {
  return pool.attempts < pool.attempts_max ||
         pool.blocked + pool.attempts + pool.queued.size() < large_pool_size();
}

void resume_first(WorkerPools::Pool& pool) { pool.queued.extract(pool.queued.begin()).mapped()(); }

}  // namespace

bool WorkerPools::Pool::has_many_blocked() const { return blocked >= large_pool_size(); }

uint64_t WorkerPools::now_us() const { return runtime_.env().clock.monotonic_ns() / kNsPerUs; }

WorkerPools::Pool& WorkerPools::join(std::string name) {
  auto& [kept_name, pool] = *pools_.try_emplace(std::move(name)).first;
  pool.name = kept_name;
  return pool;
}

uint64_t WorkerPools::pause_left_us(const Pool& pool) const {
  // An attempt is a write.
  if (runtime_.gate().holds(GateAction::client_write)) return kPoolPauseMs * kUsPerMs;
  if (!pool.has_many_blocked()) return 0;
  return pool.paused_until_us - std::min(pool.paused_until_us, now_us());
}

std::function<void()>* WorkerPools::enqueue(Pool& pool, uint64_t ticket) {
  if (pool.queued.empty() && has_room(pool) && pause_left_us(pool) == 0) return nullptr;
  std::function<void()>& resume = pool.queued[ticket];
  update(pool);
  return &resume;
}

void WorkerPools::end_attempt(Pool& pool, const BlockingAnswer* answer, uint64_t last_ticket) {
  --pool.attempts;
  if (answer == nullptr || !answer->waits) {
    // A failure takes seconds, so the queued clients must not meet it one after the other.
    pool.attempts_max += answer == nullptr ? pool.queued.size() : 1;
    pool.paused_until_us = 0;
    return update(pool);
  }
  const auto timeout_ms = static_cast<uint64_t>(answer->timeout_ms);
  const uint64_t pause_ms =
      timeout_ms == 0 ? kPoolPauseMs : std::min(kPoolPauseMs, timeout_ms / 10);
  pool.attempts_max = 1;
  pool.paused_until_us = now_us() + pause_ms * kUsPerMs;
  pool.shared_answer = answer;
  while (!pool.queued.empty() && pool.queued.begin()->first <= last_ticket) {
    QUORIS_REACHED("server: workers share a first attempt");
    resume_first(pool);
  }
  pool.shared_answer = nullptr;
  update(pool);
}

void WorkerPools::unblock(Pool& pool) {
  if (pool.blocked-- == large_pool_size()) {
    runtime_.env().timers.cancel(std::exchange(pool.timer, TimerId{0}));  // the pause ends
  }
  update(pool);
}

void WorkerPools::update(Pool& pool) {
  if (pool.timer != TimerId{0}) return;
  if (pool.queued.empty()) {
    if (pool.blocked == 0 && pool.attempts == 0) pools_.erase(pools_.find(pool.name));
    return;
  }
  if (!has_room(pool)) return;
  pool.timer = runtime_.env().timers.schedule(pause_left_us(pool), [this, &pool] {
    pool.timer = TimerId{0};
    while (!pool.queued.empty() && has_room(pool) && pause_left_us(pool) == 0) resume_first(pool);
    update(pool);
  });
}

}  // namespace quoris::server
