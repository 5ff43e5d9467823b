#include "sim/scenarios/platform/fleet_indexes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "search/engine/state.h"
#include "search/memory_account.h"
#include "server/storage/indexing.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

constexpr int64_t kFleetDocuments = 40;

std::vector<Words> fleet_documents() {
  std::vector<Words> commands;
  commands.reserve(kFleetDocuments);
  for (int64_t i = 0; i < kFleetDocuments; ++i)
    commands.push_back({"HSET", fmt::format("page:{}", i), "text", fmt::format("common w{}", i)});
  return commands;
}

}  // namespace

void FleetIndexes::create(Platform& platform, FleetClients& clients, Trouble trouble) {
  const std::string_view point =
      trouble == Trouble::lag ? search::kStalledBuildPoint : search::kIndexRefusalPoint;
  await_success(fleet_documents());
  steps_.then(
      [this, point, trouble] { fault_points_.set_forced(point, trouble != Trouble::none); });
  await_success({{"FT._CREATEIFNX", "pages", "PREFIX", "1", "page:", "SCHEMA", "text", "TEXT"}});
  steps_.then([this, &clients] {
    fleet_.note_harmless(*fleet_.members().front(), "has created an index");
    clients.set_query({"FT.SEARCH", "pages", "common", "LIMIT", "0", "0", "TIMEOUT", "4000"},
                      [this](const Reply& reply) { return fault_in(reply); });
  });
  if (trouble != Trouble::none) {
    // Long enough for a query to time out if the verdicts stay green.
    steps_.sleep(2 * GreenChecker::kSteadyUs);
    platform.await_all_ready();
    if (trouble == Trouble::failure) steps_.then([&platform] { platform.restart(); });
    platform.await_service(FleetClients::Access::write);
  }
  steps_.then([this, point] {
    fault_points_.set_forced(point, false);
    alternate_stalls(false);
  });
}

void FleetIndexes::await_success(const std::vector<Words>& commands) {
  steps_.await([this, commands] {
    if (std::exchange(has_succeeded_, false)) return std::string();
    if (client_.is_idle()) {
      client_.send(commands, [this](const Replies& replies) {
        has_succeeded_ = std::ranges::all_of(replies, &Reply::is_ok);
      });
    }
    return commands[0][0] + " does not succeed";
  });
}

// A stalled node tries again after a second.
void FleetIndexes::alternate_stalls(bool stalls) {
  fault_points_.set_forced(search::kStalledBuildPoint, stalls);
  world().queue().schedule(stalls ? client_.rng().below(3 * kUsPerSecond) : 1'200 * kUsPerMs,
                           [this, stalls] { alternate_stalls(!stalls); });
}

std::string FleetIndexes::fault_in(const Reply& reply) const {
  const std::vector<resp::Value>& items = reply.value.items;
  if (!items.empty() && items[0].integer == kFleetDocuments) return {};
  // Random power cuts may lose documents, and the definition.
  if (fleet_.has_risked_logs() && (reply.is_ok() || reply.value.text.ends_with("no such index")))
    return {};
  return fmt::format("a query through node {} {}", reply.node + 1,
                     reply.is_ok() ? "misses documents" : "fails with " + reply.value.text);
}

void FleetIndexes::on_turn(Machine& machine) {
  uint64_t& ready_life = ready_lives_[machine.index()];
  if (ready_life == machine.lives() || replicator_of(machine) == nullptr ||
      !probe_readiness(machine).empty()) {
    return;
  }
  ready_life = machine.lives();
  const auto& indexes = machine.node()->storage().indexing().engine().state().indexes.live();
  // A later serial belongs to the retry of a failed build.
  const auto is_unbuilt = [](const auto& one) {
    return one.second->serial() == 1 && !one.second->was_built();
  };
  if (std::ranges::none_of(indexes, is_unbuilt)) return;
  complain(fmt::format("{} us: {} is ready before its index is built", world().now_us(),
                       machine.name()));
}

}  // namespace quoris::sim
