#include "access/rates.h"

#include <algorithm>

#include "base/units.h"

namespace quoris::access {

namespace {

constexpr uint64_t kHeldNs = kNsPerSecond;

uint64_t next_full(uint64_t full_at_ns, uint64_t now_ns, uint64_t per_second) {
  return std::max(full_at_ns, now_ns) + kNsPerSecond / per_second;
}

}  // namespace

uint64_t Rate::wait_ns(uint64_t now_ns, uint64_t per_second) const {
  const uint64_t next = next_full(full_at_ns_, now_ns, per_second);
  return next > now_ns + kHeldNs ? next - now_ns - kHeldNs : 0;
}

void Rate::count(uint64_t now_ns, uint64_t per_second) {
  full_at_ns_ = next_full(full_at_ns_, now_ns, per_second);
}

Rate& Rates::of(std::string_view name, uint64_t now_ns) {
  const auto known = rates_.find(name);
  if (known != rates_.end()) return known->second;
  if (rates_.size() >= kKeptMax) {
    prune(now_ns);
    if (rates_.size() >= kKeptMax) return shared_;
  }
  return rates_[std::string(name)];
}

void Rates::prune(uint64_t now_ns) {
  std::erase_if(rates_, [now_ns](const auto& each) { return each.second.is_full(now_ns); });
}

}  // namespace quoris::access
