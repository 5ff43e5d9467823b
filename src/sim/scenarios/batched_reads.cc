// Scenario: pipelined MGETs on counters in several partitions, while a writer increments them.
//
// A counter never seems to shrink: a read shows at least what had been answered when it was sent,
// and at least what the reads before it in its pipeline show.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include "base/text.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class BatchedReadsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "batched-reads"; }

  void start() override {
    ScriptedClient& reader = add_client();
    ScriptedClient& writer = add_client();
    reader.set_setup({{"CONSISTENCY", reader.rng().chance(500) ? "QUORUM" : "STRONG"}});
    writer.set_setup({{"CONSISTENCY", "QUORUM"}});
    // The writes race with the reads, so that they often fall between two attempts of one.
    repeat(reader, kPauseMaxUs, [this, &reader, &writer] {
      Counters& counters = current_counters();
      pause(reader, kLeadMaxUs, [this, &reader, &counters] { read(reader, counters); });
      pause(writer, kLeadMaxUs, [this, &writer, &counters] { increment(writer, counters); });
    });
  }

 private:
  static constexpr size_t kKeys = 5;
  static constexpr uint64_t kRoundUs = 4'000'000;
  static constexpr uint64_t kPauseMaxUs = 250'000;
  static constexpr uint64_t kLeadMaxUs = 2'000;
  static constexpr uint64_t kDepthMax = 4;

  using Values = std::array<int64_t, kKeys>;

  // Each round has its own keys, so that an allowed loss excuses only one round.
  struct Counters {
    Words keys;
    Values answered{};  // the highest values that any reply has shown
    ActivePeriod period = {};
  };

  [[nodiscard]] Counters& current_counters() {
    const uint64_t round = world().now_us() / kRoundUs;
    Counters& counters = rounds_[round];
    while (counters.keys.size() < kKeys) {
      counters.keys.push_back(fmt::format("batched:{}:{}", counters.keys.size(), round));
    }
    return counters;
  }

  void increment(ScriptedClient& client, Counters& counters) {
    std::vector<Words> commands;
    for (const std::string& key : counters.keys) commands.push_back({"INCR", key});
    send(client, commands, [&client, &counters](const Replies& replies) {
      for (size_t i = 0; i < kKeys; ++i) {
        counters.period.add(replies[i]);
        if (!replies[i].is_ok()) continue;
        counters.answered[i] = std::max(counters.answered[i], replies[i].value.integer);
      }
      if (client.is_idle()) roam(client, replies);
    });
  }

  void read(ScriptedClient& client, Counters& counters) {
    Words mget = {"MGET"};
    mget.insert(mget.end(), counters.keys.begin(), counters.keys.end());
    send(client, std::vector<Words>(client.rng().between(2, kDepthMax), mget),
         [this, &client, &counters, before = counters.answered](const Replies& replies) {
           Values least = before;
           for (const Reply& reply : replies) counters.period.add(reply);
           for (const Reply& reply : replies) {
             if (reply.is_ok()) check(counters, reply, least);
           }
           if (client.is_idle()) roam(client, replies);
         });
  }

  // Sets `least` to the values of the reply.
  void check(Counters& counters, const Reply& mget, Values& least) {
    if (mget.value.items.size() != kKeys) {
      return complain("MGET gives a wrong number of values: " + describe(mget));
    }
    for (size_t i = 0; i < kKeys; ++i) {
      const int64_t value = parse_int64(mget.value.items[i].text).value_or(0);
      if (value < least[i]) {
        complain_unless_lost(
            counters.keys[i], counters.period,
            fmt::format("MGET shows {} after {} ({})", value, least[i], describe(mget)));
      }
      least[i] = value;
      counters.answered[i] = std::max(counters.answered[i], value);
    }
  }

  std::map<uint64_t, Counters> rounds_;
};

}  // namespace

extern constexpr ScenarioRow kBatchedReadsScenario = {
    .name = "batched-reads",
    .help = "pipelined MGETs on growing counters in several partitions: in order, never stale",
    .make = &make_scenario<BatchedReadsScenario>,
    .tests_relaxed_order = true};

}  // namespace quoris::sim
