// Scenario: a transaction across partitions is a barrier in its connection.
//
// Each connection pipelines transactions, split reads, hints (writes at ANY), RENAME and BRPOP on
// keys that only it uses, so every reply is predictable.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sim/scenarios/transactions/predicting_scenario.h"

namespace quoris::sim {

namespace {

class TransactionOrder final : public PredictingScenario {
 public:
  explicit TransactionOrder(const Context& context)
      : PredictingScenario(context, "transaction-order") {}

 private:
  // The first keys are strings. The last two are lists of one element at most.
  static constexpr size_t kStrings = 3;
  static constexpr size_t kUrgent = kStrings;
  static constexpr size_t kNormal = kStrings + 1;

  [[nodiscard]] Words keys_of_model(std::string_view group) const override {
    return make_keys(group, kNormal + 1);
  }

  [[nodiscard]] static Words strings_of(const Model& model) {
    return {model.keys.begin(), model.keys.begin() + kStrings};
  }

  void add_request(Worker& worker, Pipeline& pipeline) override {
    Model& model = model_of(worker);
    SimRng& rng = worker.rng();
    const uint64_t choice = rng.below(20);
    if (choice < 7) return add_read(rng, model, pipeline);
    if (choice < 13) return add_transaction(rng, model, pipeline);
    if (choice < 17) return add_set(rng, model, rng.below(kStrings), pipeline);
    if (choice < 19) return add_rename(rng, model, pipeline);
    add_pops(rng, model, pipeline);
  }

  static void add_read(SimRng& rng, Model& model, Pipeline& pipeline) {
    const size_t key = rng.below(kStrings);
    const uint64_t choice = rng.below(4);
    if (choice == 0) {
      add_get(model, key, pipeline);
    } else if (choice == 1) {
      pipeline.add(
          join_words({"EXISTS"}, strings_of(model)), expect(model, "EXISTS", [](Words& values) {
            const auto absent = std::count(values.begin(), values.begin() + kStrings, kAbsent);
            return std::to_string(kStrings - static_cast<size_t>(absent));
          }));
    } else {
      pipeline.add(
          join_words({"MGET"}, strings_of(model)), expect(model, "MGET", [](Words& values) {
            return fmt::format("[{}]", fmt::join(values.begin(), values.begin() + kStrings, " "));
          }));
    }
  }

  // Reads all strings, and sets or deletes some of them.
  void add_transaction(SimRng& rng, Model& model, Pipeline& pipeline) {
    std::vector<Words> commands;
    Words written(kStrings);  // empty: only read
    for (size_t key = 0; key < kStrings; ++key) {
      if (rng.chance(300)) {
        commands.push_back({"GET", model.keys[key]});
      } else if (rng.chance(250)) {
        written[key] = kAbsent;
        commands.push_back({"GETDEL", model.keys[key]});
      } else {
        written[key] = next_value();
        commands.push_back({"SET", model.keys[key], written[key], "GET"});
      }
    }
    const auto effect = [written](Words& values) {
      Words results;
      for (size_t key = 0; key < kStrings; ++key) {
        results.push_back(values[key]);
        if (!written[key].empty()) values[key] = written[key];
      }
      return fmt::format("[{}]", fmt::join(results, " "));
    };
    pipeline.add_atomic(rng, commands, strings_of(model), expect(model, "a transaction", effect));
  }

  static void add_rename(SimRng& rng, Model& model, Pipeline& pipeline) {
    const size_t from = rng.below(kStrings);
    const size_t to = (from + rng.between(1, kStrings - 1)) % kStrings;
    pipeline.add({"RENAME", model.keys[from], model.keys[to]},
                 expect(model, "RENAME", [from, to](Words& values) -> std::string {
                   if (values[from] == kAbsent) return std::string(kNoSuchKey);
                   values[to] = std::exchange(values[from], kAbsent);
                   return "OK";
                 }));
  }

  // BRPOP serves its keys in the order given.
  void add_pops(SimRng& rng, Model& model, Pipeline& pipeline) {
    const Words lists = {model.keys[kUrgent], model.keys[kNormal]};
    const std::string value = next_value();
    const std::vector<Words> refill = {{"LTRIM", lists[0], "1", "0"},
                                       {"LTRIM", lists[1], "1", "0"},
                                       {"RPUSH", lists[1], value},
                                       {"RPUSH", lists[0], value}};
    pipeline.add_atomic(rng, refill, lists, expect(model, "a refill", [value](Words& values) {
                          values[kUrgent] = values[kNormal] = value;
                          return "[OK OK 1 1]";
                        }));
    const auto pop = [&model](Words& values) -> std::string {
      const size_t key = values[kUrgent] != kAbsent ? kUrgent : kNormal;
      if (values[key] == kAbsent) return kAbsent;
      return fmt::format("[{} {}]", model.keys[key], std::exchange(values[key], kAbsent));
    };
    for (uint64_t left = rng.between(1, 3); left > 0; --left) {
      pipeline.add({"BRPOP", lists[0], lists[1], "0.02"}, expect(model, "BRPOP", pop));
    }
  }
};

}  // namespace

extern constexpr ScenarioRow kTransactionOrderScenario = {
    .name = "transaction-order",
    .help = "transactions pipelined with split reads, hints and BRPOP: every reply is predicted",
    .permille = 30,
    .configure = &configure_transactions,
    .make = &make_scenario<TransactionOrder>};

}  // namespace quoris::sim
