// Scenario: money and list elements move between partitions, and none is lost or created.
//
// Transfers run as MULTI, as scripts, and as WATCH with a later MULTI that sets the new balances.
// Every read of all accounts sums to zero. Elements move between lists by LMOVE, BLMOVE and
// RENAMENX, and every transaction that reads all lists finds each element once.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class TransactionTransfers final : public TransactionScenario {
 public:
  explicit TransactionTransfers(const Context& context)
      : TransactionScenario(context, "transaction-transfers") {}

  void audit() override {
    Pipeline reads;
    for (auto& entry : rounds_) {
      Round& round = entry.second;
      reads.add(join_words({"MGET"}, round.accounts.keys), sum_handler(round));
      reads.add_multi(list_reads(round), elements_handler(round));
    }
    read_pipeline_at_end(reads, [this] {
      for (const auto& entry : rounds_) {
        const Round& round = entry.second;
        complain_unless_any_lost(round.lists.keys, round.lists.period, round.emptied);
        for (const Holdings* holdings : {&round.accounts, &round.lists}) {
          complain_unless_torn(holdings->keys, holdings->period, holdings->violation);
        }
      }
    });
  }

 private:
  static constexpr std::string_view kElements = "abcdef";

  static constexpr std::string_view kTransferScript =
      "local from = redis.call('GET', KEYS[1]) or 0 "
      "local to = redis.call('GET', KEYS[2]) or 0 "
      "redis.call('SET', KEYS[1], from - ARGV[1]) "
      "return redis.call('SET', KEYS[2], to + ARGV[1])";

  struct Holdings {
    Words keys;
    std::string violation;  // the first one
    ActivePeriod period;

    [[nodiscard]] Words draw_pair(SimRng& rng) const {
      const size_t from = rng.below(keys.size());
      return {keys[from], keys[(from + rng.between(1, keys.size() - 1)) % keys.size()]};
    }

    [[nodiscard]] Pipeline::Handler write_handler() {
      return [this](const Reply& reply) { period.add(reply); };
    }

    void note(std::string_view what, const Reply& reply) {
      if (!violation.empty()) return;
      violation = fmt::format("{}: {} ({})", what, reply_text(reply.value), describe(reply));
    }
  };

  struct Round {
    Holdings accounts;
    Holdings lists;
    uint64_t filled_us = ~uint64_t{0};  // when the lists' elements were acknowledged
    std::string emptied = {};           // describes a later read that has found none of them
  };

  void add_request(Worker& worker, Pipeline& pipeline) override {
    SimRng& rng = worker.rng();
    Round& round = open_round(rng, pipeline);
    if (rng.chance(450)) return add_list_request(rng, round, pipeline);
    const Words pair = round.accounts.draw_pair(rng);
    const std::string amount = std::to_string(rng.between(1, 1'000));
    const uint64_t choice = rng.below(10);
    if (choice < 4) {
      pipeline.add(join_words({"MGET"}, round.accounts.keys), sum_handler(round));
    } else if (choice < 6) {
      pipeline.add_atomic(rng, {{"DECRBY", pair[0], amount}, {"INCRBY", pair[1], amount}}, pair,
                          round.accounts.write_handler());
    } else if (choice < 8) {
      pipeline.add(join_words(eval_of(kTransferScript, 0, pair), {amount}),
                   round.accounts.write_handler());
    } else {
      transfer_with_watch(round, pair, static_cast<int64_t>(rng.between(1, 1'000)));
    }
  }

  [[nodiscard]] Round& open_round(SimRng& rng, Pipeline& pipeline) {
    const auto [entry, is_new] = rounds_.try_emplace(current_round());
    Round& round = entry->second;
    if (!is_new) return round;
    round.accounts.keys = make_keys(fmt::format("account:{}", entry->first), rng.between(2, 10));
    round.lists.keys = make_keys(fmt::format("list:{}", entry->first), rng.between(2, 4));
    Words fill = {"RPUSH", round.lists.keys[0]};
    for (const char element : kElements) fill.emplace_back(1, element);
    pipeline.add(fill, [&round](const Reply& reply) {
      round.lists.period.add(reply);
      if (reply.is_ok()) round.filled_us = reply.ended_us;
    });
    return round;
  }

  [[nodiscard]] static int64_t balance_in(const resp::Value& value) {
    return parse_int64(value.text).value_or(0);
  }

  [[nodiscard]] static Pipeline::Handler sum_handler(Round& round) {
    return [&round](const Reply& reply) {
      int64_t sum = 0;
      for (const resp::Value& value : reply.value.items) sum += balance_in(value);
      if (sum != 0) round.accounts.note("the balances do not sum to zero", reply);
    };
  }

  // It has a connection of its own, because any other EXEC would end the WATCH.
  void transfer_with_watch(Round& round, const Words& pair, int64_t amount) {
    if (!watcher_.is_idle()) return;
    const auto commit = [this, &round, pair, amount,
                         connection = watcher_.connection()](const Replies& replies) {
      if (watcher_.connection() != connection) return;
      const std::vector<resp::Value>& balances = replies[1].value.items;
      if (balances.size() != 2) return watcher_.reconnect();
      const std::vector<Words> commands = {
          {"MULTI"},
          {"SET", pair[0], std::to_string(balance_in(balances[0]) - amount)},
          {"SET", pair[1], std::to_string(balance_in(balances[1]) + amount)},
          {"EXEC"}};
      send(watcher_, commands, [this, &round](const Replies& results) {
        round.accounts.period.add(results.back());
        roam(watcher_, results);
      });
    };
    send(watcher_, {join_words({"WATCH"}, pair), join_words({"MGET"}, pair)}, commit);
  }

  [[nodiscard]] static std::vector<Words> list_reads(const Round& round) {
    std::vector<Words> commands;
    for (const std::string& key : round.lists.keys) commands.push_back({"LRANGE", key, "0", "-1"});
    return commands;
  }

  [[nodiscard]] static Pipeline::Handler elements_handler(Round& round) {
    return [&round](const Reply& reply) {
      std::string elements;
      for (const resp::Value& list : reply.value.items) {
        for (const resp::Value& element : list.items) elements += element.text;
      }
      std::ranges::sort(elements);
      if (reply.is_ok() && elements.empty() && reply.sent_us > round.filled_us) {
        round.emptied = fmt::format("all elements are lost ({})", describe(reply));
      }
      if (elements.empty() || elements == kElements) return;
      round.lists.note("an element is lost or duplicated", reply);
    };
  }

  static void add_list_request(SimRng& rng, Round& round, Pipeline& pipeline) {
    const Words pair = round.lists.draw_pair(rng);
    const uint64_t choice = rng.below(10);
    if (choice < 3) {
      return pipeline.add_atomic(rng, list_reads(round), round.lists.keys, elements_handler(round));
    }
    Words command = {"LMOVE", pair[0], pair[1], "LEFT", "RIGHT"};
    if (choice < 6) command = {"BLMOVE", pair[0], pair[1], "RIGHT", "LEFT", "0.05"};
    if (choice == 9) command = {"RENAMENX", pair[0], pair[1]};
    pipeline.add(std::move(command), round.lists.write_handler());
  }

  ScriptedClient& watcher_ = add_client();
  std::map<uint64_t, Round> rounds_;  // by number
};

}  // namespace

extern constexpr ScenarioRow kTransactionTransfersScenario = {
    .name = "transaction-transfers",
    .help = "money and list elements move between partitions: none is lost or created",
    .permille = 25,
    .configure = &configure_transactions,
    .make = &make_scenario<TransactionTransfers>};

}  // namespace quoris::sim
