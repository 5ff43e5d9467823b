#include "sim/faults/careless_operator.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/units.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/operator_settings.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

constexpr uint64_t kWatchUs = 50 * kUsPerMs;
constexpr uint64_t kRetryUs = 300 * kUsPerMs;

// A node gets this long to find out by itself that it is no member any more.
constexpr uint64_t kFindOutUs = 5 * kUsPerSecond;

constexpr uint64_t kFactorMax = 5;

std::string word_of(NodeNumber number) { return fmt::to_string(raw(number)); }

}  // namespace

CarelessOperator::CarelessOperator(World& world, uint64_t until_us, OnDeparture on_departure)
    : world_(world),
      until_us_(until_us),
      on_departure_(std::move(on_departure)),
      rng_(world.rng_for("careless operator")),
      known_(world.nodes()) {
  world_.queue().schedule(0, [this] { watch(); });
}

// --- commands -----------------------------------------------------------------------------------

void CarelessOperator::send(std::optional<size_t> to, const Words& command,
                            ScriptedClient::Done done) {
  const auto idle = std::ranges::find_if(clients_, &ScriptedClient::is_idle);
  ScriptedClient& client = idle != clients_.end() ? *idle : clients_.emplace_back(world_);
  client.reconnect();
  client.pin(to);
  client.send(
      {command}, done ? std::move(done) : [](const Replies& /*replies*/) {});
}

void CarelessOperator::tell_leader(const Words& command) {
  const Machine* leader = leader_of(world_);
  send(leader == nullptr ? std::nullopt : std::optional(leader->index()), command);
}

void CarelessOperator::retry(size_t node, int tries, std::function<void()> again) {
  if (tries <= 1) return;
  const size_t keyspace = world_.machine(node).keyspace();
  world_.queue().schedule(kRetryUs, [this, node, keyspace, again = std::move(again)] {
    if (world_.now_us() < until_us_ && world_.machine(node).keyspace() == keyspace) again();
  });
}

void CarelessOperator::leave(size_t node, int tries) {
  const NodeNumber number = number_of(node);
  if (number == topology::kNoNode || known_[node].is_superseded) return;
  send(std::nullopt, {"CLUSTER", "LEAVE", word_of(number)}, [=, this](const Replies& replies) {
    if (!replies[0].is_ok()) retry(node, tries, [=, this] { leave(node, tries - 1); });
  });
}

void CarelessOperator::remove(size_t node, bool may_force, int tries) {
  const NodeNumber number = number_of(node);
  if (number == topology::kNoNode || known_[node].is_superseded) return;
  removed_.insert(number);
  for (Observer* observer : world_.observers()) {
    observer->on_removal(world_.machine(node));
    if (open_forces_ > 0) observer->on_discarded(number);
  }
  send(std::nullopt, {"CLUSTER", "REMOVE", word_of(number)}, [=, this](const Replies& replies) {
    if (replies[0].is_ok()) return;
    const bool is_costly = replies[0].value.text.ends_with(" FORCE");
    if (!is_costly) return retry(node, tries, [=, this] { remove(node, may_force, tries - 1); });
    if (may_force && world_.now_us() < until_us_) force(number);
  });
}

void CarelessOperator::force(NodeNumber number) {
  for (Observer* observer : world_.observers()) {
    for (const NodeNumber removed : removed_) observer->on_discarded(removed);
  }
  ++open_forces_;
  send(std::nullopt, {"CLUSTER", "REMOVE", word_of(number), "FORCE"},
       [this](const Replies& replies) {
         if (replies[0].outcome != Outcome::unknown) --open_forces_;
       });
}

void CarelessOperator::do_anything(size_t node) {
  const auto set = [&](std::string name, auto value) {
    send(node, {"CONFIG", "SET", std::move(name), fmt::format("{}", value)});
  };
  switch (rng_.below(10)) {
    case 0:
      return leave(node, 1);
    case 1:
      return remove(node, rng_.chance(300), 1);
    case 2:
      return send(node, {"CLUSTER", "CANCEL"});
    case 3:
      return send(node, {"CLUSTER", "JOIN"});  // takes the node's own LEAVE back
    case 4:
      return tell_leader({"CLUSTER", "FAILOVER", word_of(number_of(node))});
    case 5:
      return send(node, {"CLUSTER", "REBALANCE", rng_.chance(400) ? "PAUSE" : "RESUME"});
    case 6:
      return set("weight", rng_.between(1, topology::kWeightMax));
    case 7:
      return set("rack", fmt::format("rack{}", rng_.below(3)));
    default:
      return set("replication-factor", rng_.between(1, kFactorMax));
  }
}

