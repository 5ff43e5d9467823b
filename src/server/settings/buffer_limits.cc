#include "server/settings/buffer_limits.h"

#include <algorithm>

namespace quoris::server {
namespace {

// Smaller buffers would slow a node down, and save little beside the program itself.
constexpr uint64_t kHeadroomMin = 64 * kMiB;
constexpr uint64_t kHeadroomMax = uint64_t{1} << 50;

// Returns the memory that the process really has besides its keys. Limits that cost speed follow
// this, so that a small `maxmemory` on a large machine doesn't tighten them.
uint64_t spare_memory(const SettingValues& values) {
  const uint64_t limit = values.memory_limit;
  if (limit == 0) return kHeadroomMax;
  const bool limits_keys = values.maxmemory != 0 && values.maxmemory <= limit;
  return std::clamp(limits_keys ? limit - values.maxmemory : limit / 4, kHeadroomMin, kHeadroomMax);
}

uint64_t headroom_of(const SettingValues& values) {
  const uint64_t spare = spare_memory(values);
  return values.maxmemory == 0 ? spare : std::clamp(values.maxmemory / 3, kHeadroomMin, spare);
}

bool may_keep_reserve(const SettingValues& values) {
  return values.maxmemory_policy != EvictionPolicy::noeviction &&
         spare_memory(values) < values.maxmemory;
}

}  // namespace

BufferLimits buffer_limits(const SettingValues& values) {
  const uint64_t headroom = headroom_of(values);
  const auto share = [headroom](uint64_t one_in, uint64_t mib_max) {
    return std::min(headroom / one_in, mib_max * kMiB);
  };
  uint64_t resident = values.memory_limit == 0 ? kHeadroomMax : values.memory_limit;
  if (values.maxmemory != 0) {
    resident = std::min(resident, std::min(values.maxmemory, kHeadroomMax) + headroom);
  }
  // Merged tombstones lose hints, which these levels store.
  const bool expects_hints = values.consistency.write <= Level::one;
  return {.resident = resident,
          .headroom = headroom,
          .backlog = values.repl_backlog_size,
          .peer_buffer = values.replication_buffer_limit,
          .journal_lag = share(32, 16),
          .spools = values.replication_buffer_limit,
          .tombstones = expects_hints ? 48 * kMiB : share(64, 48),
          .requests = share(16, 32),
          .staging = share(32, 8),
          .exports = share(32, 16),
          .log_sync = share(32, 32),
          .log = std::min(spare_memory(values) / 8, 64 * kMiB),
          .free_pages = share(32, 16),
          .buffers = spare_memory(values) * 2 / 5,
          .reserve = may_keep_reserve(values) ? values.maxmemory / 6 : 0};
}

// A `maxmemory` above the recommended three quarters is the operator's choice, and adds nothing.
uint64_t initial_reserve(const SettingValues& values) {
  constexpr uint64_t kCopiesOfValue = 3;
  const uint64_t limit = values.memory_limit;
  const uint64_t code_and_buffers = 24 * kMiB + limit / 16;
  const uint64_t peak =
      std::min(values.maxmemory, limit / 4 * 3) + code_and_buffers + limit / 20 * kCopiesOfValue;
  return peak - std::min(peak, limit);
}

uint64_t wait_registrations_limit(const SettingValues& values) {
  return std::min(spare_memory(values) / 64, 4 * kMiB);
}

void derive_memory_defaults(SettingValues& values,
                            const std::function<bool(std::string_view name)>& is_explicit) {
  static const SettingValues largest;
  const auto derive = [&](std::string_view name, auto field, auto share) {
    if (!is_explicit(name)) values.*field = std::min(share, largest.*field);
  };
  const uint64_t headroom = headroom_of(values);
  derive("repl-backlog-size", &SettingValues::repl_backlog_size, headroom / 16);
  // A very small node lacks the assumed headroom, and its primary holds replies for each peer.
  const uint64_t peer_max =
      values.memory_limit == 0 ? kHeadroomMax : std::max(values.memory_limit / 16, 2 * kMiB);
  derive("replication-buffer-limit", &SettingValues::replication_buffer_limit,
         std::min(headroom / 8, peer_max));
  const uint64_t waste = values.maxmemory == 0 ? kHeadroomMax : spare_memory(values) / 10;
  const auto percent = static_cast<int64_t>(100 * waste / std::max<uint64_t>(values.maxmemory, 1));
  derive("active-defrag-ignore-bytes", &SettingValues::active_defrag_ignore_bytes, waste);
  derive("active-defrag-threshold-lower", &SettingValues::active_defrag_threshold_lower,
         std::max<int64_t>(percent, 3));
}

SettingValues defaults_beside(const SettingValues& values) {
  SettingValues defaults;
  defaults.maxmemory = values.maxmemory;
  defaults.memory_limit = values.memory_limit;
  derive_memory_defaults(defaults, [](std::string_view) { return false; });
  defaults.maxmemory = 0;
  defaults.memory_limit = values.usable_memory;
  return defaults;
}

}  // namespace quoris::server
