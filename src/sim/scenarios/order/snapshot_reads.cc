// Scenario: MGET shows only states that have existed.
//
// A writer sets the keys of a chain in turn to 1, 2, 3 and so on, and waits for each reply. So the
// highest value in a snapshot determines all others.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "base/text.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class SnapshotReadsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "snapshot-reads"; }

  void start() override {
    ScriptedClient& writer = add_client();
    writer.set_setup({{"CONSISTENCY", "QUORUM"}});
    for (const char* level : {"QUORUM", "QUORUM", "STRONG"}) {
      readers_.emplace_back(&add_client())->set_setup({{"CONSISTENCY", level}});
    }
    repeat(writer, kPauseMaxUs, [this, &writer] {
      if (!writer.is_idle()) return;
      Chain& chain = chains_.emplace_back();
      for (size_t i = 0; i < kKeys; ++i)
        chain.keys.push_back(fmt::format("snapshot:{}:{}", chains_.size(), i));
      write(writer, chain, 1);
    });
  }

 private:
  static constexpr size_t kKeys = 3;
  static constexpr size_t kWrites = 12;
  static constexpr uint64_t kPauseMaxUs = 400'000;
  static constexpr uint64_t kDepthMax = 5;

  struct Chain {
    Words keys;
    ActivePeriod period = {};
  };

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

  void read(ScriptedClient& client, Chain& chain) {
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

  std::vector<ScriptedClient*> readers_;
  std::deque<Chain> chains_;
};

}  // namespace

extern constexpr ScenarioRow kSnapshotReadsScenario = {
    .name = "snapshot-reads",
    .help = "MGET never shows a write without those that were answered before it",
    .permille = 120,
    .make = &make_scenario<SnapshotReadsScenario>};

}  // namespace quoris::sim
