#include "sim/scenarios/platform/fleet_clients.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "sim/cluster_looks.h"

namespace quoris::sim {

FleetClients::FleetClients(World& world, Fleet& fleet, Report complain)
    : world_(world),
      fleet_(fleet),
      complain_(std::move(complain)),
      rng_(world.rng_for("clients of the fleet")),
      lives_(world.nodes()) {
  std::set<PartitionIndex> covered;
  for (size_t i = 0; covered.size() < world.options().partitions; ++i) {
    const std::string key = fmt::format("fleet:{}", i);
    if (covered.insert(final_partition_of(world, key)).second) keys_.push_back(key);
  }
  for (size_t i = 0; i < world.nodes(); ++i) clients_.emplace_back(world).pin(i);
}

// A connection to an earlier process may be half open.
ScriptedClient& FleetClients::client_of(const Machine& machine) {
  const size_t index = machine.index();
  if (std::exchange(lives_[index], machine.lives()) != machine.lives()) clients_[index].reconnect();
  return clients_[index];
}

void FleetClients::start() {
  constexpr uint64_t kPauseMaxUs = 200'000;
  Machine& machine = *fleet_.members()[rng_.below(fleet_.members().size())];
  if (probe_readiness(machine).empty()) {
    push(machine, rng_.below(keys_.size()), [](const Replies& /*replies*/) {});
  }
  world_.queue().schedule(rng_.below(kPauseMaxUs), [this] { start(); });
}

void FleetClients::probe(Access access, const Report& done) {
  struct Progress {
    size_t open = 0;
    std::string error;
  };

  const auto progress = std::make_shared<Progress>();  // shared by the callbacks of all requests
  const ScriptedClient::Done count = [progress, done, access](const Replies& replies) {
    if (!replies[0].is_ok()) {
      progress->error = fmt::format("a {} through node {} fails with '{}'",
                                    access == Access::read ? "read" : "write", replies[0].node + 1,
                                    replies[0].value.text);
    }
    if (--progress->open == 0) done(progress->error);
  };
  for (const Machine* machine : fleet_.running()) {
    for (size_t list = 0; list < keys_.size(); ++list) {
      ++progress->open;
      access == Access::read ? read(*machine, list, count) : push(*machine, list, count);
    }
  }
}

void FleetClients::push(const Machine& machine, size_t list, const ScriptedClient::Done& done) {
  const size_t value = pushes_.size();
  pushes_.push_back({.list = list});
  client_of(machine).send({{"RPUSH", keys_[list], std::to_string(value)}},
                          [this, value, done](const Replies& replies) {
                            pushes_[value].outcome = replies[0].outcome;
                            pushes_[value].ended_us = replies[0].ended_us;
                            done(replies);
                          });
}

void FleetClients::read(const Machine& machine, size_t list, const ScriptedClient::Done& done) {
  client_of(machine).send({{"LRANGE", keys_[list], "0", "-1"}},
                          [this, list, done](const Replies& replies) {
                            if (replies[0].is_ok()) check(list, replies[0]);
                            done(replies);
                          });
}

void FleetClients::check(size_t list, const Reply& reply) {
  std::multiset<std::string> present;
  for (const resp::Value& item : reply.value.items) present.insert(item.text);
  for (size_t value = 0; value < pushes_.size(); ++value) {
    const Push& pushed = pushes_[value];
    if (pushed.list != list) continue;
    const size_t count = present.count(std::to_string(value));
    const bool is_due = pushed.outcome == Outcome::ok && pushed.ended_us < reply.sent_us;
    if (count == 0 ? !is_due : count == 1 && pushed.outcome != Outcome::refused) continue;
    return complain_(fmt::format("node {} has value {} of {} {} times; its push ended at {} us: {}",
                                 reply.node + 1, value, keys_[list], count, pushed.ended_us,
                                 name_of(pushed.outcome)));
  }
}

size_t FleetClients::acknowledged() const {
  return static_cast<size_t>(std::ranges::count(pushes_, Outcome::ok, &Push::outcome));
}

}  // namespace quoris::sim
