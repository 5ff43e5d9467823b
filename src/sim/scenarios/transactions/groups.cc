// Scenario: strings that transactions set and delete in groups. No read shows half a transaction.
//
// The writers include plain MSET, DEL and UNLINK, unless a setting makes the nodes split them.
// The readers are MGET and EXISTS, which are split, transactions, and KEYS with `strict-order`. One
// group has a database to itself and is seldom used: it is deleted by FLUSHDB, and read by DBSIZE
// and KEYS.
//
// Transactions also append tokens to a key that hints (writes at ANY) overwrite. Each token must
// always show behind the same text, so no hint gets between a transaction's run and its commit.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class TransactionGroups final : public TransactionScenario {
 public:
  explicit TransactionGroups(const Context& context)
      : TransactionScenario(context, "transaction-groups") {
    database_group_.keys = make_keys("database", 4);
  }

  void audit() override {
    Pipeline reads;
    for (auto& entry : groups_) {
      reads.add(join_words({"MGET"}, entry.second.keys), read_handler(entry.second));
    }
    reads.add_multi(in_own_database(database_reads()), database_read_handler());
    read_pipeline_at_end(reads, [this] {
      for (const auto& entry : groups_) check(entry.second);
      check(database_group_);
      for (const auto& entry : hinted_) {
        complain_unless_any_lost(entry.second.keys, entry.second.period, entry.second.violation);
      }
    });
  }

 private:
  static constexpr const char* kOwnDatabase = "9";

  struct Group {
    Words keys;
    std::set<std::string> seen;
    std::set<std::string> refused;
    std::string violation;  // the first one
    ActivePeriod period;

    void note_half(const Reply& reply) {
      if (!violation.empty()) return;
      violation = fmt::format("a read shows half a transaction: {} ({})", reply_text(reply.value),
                              describe(reply));
    }

    // Returns the number of keys that exist.
    size_t note_values(const std::vector<resp::Value>& values, const Reply& reply) {
      for (const resp::Value& value : values) seen.insert(value.text);
      if (values.size() == keys.size() &&
          std::ranges::equal(values, std::vector(keys.size(), values[0]))) {
        return values[0].kind == resp::Value::Kind::null ? 0 : keys.size();
      }
      note_half(reply);
      return 0;
    }
  };

  struct HintedKey {
    Words keys;                                  // the hinted key, and one for a second partition
    std::map<std::string, std::string> earlier;  // by token: the text before it
    std::string violation;
    ActivePeriod period;

    void note(const std::string& text, const Reply& reply) {
      for (size_t at = 0, end = 0; (end = text.find(';', at)) != std::string::npos; at = end + 1) {
        const std::string before = text.substr(0, at);
        const auto known = earlier.try_emplace(text.substr(at, end - at), before).first;
        if (known->second == before || !violation.empty()) continue;
        violation = fmt::format("{} was appended to '{}', but a read gives '{}' ({})", known->first,
                                known->second, text, describe(reply));
      }
    }
  };

  [[nodiscard]] bool is_strict(const Worker& worker) const override { return worker.index == 1; }

  void add_request(Worker& worker, Pipeline& pipeline) override {
    SimRng& rng = worker.rng();
    const bool may_write = !worker.is_reader();
    if (may_write && rng.chance(30)) return add_database_request(rng, pipeline);
    if (may_write && rng.chance(300)) return add_hinted_request(rng, pipeline);
    const uint64_t number = 2 * current_round() + rng.below(2);
    Group& group = groups_[number];
    if (group.keys.empty()) group.keys = make_keys(std::to_string(number), rng.between(2, 5));
    if (may_write && rng.chance(500)) return add_write(rng, group, pipeline);
    if (is_strict(worker) && rng.chance(400)) return add_listing(group, pipeline);
    const uint64_t choice = rng.below(10);
    if (choice < 6) return pipeline.add(join_words({"MGET"}, group.keys), read_handler(group));
    if (choice < 7) {
      return pipeline.add_atomic(rng, for_each_key(group, "GET"), group.keys, read_handler(group));
    }
    pipeline.add(join_words({"EXISTS"}, group.keys), [&group](const Reply& reply) {
      const auto count = static_cast<size_t>(reply.value.integer);
      if (reply.is_ok() && count != 0 && count != group.keys.size()) group.note_half(reply);
    });
  }

  static void add_listing(Group& group, Pipeline& pipeline) {
    std::string pattern = group.keys[0];
    pattern.back() = '*';
    pipeline.add({"KEYS", pattern}, [&group](const Reply& reply) {
      const size_t count = reply.value.items.size();
      if (count != 0 && count != group.keys.size()) group.note_half(reply);
    });
  }

  [[nodiscard]] static std::vector<Words> for_each_key(const Group& group, const std::string& name,
                                                       const Words& arguments = {}) {
    std::vector<Words> commands;
    for (const std::string& key : group.keys)
      commands.push_back(join_words({name, key}, arguments));
    return commands;
  }

  [[nodiscard]] static Pipeline::Handler read_handler(Group& group) {
    return [&group](const Reply& reply) {
      if (reply.is_ok()) group.note_values(reply.value.items, reply);
    };
  }

  [[nodiscard]] static Pipeline::Handler write_handler(Group& group, const std::string& value) {
    return [&group, value](const Reply& reply) {
      group.period.add(reply);
      if (reply.outcome == Outcome::refused) group.refused.insert(value);
    };
  }

  void add_write(SimRng& rng, Group& group, Pipeline& pipeline) {
    const std::string value = std::to_string(++values_);
    const uint64_t choice = rng.below(has_atomic_writes(context()) ? 16 : 10);
    Words pairs;
    for (const std::string& key : group.keys) pairs.insert(pairs.end(), {key, value});
    if (choice == 0)
      return pipeline.add(join_words({"MSETNX"}, pairs), write_handler(group, value));
    if (choice >= 14) {
      return pipeline.add(join_words({choice == 14 ? "DEL" : "UNLINK"}, group.keys),
                          write_handler(group, value));
    }
    if (choice >= 10) return pipeline.add(join_words({"MSET"}, pairs), write_handler(group, value));
    std::vector<Words> commands = for_each_key(group, "SET", {value});
    if (choice == 1) commands = {join_words({"MSET"}, pairs)};
    if (choice == 2) commands = {join_words({"DEL"}, group.keys)};
    if (choice == 3 || choice == 4) commands = for_each_key(group, "DEL");
    pipeline.add_atomic(rng, commands, group.keys, write_handler(group, value));
  }

  // --- the group with a database of its own

  [[nodiscard]] static std::vector<Words> in_own_database(std::vector<Words> commands) {
    commands.insert(commands.begin(), {"SELECT", kOwnDatabase});
    commands.push_back({"SELECT", "0"});
    return commands;
  }

  [[nodiscard]] std::vector<Words> database_reads() const {
    return {{"DBSIZE"}, {"KEYS", "*"}, join_words({"MGET"}, database_group_.keys)};
  }

  [[nodiscard]] Pipeline::Handler database_read_handler() {
    return [&group = database_group_](const Reply& reply) {
      if (!reply.is_ok()) return;
      const std::vector<resp::Value>& results = reply.value.items;  // with those of SELECT
      if (results.size() != 5) return group.note_half(reply);
      const size_t count = group.note_values(results[3].items, reply);
      if (static_cast<size_t>(results[1].integer) != count || results[2].items.size() != count) {
        group.note_half(reply);
      }
    };
  }

  void add_database_request(SimRng& rng, Pipeline& pipeline) {
    Group& group = database_group_;
    if (rng.chance(400)) {
      return pipeline.add_atomic(rng, in_own_database(database_reads()), {},
                                 database_read_handler());
    }
    const std::string value = std::to_string(++values_);
    std::vector<Words> commands;
    if (rng.chance(700)) commands = for_each_key(group, "SET", {value});
    if (commands.empty() || rng.chance(300)) commands.insert(commands.begin(), Words{"FLUSHDB"});
    pipeline.add_atomic(rng, in_own_database(commands), {}, write_handler(group, value));
  }

  // --- hints

  void add_hinted_request(SimRng& rng, Pipeline& pipeline) {
    HintedKey& hinted = hinted_[current_round()];
    hinted.keys = make_keys(fmt::format("hinted:{}", current_round()), 2);
    const std::string& key = hinted.keys[0];
    const std::string token = fmt::format("{};", ++values_);
    const uint64_t choice = rng.below(10);
    if (choice < 3) return pipeline.add({"CONSISTENCY", "ANY", "SET", key, token});
    const auto note = [&hinted](const Reply& reply) {
      hinted.period.add(reply);
      const resp::Value& value = reply.value;
      if (reply.is_ok()) hinted.note(value.items.empty() ? value.text : value.items[1].text, reply);
    };
    if (choice < 6) return pipeline.add({"GET", key}, note);
    pipeline.add_atomic(rng, {{"APPEND", key, token}, {"GET", key}, {"INCR", hinted.keys[1]}},
                        hinted.keys, note);
  }

  void check(const Group& group) {
    for (const std::string& value : group.refused) {
      if (!group.seen.contains(value)) continue;
      complain(fmt::format("{} shows {}, whose write was refused", group.keys[0], value));
    }
    complain_unless_torn(group.keys, group.period, group.violation);
  }

  std::map<uint64_t, Group> groups_;  // two of each round
  Group database_group_;
  std::map<uint64_t, HintedKey> hinted_;  // by round
  uint64_t values_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kTransactionGroupsScenario = {
    .name = "transaction-groups",
    .help = "MGET, EXISTS, KEYS and DBSIZE never show half a transaction; hints wait for it",
    .permille = 60,
    .configure = &configure_transactions,
    .make = &make_scenario<TransactionGroups>};

}  // namespace quoris::sim
