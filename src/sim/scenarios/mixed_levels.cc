// Scenario: idempotent writes (SADD, SET NX) that are repeated on other connections and nodes, each
// time with other READ and WRITE levels.
//
//  - A write that is answered at WRITE QUORUM, STRONG or ALL is kept. This includes a repetition
//    that changed nothing, because it found the result of an earlier attempt.
//  - A write that is answered at WRITE ALL is on every replica at that moment.
//  - At most one attempt at such a level reports a change, and a refused attempt never shows.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "sim/cluster_looks.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class MixedLevelsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "mixed-levels"; }

  void start() override {
    for (size_t i = 0; i < kClients; ++i) {
      ScriptedClient& client = *clients_.emplace_back(&add_client());
      repeat(client, kPauseMaxUs, [this, &client] {
        Item& item = items_.emplace_back();
        item.key = fmt::format("levels:{}", items_.size());
        item.is_set = client.rng().chance(500);
        item.began_us = world().now_us();
        if (const topology::Partition* partition = partition_of(item))
          item.epoch = partition->epoch;
        attempt(client, item);
      });
    }
  }

  void audit() override {
    std::vector<Words> reads;
    reads.reserve(items_.size());
    for (const Item& item : items_)
      reads.push_back({item.is_set ? "SRANDMEMBER" : "GET", item.key});
    read_at_end(reads, [this](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) check(items_[i], replies[i]);
    });
  }

 private:
  static constexpr size_t kClients = 4;
  static constexpr size_t kAttemptsMax = 3;
  static constexpr uint64_t kPauseMaxUs = 300'000;
  static constexpr uint64_t kRetryMaxUs = 20'000;

  struct Attempt {
    std::string value;
    std::string read_level;
    std::string write_level;
    Reply reply = {};
    bool is_promised = false;  // answered at QUORUM or above
    bool has_changed = false;
  };

  struct Item {
    std::string key;
    bool is_set = false;  // otherwise a string
    uint64_t began_us = 0;
    std::optional<Epoch> epoch;  // of its partition at that time
    std::vector<Attempt> attempts;
  };

  void on_process(Machine& /*machine*/, ProcessEvent event) override {
    if (event != ProcessEvent::paused && event != ProcessEvent::resumed) {
      last_restart_us_ = world().now_us();
    }
  }

  [[nodiscard]] const topology::Partition* partition_of(const Item& item) {
    const topology::ClusterMap* const map = newest_map(world());
    if (map == nullptr || map->partitions.empty()) return nullptr;
    return &map->partitions[raw(map->partition_of(final_slot_of(world(), item.key)))];
  }

  [[nodiscard]] static std::vector<Words> commands_of(const Item& item, const Attempt& attempt,
                                                      SimRng& rng) {
    const Words levels = {"CONSISTENCY", "READ", attempt.read_level, "WRITE", attempt.write_level};
    if (!item.is_set) return {levels, {"SET", item.key, attempt.value, "NX"}};
    const Words add = {"SADD", item.key, attempt.value};
    if (rng.chance(100)) return {levels, {"MULTI"}, add, {"EXEC"}};
    if (rng.chance(900)) return {levels, add};
    return {levels, {"EVAL", "return redis.call('SADD', KEYS[1], ARGV[1])", "1", add[1], add[2]}};
  }

  // The next attempt does not wait for this one, like that of a client with a short timeout.
  void attempt(ScriptedClient& client, Item& item) {
    SimRng& rng = client.rng();
    const size_t index = item.attempts.size();
    const auto weak_level = [&rng] { return rng.chance(800) ? "ONE" : "ANY"; };
    item.attempts.push_back({.value = item.is_set ? "member" : std::to_string(index),
                             .read_level = rng.chance(600) ? weak_level() : linearizable_level(rng),
                             .write_level = rng.chance(index == 0 ? 500 : 100)
                                                ? weak_level()
                                                : linearizable_level(rng)});
    send(client, commands_of(item, item.attempts.back(), rng),
         [this, &client, &item, index](const Replies& replies) {
           record(item, item.attempts[index], replies);
           if (client.rng().chance(replies.back().is_ok() ? 5 : 30)) client.reconnect();
         });
    if (index + 1 == kAttemptsMax || (index > 0 && rng.chance(700))) return;
    ScriptedClient& next = rng.chance(400) ? client : *clients_[rng.below(clients_.size())];
    pause(next, kRetryMaxUs, [this, &next, &item] { attempt(next, item); });
  }

  void record(const Item& item, Attempt& attempt, const Replies& replies) {
    attempt.reply = replies.back();
    if (!attempt.reply.is_ok()) return;
    const resp::Value& value = attempt.reply.value;
    const resp::Value& result = value.items.empty() ? value : value.items.front();
    attempt.has_changed = result.integer == 1 || result.text == "OK";
    // These commands need the primary, so at ANY they are answered as at QUORUM.
    attempt.is_promised = replies.front().is_ok() && attempt.write_level != "ONE";
    if (attempt.is_promised && attempt.write_level == "ALL") check_replicas(item);
  }

  // Since the write was answered, a restart or a new epoch may have changed who holds what.
  void check_replicas(const Item& item) {
    const topology::Partition* const partition = partition_of(item);
    if (partition == nullptr || partition->epoch != item.epoch) return;
    if (last_restart_us_ >= item.began_us) return;
    const DbIndex db{raw(newest_map(world())->partition_of(final_slot_of(world(), item.key)))};
    for (const NodeNumber replica : partition->replicas) {
      Machine* const machine = machine_of(world(), replica);
      if (machine != nullptr) {
        store::Keyspace& keyspace = machine->node()->storage().store().db(db);
        if (keyspace.find(keyspace.hashed(item.key)) != nullptr) continue;
      }
      complain(fmt::format("{} was written at ALL, but member {} lacks it at {} us{}", item.key,
                           raw(replica), world().now_us(), history_of(item)));
    }
  }

  [[nodiscard]] static std::string history_of(const Item& item) {
    std::string text;
    for (const Attempt& attempt : item.attempts) {
      text += fmt::format("; '{}' at READ {} WRITE {} ({}{})", attempt.value, attempt.read_level,
                          attempt.write_level, describe(attempt.reply),
                          attempt.has_changed ? ", changed" : "");
    }
    return text;
  }

  void check(const Item& item, const Reply& read) {
    const std::string& value = read.value.text;
    const auto may_have_written = [&](const Attempt& attempt) {
      const bool is_change = attempt.reply.outcome == Outcome::unknown || attempt.has_changed;
      return is_change && attempt.value == value;
    };
    if (!read.is_null() && std::ranges::none_of(item.attempts, may_have_written)) {
      return complain(fmt::format("{} holds '{}', which no attempt has written{}", item.key, value,
                                  history_of(item)));
    }
    ActivePeriod period;
    size_t changes = 0;
    bool is_lost = false;
    for (const Attempt& attempt : item.attempts) {
      if (!attempt.is_promised) continue;
      period.add(attempt.reply);
      changes += attempt.has_changed ? 1 : 0;
      is_lost = is_lost || read.is_null() || (attempt.has_changed && attempt.value != value);
    }
    if (!is_lost && changes <= 1) return;
    complain_unless_lost(item.key, period,
                         fmt::format("an acknowledged write is lost, and the key holds '{}'{}",
                                     value, history_of(item)));
  }

  std::vector<ScriptedClient*> clients_;
  std::deque<Item> items_;
  uint64_t last_restart_us_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kMixedLevelsScenario = {
    .name = "mixed-levels",
    .help = "idempotent writes are repeated at other levels: each is kept as its level promises",
    .make = &make_scenario<MixedLevelsScenario>};

}  // namespace quoris::sim
