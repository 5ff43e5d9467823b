#include "sim/check/idle_checker.h"

#include <fmt/format.h>

#include <map>
#include <string>
#include <utility>

#include "base/fault_point.h"
#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/message_order.h"
#include "monitoring/table_report.h"
#include "routing/shared_data.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

constexpr uint64_t kIdlePollUs = 70'000;
constexpr uint64_t kIdleWaitMaxUs = member::MessageOrder::kPartWaitUs + 10 * kUsPerSecond;
constexpr uint64_t kIdleRequestTimeoutUs = 400'000;

// By machine and name.
using TablesAboveIdle = std::map<std::pair<size_t, std::string_view>, TableSizes::Table>;

TablesAboveIdle tables_above_idle(World& world, bool has_keys) {
  TablesAboveIdle found;
  for (size_t i = 0; i < world.nodes(); ++i) {
    if (!world.machine(i).is_serving()) continue;
    const TableSizes tables = server::table_sizes(world.machine(i).node()->modules());
    for (const auto& [name, table] : tables.all()) {
      if (table.size > table.idle && !(has_keys && name == "keys")) found[{i, name}] = table;
    }
  }
  return found;
}

// With many partitions and a short interval, a primary always has a digest in flight.
void stop_anti_entropy(World& world) {
  for (size_t i = 0; i < world.nodes(); ++i) {
    if (!world.machine(i).is_serving()) continue;
    server::SharedData* const data = world.machine(i).node()->shared_data();
    if (data != nullptr) data->replication().set_anti_entropy_interval(0);
  }
}

}  // namespace

void IdleChecker::check_without_clients(uint64_t min_us) { await_idle_sizes(min_us, true); }

void IdleChecker::check_without_keys() {
  ScriptedClient& client = client_.emplace(world());
  for (size_t i = 0; i < world().nodes(); ++i) {
    if (!world().machine(i).is_serving()) continue;
    client.pin(i);
    client.send({{"FLUSHALL"}},
                [this](const Replies& replies) { is_flushed_ = replies[0].is_ok(); });
    while (!client.is_idle() && world().queue().run_next(UINT64_MAX)) {
    }
    client.reconnect();
    // A follower of another server refuses writes, for example.
    if (!is_flushed_) return;
    if (world().shares_data()) break;
  }
  QUORIS_REACHED("sim: tables are checked without keys");
  await_idle_sizes(0, false);
}

void IdleChecker::dismiss_clients() {
  for (size_t i = 0; i < world().nodes(); ++i) {
    if (!world().machine(i).is_serving()) continue;
    server::Node& node = *world().machine(i).node();
    for (server::Session* const session : node.connections().clients().all()) {
      if (!session->is_inner) session->close_now();
    }
    if (node.shared_data() == nullptr) continue;
    // Results are kept for a multiple of this timeout.
    node.shared_data()->replication().set_timeouts({.request_us = kIdleRequestTimeoutUs});
  }
}

// Expiry and heartbeats go on, so each table has to be idle once, not all at the same time.
void IdleChecker::await_idle_sizes(uint64_t min_us, bool has_keys) {
  const member::Timing drawn = member::installed_timing;
  member::installed_timing.uncertain_write_ttl_us = kUsPerSecond;
  member::installed_timing.value_cache_ttl_us = kUsPerSecond;
  dismiss_clients();
  EventQueue& queue = world().queue();
  const uint64_t until_us = queue.now_us() + kIdleWaitMaxUs;
  queue.run_until(queue.now_us() + min_us);
  TablesAboveIdle left = tables_above_idle(world(), has_keys);
  if (!left.empty()) stop_anti_entropy(world());
  while (!left.empty() && queue.now_us() < until_us && !queue.is_closed()) {
    queue.run_until(queue.now_us() + kIdlePollUs);
    TablesAboveIdle now = tables_above_idle(world(), has_keys);
    std::erase_if(now, [&left](const auto& one) { return !left.contains(one.first); });
    left = std::move(now);
  }
  member::installed_timing = drawn;
  if (queue.is_closed()) return;
  for (const auto& [where, table] : left) {
    complain(fmt::format("{} us: table {} of {} has size {}, but its idle size is {}",
                         queue.now_us(), where.second, world().machine(where.first).name(),
                         table.size, table.idle));
  }
}

}  // namespace quoris::sim
