#include "server/runtime/formation_gate.h"

#include <utility>

#include "base/assert.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/formation.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// The longest time that commands wait. It is several times the founder's wait, and is reached only
// if no node joins a lone founder, or if the new cluster has lost its leader.
constexpr uint64_t kFormationHoldNs = 10 * kNsPerSecond;

}  // namespace

bool uses_data(const command::CommandSpec& spec) {
  return spec.handler != nullptr || spec.has(command::write) || saves_data(spec);
}

bool saves_data(const command::CommandSpec& spec) {
  return spec.has(command::no_async_loading) && !spec.has(command::stale);
}

bool runs_at_level(const command::Command& command, std::span<const std::string_view> arguments) {
  return command.has(command::sets_levels) && arguments.size() > 2 &&
         parse_level(arguments[1]).has_value();
}

FormationGate::State FormationGate::state_by_map() {
  if (runtime_.is_newcomer()) return State::refusing;
  const topology::ClusterMap& map = runtime_.cluster()->map();
  if (!topology::is_forming(map)) return State::open;
  if (topology::expected_members(map) > 1) return State::refusing;
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  if (!holds_until_ns_) holds_until_ns_ = now_ns + kFormationHoldNs;
  return now_ns < *holds_until_ns_ ? State::holding : State::refusing;
}

bool FormationGate::follow_map() {
  const State before = std::exchange(state_, state_by_map());
  QUORIS_ASSERT(before != State::open);
  runtime_.gate().set(GateReason::founding, state_ == State::holding);
  runtime_.gate().set(GateReason::forming, state_ == State::refusing);
  return before == State::holding && state_ != before;
}

}  // namespace quoris::server
