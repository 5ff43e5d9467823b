#include "server/connection/client_memory.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "server/connection/connections.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// A smaller limit is taken for this one, or nobody could connect and correct it.
constexpr uint64_t kLeastLimit = 128UL * 1024;

uint64_t limit_of(const SettingValues& values) {
  int64_t limit = values.maxmemory_clients;
  if (limit < 0) limit = static_cast<int64_t>(values.maxmemory / 100) * -limit;
  return limit == 0 ? 0 : std::max(static_cast<uint64_t>(limit), kLeastLimit);
}

}  // namespace

void ClientMemory::forget(const Session& session) { total_ -= session.counted_memory; }

void ClientMemory::settings_changed() {
  const uint64_t limit = limit_of(runtime_.values());
  if (limit == limit_) return;
  limit_ = limit;
  if (limit == 0) return;
  for (Session* session : connections_.clients().all()) count(*session);
}

void ClientMemory::count(Session& session) {
  if (session.closes_now()) return;
  // A follower can't be evicted, so other clients would be closed for its buffer.
  const size_t memory = session.is_follower ? 0 : session.memory();
  total_ += memory - std::exchange(session.counted_memory, memory);
  if (limit_ != 0 && total_ >= limit_) evict();
}

uint64_t ClientMemory::total() const {
  constexpr size_t kSummedSessionsMax = 256;
  if (connections_.clients().count() > kSummedSessionsMax) return total_;
  uint64_t bytes = 0;
  for (const Session* session : connections_.clients().all()) bytes += session->memory();
  return bytes;
}

void ClientMemory::evict() {
  std::vector<Session*> sessions = connections_.clients().all();
  std::erase_if(sessions, [](const Session* each) { return each->no_evict || each->closes_now(); });
  std::ranges::stable_sort(sessions, std::greater(), &Session::counted_memory);
  for (Session* session : sessions) {
    if (total_ < limit_) return;
    runtime_.log().write(LogLevel::notice,
                         "closing client id={} addr={}: it uses {} bytes, and all clients together "
                         "exceed maxmemory-clients",
                         raw(session->id()), session->stream().peer_address(),
                         session->counted_memory);
    ++runtime_.stats().evicted_clients;
    total_ -= std::exchange(session->counted_memory, 0);
    session->close_now();
  }
}

}  // namespace quoris::server
