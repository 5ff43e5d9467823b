// Scenario: MSET, DEL and MGET on keys that lie in several partitions.
//
// Each set of keys gets a few commands, one after the other. An OK means that every part is kept,
// and an error other than -UNCERTAIN means that no part ever shows. Each part of an uncertain write
// may take effect at any later time. Most runs make the nodes split the writes; transaction-groups
// checks that they are atomic otherwise.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class SplitCommandsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "split-commands"; }

  // Clients do not wait for replies, so that many commands are in flight when a fault strikes.
  void start() override {
    for (size_t i = 0; i < kClients; ++i) {
      ScriptedClient& client = *clients_.emplace_back(&add_client());
      client.set_setup({linearizable_levels(client.rng())});
      repeat(client, kPauseMaxUs, [this, &client] { write(client, add_keys(client.rng())); });
    }
  }

  void audit() override {
    std::vector<Words> reads;
    reads.reserve(sets_.size());
    for (const KeySet& set : sets_) reads.push_back(command_on(set, "MGET"));
    read_at_end(reads, [this](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) check_values(sets_[i], replies[i]);
    });
  }

 private:
  static constexpr size_t kClients = 4;
  static constexpr uint64_t kPauseMaxUs = 250'000;

  struct Write {
    std::string value;  // empty: DEL
    Reply reply;
  };

  struct KeySet {
    std::vector<std::string> keys;
    std::vector<Write> writes;
  };

  [[nodiscard]] KeySet& add_keys(SimRng& rng) {
    KeySet& set = sets_.emplace_back();
    for (uint64_t left = rng.chance(700) ? 2 : rng.between(3, 5); left > 0; --left) {
      set.keys.push_back(fmt::format("split:{}:{}", sets_.size(), left));
    }
    return set;
  }

  // A value names its key, so that a mix-up of the parts shows.
  [[nodiscard]] static std::string stored(const std::string& key, const std::string& value) {
    return value.empty() ? value : key + "=" + value;
  }

  [[nodiscard]] static Words command_on(const KeySet& set, std::string name,
                                        const std::string& value = {}) {
    Words words = {std::move(name)};
    for (const std::string& key : set.keys) {
      words.push_back(key);
      if (!value.empty()) words.push_back(stored(key, value));
    }
    return words;
  }

  void write(ScriptedClient& client, KeySet& set) {
    const bool is_del = !set.writes.empty() && client.rng().chance(600);
    const std::string value = is_del ? "" : std::to_string(set.writes.size());
    send(client, {command_on(set, is_del ? "DEL" : "MSET", value)},
         [this, &client, &set, value](const Replies& replies) {
           if (value.empty() && replies[0].is_ok()) check_count(set, replies[0]);
           set.writes.push_back({.value = value, .reply = replies[0]});
           if (client.rng().chance(replies[0].is_ok() ? 5 : 30)) client.reconnect();
           go_on(set, client.rng());
         });
  }

  // The next command on the keys, if there is one, comes from any client.
  void go_on(KeySet& set, SimRng& rng) {
    if (!rng.chance(400)) return;
    ScriptedClient& client = *clients_[rng.below(clients_.size())];
    pause(client, kPauseMaxUs, [this, &client, &set] {
      if (client.rng().chance(600)) return write(client, set);
      send(client, {command_on(set, "MGET")}, [this, &client, &set](const Replies& replies) {
        if (replies[0].is_ok()) check_values(set, replies[0]);
        go_on(set, client.rng());
      });
    });
  }

  // The last acknowledged write, or null.
  [[nodiscard]] static const Write* last_acknowledged(const KeySet& set) {
    const auto found = std::find_if(set.writes.rbegin(), set.writes.rend(),
                                    [](const Write& write) { return write.reply.is_ok(); });
    return found == set.writes.rend() ? nullptr : &*found;
  }

  [[nodiscard]] static bool has_write(const KeySet& set, Outcome outcome, const std::string& key,
                                      const std::string& text) {
    return std::ranges::any_of(set.writes, [&](const Write& write) {
      return write.reply.outcome == outcome && stored(key, write.value) == text;
    });
  }

  [[nodiscard]] static std::string history_of(const KeySet& set) {
    std::string text;
    for (const Write& write : set.writes) {
      text += fmt::format("; {}{} ({})", write.value.empty() ? "DEL" : "MSET ", write.value,
                          describe(write.reply));
    }
    return text;
  }

  void check_values(const KeySet& set, const Reply& mget) {
    if (mget.value.items.size() != set.keys.size()) {
      return complain("MGET gives a wrong number of values: " + describe(mget));
    }
    const Write* const last = last_acknowledged(set);
    for (size_t i = 0; i < set.keys.size(); ++i) {
      const std::string& key = set.keys[i];
      const std::string& text = mget.value.items[i].text;
      if (text == (last == nullptr ? "" : stored(key, last->value))) continue;
      if (has_write(set, Outcome::unknown, key, text)) continue;
      const bool is_older = text.empty() || has_write(set, Outcome::ok, key, text);
      if (is_older && context().losses.excuses(key, last->reply.ended_us)) continue;
      complain(fmt::format("{} holds '{}' at {} us, which {}{}", key, text, mget.ended_us,
                           is_older ? "was overwritten" : "was refused or never sent",
                           history_of(set)));
    }
  }

  void check_count(const KeySet& set, const Reply& del) {
    const auto is_uncertain = [](const Write& write) {
      return write.reply.outcome == Outcome::unknown;
    };
    if (std::ranges::any_of(set.writes, is_uncertain)) return;
    const Write* const last = last_acknowledged(set);
    const size_t expected = last == nullptr || last->value.empty() ? 0 : set.keys.size();
    if (del.value.integer == static_cast<int64_t>(expected)) return;
    const auto may_be_lost = [&](const std::string& key) {
      return last != nullptr && context().losses.excuses(key, last->reply.ended_us);
    };
    if (std::ranges::any_of(set.keys, may_be_lost)) return;
    complain(fmt::format("DEL of {} and its neighbours counts {} keys, not {} ({}){}", set.keys[0],
                         del.value.integer, expected, describe(del), history_of(set)));
  }

  std::vector<ScriptedClient*> clients_;
  std::deque<KeySet> sets_;
};

}  // namespace

extern constexpr ScenarioRow kSplitCommandsScenario = {
    .name = "split-commands",
    .help = "MSET and DEL across partitions: OK keeps all parts, a refusal shows none",
    .configure =
        [](SimRng& rng, SimOptions& options) {
          if (rng.chance(700)) options.settings.emplace_back("atomic-multi-key-commands", "no");
        },
    .make = &make_scenario<SplitCommandsScenario>};

}  // namespace quoris::sim