// --- machines -----------------------------------------------------------------------------------

NodeNumber CarelessOperator::number_of(size_t node) {
  Machine& machine = world_.machine(node);
  Known& known = known_[node];
  if (known.keyspace != machine.keyspace()) known = {.keyspace = machine.keyspace()};
  const control::Control* control = machine.control();
  // A node that was removed before it had stored its admission joins again under a new number.
  if (control != nullptr && control->is_member() &&
      (control->number() != known.number ||
       topology::generation_of(control->boot()) != topology::generation_of(known.boot))) {
    known = {.keyspace = machine.keyspace(), .number = control->number(), .boot = control->boot()};
  }
  return known.number;
}

void CarelessOperator::watch() {
  world_.queue().schedule(kWatchUs, [this] { watch(); });
  const topology::ClusterMap* map = newest_map(world_);
  // Nodes that have just started know an older map, until a leader tells them what is committed.
  if (map == nullptr || map->version < seen_) return;
  seen_ = map->version;
  for (size_t node = 0; node < world_.nodes(); ++node) follow(node, *map);
  if (world_.now_us() >= std::max(until_us_, clean_up_us_)) clean_up(*map);
}

void CarelessOperator::follow(size_t node, const topology::ClusterMap& map) {
  Machine& machine = world_.machine(node);
  const NodeNumber number = number_of(node);
  if (number == topology::kNoNode) return;
  const BootNumber boot = known_[node].boot;
  const topology::Member* member = map.find(number);
  if (member != nullptr && topology::generation_of(member->boot) != topology::generation_of(boot))
    member = nullptr;
  if (member == nullptr && topology::joins_later(map, number, boot)) return;
  known_[node].is_superseded = member == nullptr && topology::reuses_numbers(map);
  // FORCE also gives up the members that the leader is vacating.
  if (member != nullptr && is_vacated(map, *member)) {
    removed_.insert(number);
    for (Observer* observer : world_.observers()) {
      if (open_forces_ > 0) observer->on_discarded(number);
    }
  }
  // A forgotten member rejoins by itself, and a vacated one stays if it returns.
  if (member == nullptr && topology::was_forgotten(map, number, boot)) return;
  const bool departs = member == nullptr || (member->departs && !is_vacated(map, *member));
  if (departs != machine.is_leaving()) {
    departs ? machine.expect_removal() : machine.expect_to_stay();
    on_departure_(node, departs);
  }
  if (member != nullptr || std::exchange(known_[node].is_dismissed, true)) return;
  world_.queue().schedule(kFindOutUs, [this, node, number, boot] {
    if (number_of(node) != number || known_[node].boot != boot) return;
    retired_[world_.machine(node).node_name()] = number;
    world_.machine(node).retire();
  });
}

void CarelessOperator::clean_up(const topology::ClusterMap& map) {
  clean_up_us_ = world_.now_us() + kRetryUs;
  if (topology::are_moves_paused(map)) tell_leader({"CLUSTER", "REBALANCE", "RESUME"});
  const Machine* leader = leader_of(world_);
  if (leader == nullptr) return;
  // A removed node that had not stored its admission may have been admitted again as it retired.
  for (const auto& [name, removed] : retired_) {
    const topology::Member* const again = map.find_name(name);
    if (again == nullptr || (again->number == removed && !topology::reuses_numbers(map))) continue;
    for (Observer* observer : world_.observers()) observer->on_retired_removal(again->number);
    tell_leader({"CLUSTER", "REMOVE", word_of(again->number)});
  }
  // All seeds of a newcomer may have left.
  for (size_t node = 0; node < world_.nodes(); ++node) {
    const control::Control* control = world_.machine(node).control();
    if (control == nullptr || control->is_member()) continue;
    send(node, {"CLUSTER", "JOIN", world_.network().address(leader->host()),
                fmt::to_string(Machine::kClusterPort)});
  }
}

}  // namespace quoris::sim
