#include "sim/scenarios/client_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sim/check/service_checker.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

bool is_expected_error(const Reply& reply) {
  static constexpr auto kCodes = std::to_array<std::string_view>(
      {"BUSY", "BUSYGROUP", "CLOSED", "EXECABORT", "LOADING", "MISCONF", "NOGROUP", "NOPRIMARY",
       "NOREPLICAS", "NOTSENT", "OOM", "TIMEOUT", "TRYAGAIN", "UNAVAILABLE", "UNCERTAIN"});
  return std::ranges::find(kCodes, reply.code()) != kCodes.end() || reply.value.text == kNoSuchKey;
}

}  // namespace

void ActivePeriod::add(const Reply& reply) {
  from_us = std::min(from_us, reply.sent_us);
  to_us = std::max(to_us, reply.ended_us);
}

size_t RecordedHistory::begin(const ScriptedClient& client, std::vector<Append> appends) {
  return add({.client = &client, .connection = client.connection(), .appends = std::move(appends)});
}

AppendHistory::Entry& RecordedHistory::end(size_t id, const Reply& reply) {
  period.add(reply);
  Entry& entry = at(id);
  entry.outcome = reply.outcome;
  entry.is_final = reply.code() == "UNCERTAIN";
  entry.node = reply.node;
  entry.life = reply.life;
  entry.sent_us = reply.sent_us;
  entry.ended_us = reply.ended_us;
  return entry;
}

void RecordedHistory::add_final(const Reply& reply, std::vector<Read> reads) {
  add({.outcome = reply.outcome,
       .node = reply.node,
       .life = reply.life,
       .sent_us = reply.sent_us,
       .ended_us = reply.ended_us,
       .reads = std::move(reads)});
}

std::string describe(const Reply& reply) {
  return fmt::format("node {}, sent at {} us, ended at {} us: {}", reply.node + 1, reply.sent_us,
                     reply.ended_us, reply.is_ok() ? "ok" : reply.code());
}

bool ClientScenario::is_idle() const {
  return auditor_.is_idle() && std::ranges::all_of(clients_, &ScriptedClient::is_idle);
}

void ClientScenario::send(ScriptedClient& client, const std::vector<Words>& commands,
                          ScriptedClient::Done done, uint64_t timeout_us) {
  auto check = [this, done = std::move(done)](const Replies& replies) {
    for (const Reply& reply : replies) {
      if (reply.is_ok() || is_expected_error(reply) || is_predicted_error(reply)) continue;
      complain(fmt::format("unexpected error '{}' ({})", reply.value.text, describe(reply)));
    }
    done(replies);
  };
  client.send(commands, std::move(check), timeout_us);
}

void ClientScenario::pause(ScriptedClient& client, uint64_t pause_us_max, Step step) {
  client.after(client.rng().between(1, pause_us_max), [this, step = std::move(step)] {
    if (!is_finished()) step();
  });
}

void ClientScenario::repeat(ScriptedClient& client, uint64_t pause_us_max, Step step) {
  pause(client, pause_us_max, [this, &client, pause_us_max, step = std::move(step)] {
    step();
    repeat(client, pause_us_max, step);
  });
}

void ClientScenario::read_at_end(const std::vector<Words>& reads, ScriptedClient::Done done) {
  auditor_.send_until_ok(reads, [this, done = std::move(done)](const Replies& replies) {
    const auto failed = std::ranges::find_if_not(replies, &Reply::is_ok);
    if (failed == replies.end()) return done(replies);
    complain(
        fmt::format("a final read fails with '{}' ({})", failed->value.text, describe(*failed)));
  });
}

void ClientScenario::complain_unless_lost(std::string_view key, const ActivePeriod& period,
                                          const std::string& violation) {
  if (violation.empty()) return;
  if (const topology::ClusterMap* const map = newest_map(world())) {
    const PartitionIndex partition = map->partition_of(final_slot_of(world(), key));
    if (context().losses.excuses_period(partition, period.from_us, period.to_us)) return;
  }
  complain(fmt::format("{}: {}", key, violation));
}

void ClientScenario::complain_unless_partial(std::string_view key, const ActivePeriod& period,
                                             const std::string& violation) {
  if (const topology::ClusterMap* const map = newest_map(world())) {
    const PartitionIndex partition = map->partition_of(final_slot_of(world(), key));
    if (context().losses.excuses_tear(partition, period.from_us)) return;
  }
  complain(violation);
}

bool ClientScenario::check_history(std::string_view key, const RecordedHistory& history) {
  if (const std::string violation = history.check_at_most_once(); !violation.empty()) {
    complain(fmt::format("{}: {}", key, violation));
    return false;
  }
  const std::string violation = history.check_order();
  complain_unless_lost(key, history.period, violation);
  return violation.empty();
}

std::optional<size_t> ClientScenario::primary_of(std::string_view key) {
  const topology::ClusterMap* const map = newest_map(world());
  if (map == nullptr || map->partitions.empty()) return std::nullopt;
  const PartitionIndex partition = map->partition_of(final_slot_of(world(), key));
  const Machine* const machine = machine_of(world(), map->partitions[raw(partition)].primary.node);
  return machine == nullptr ? std::nullopt : std::optional(machine->index());
}

uint64_t ClientScenario::undelayed_since_us() const {
  const SimOptions& options = context().options;
  return std::max(context().service.calm_since_us(),
                  options.has_fault_points ? options.quiet_at_us() + Disturbances::kGraceUs : 0);
}

// The transaction may have to wait for the batch before its own.
uint64_t ClientScenario::transaction_us_max() const {
  constexpr uint64_t kHops = 30;
  constexpr uint64_t kDiskJobs = 20;
  const SimOptions& options = context().options;
  return kHops * (options.link.latency_us + options.link.jitter_us) +
         kDiskJobs * options.disk_latency_us;
}

void ClientScenario::roam(ScriptedClient& client, const Replies& replies) {
  const bool has_failed = !std::ranges::all_of(replies, &Reply::is_ok);
  if (client.rng().chance(has_failed ? 200 : 5)) client.reconnect();
}

// ALL is rare, because it fails whenever a replica is missing.
std::string ClientScenario::linearizable_level(SimRng& rng) {
  if (rng.chance(100)) return "ALL";
  return rng.chance(500) ? "QUORUM" : "STRONG";
}

Words ClientScenario::linearizable_levels(SimRng& rng) {
  return {"CONSISTENCY", "READ", linearizable_level(rng), "WRITE", linearizable_level(rng)};
}

}  // namespace quoris::sim
