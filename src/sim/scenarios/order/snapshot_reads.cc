// Scenarios: MGET shows only states that have existed, and pipelined reads never go back in time.
//
// A writer sets the keys of a chain in turn to 1, 2, 3 and so on, and waits for each reply. So the
// highest value in a snapshot determines all others, and is a lower bound for all later reads.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "base/text.h"
#include "cluster/data/transport/peers.h"
#include "sim/scenarios/client_scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class ChainScenario : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  void start() override {
    ScriptedClient& writer = add_client();
    writer.set_setup({{"CONSISTENCY", "QUORUM"}});
    for (const char* level : {"QUORUM", "QUORUM", "STRONG"}) {
      readers_.emplace_back(&add_client())->set_setup(reader_setup(level));
    }
    repeat(writer, kPauseMaxUs, [this, &writer] {
      if (!writer.is_idle()) return;
      Chain& chain = chains_.emplace_back();
      for (size_t i = 0; i < kKeys; ++i)
        chain.keys.push_back(fmt::format("snapshot:{}:{}", chains_.size(), i));
      write(writer, chain, 1);
    });
  }

 protected:
  static constexpr size_t kKeys = 3;
  static constexpr uint64_t kDepthMax = 5;

  struct Chain {
    Words keys;
    ActivePeriod period = {};
  };

  [[nodiscard]] virtual std::vector<Words> reader_setup(const char* level) const {
    return {{"CONSISTENCY", level}};
  }

  virtual void read(ScriptedClient& client, Chain& chain) = 0;

 private:
  static constexpr size_t kWrites = 12;
  static constexpr uint64_t kPauseMaxUs = 400'000;

  // A chain ends at its first error, because that write may take effect at any time.
  void write(ScriptedClient& client, Chain& chain, size_t value) {
    ScriptedClient& reader = *readers_[client.rng().below(readers_.size())];
    if (reader.is_idle()) read(reader, chain);
    send(client, {{"SET", chain.keys[value % kKeys], std::to_string(value)}},
         [this, &client, &chain, value](const Replies& replies) {
           chain.period.add(replies[0]);
           if (!replies[0].is_ok() || value == kWrites || is_finished())
             return roam(client, replies);
           write(client, chain, value + 1);
         });
  }

  std::vector<ScriptedClient*> readers_;
  std::deque<Chain> chains_;
};

class SnapshotReadsScenario final : public ChainScenario {
 public:
  using ChainScenario::ChainScenario;

  [[nodiscard]] std::string_view name() const override { return "snapshot-reads"; }

 private:
  void read(ScriptedClient& client, Chain& chain) override {
    Words mget = {"MGET"};
    mget.insert(mget.end(), chain.keys.begin(), chain.keys.end());
    const bool is_interleaved = client.rng().chance(300);
    std::vector<Words> commands;
    for (uint64_t left = client.rng().between(1, kDepthMax); left > 0; --left) {
      commands.push_back(mget);
      if (is_interleaved) commands.push_back({"GET", chain.keys[0]});
    }
    send(client, commands, [this, &client, &chain, is_interleaved](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); i += is_interleaved ? 2 : 1) {
        chain.period.add(replies[i]);
        if (replies[i].is_ok()) check(chain, replies[i]);
      }
      roam(client, replies);
    });
  }

  void check(const Chain& chain, const Reply& mget) {
    std::vector<uint64_t> values;
    values.reserve(kKeys);
    for (const resp::Value& item : mget.value.items)
      values.push_back(parse_uint64(item.text).value_or(0));
    if (values.size() != kKeys)
      return complain("MGET gives a wrong number of values: " + describe(mget));
    const uint64_t newest = std::ranges::max(values);
    for (uint64_t value = newest; value > 0 && value + kKeys > newest; --value) {
      if (values[value % kKeys] == value) continue;
      complain_unless_lost(
          chain.keys[value % kKeys], chain.period,
          fmt::format("MGET shows write {} without write {} ({})", newest, value, describe(mget)));
    }
  }
};

// A run that is not validated fails here if one primary gets its part late.
class ReadRunsScenario final : public ChainScenario {
 public:
  using ChainScenario::ChainScenario;

  [[nodiscard]] std::string_view name() const override { return "read-runs"; }

 private:
  [[nodiscard]] std::vector<Words> reader_setup(const char* level) const override {
    return {{"CONSISTENCY", level}, {"CONSISTENCY", "ORDER", "STRICT"}};
  }

  // Each key is read both before and after each other one.
  void read(ScriptedClient& client, Chain& chain) override {
    std::vector<Words> commands;
    for (uint64_t i = 0, count = kKeys * client.rng().between(2, kDepthMax); i < count; ++i)
      commands.push_back({"GET", chain.keys[i % kKeys]});
    send(client, commands, [this, &client, &chain](const Replies& replies) {
      for (const Reply& reply : replies) chain.period.add(reply);
      check(chain, replies);
      roam(client, replies);
    });
  }

  void check(const Chain& chain, const Replies& replies) {
    uint64_t newest = 0;
    size_t newest_key = 0;
    for (size_t i = 0; i < replies.size(); ++i) {
      if (!replies[i].is_ok()) continue;
      const size_t key = i % kKeys;
      const uint64_t value = parse_uint64(replies[i].value.text).value_or(0);
      // The key's next write is the first that this read has missed.
      const uint64_t missed = value == 0 && key != 0 ? key : value + kKeys;
      if (missed <= newest) {
        complain_unless_lost(
            chain.keys[key], chain.period,
            fmt::format("a read of {} misses write {}, behind one of {} that shows "
                        "write {} ({})",
                        chain.keys[key], missed, chain.keys[newest_key], newest,
                        describe(replies[i])));
      }
      if (value <= newest) continue;
      newest = value;
      newest_key = key;
    }
  }
};

// Runs need a client's node that lacks some replicas.
void configure_read_runs(SimRng& rng, SimOptions& options) {
  if (!options.is_given("nodes")) options.nodes = rng.between(5, 6);
  if (!options.is_given("replication-factor")) options.replication_factor = 3;
  if (!options.is_given("partitions")) options.partitions = 16;
  if (!options.is_given("faults")) options.fault_kinds.clear();
  if (rng.chance(400)) {
    for (const FaultKind kind : {FaultKind::slow_link, FaultKind::pause, FaultKind::kill})
      add_fault(options, kind);
  }
  options.link.latency_us = rng.between(200, 1'000);
  options.disk_latency_us = rng.between(200, 1'000);
  options.has_fault_points = true;
  options.favoured_fault_points.push_back(data::kLateFramesPoint);
}

}  // namespace

extern constexpr ScenarioRow kReadRunsScenario = {
    .name = "read-runs",
    .help = "pipelined reads with strict order never go back in time, while some primaries lag",
    .permille = 10,
    .is_exclusive = true,
    .allows_upgrade = true,
    .configure = &configure_read_runs,
    .make = &make_scenario<ReadRunsScenario>,
    .allows_split = false,
    .needs_larger_cluster = true};

extern constexpr ScenarioRow kSnapshotReadsScenario = {
    .name = "snapshot-reads",
    .help = "MGET never shows a write without those that were answered before it",
    .permille = 120,
    .make = &make_scenario<SnapshotReadsScenario>};

}  // namespace quoris::sim
