// Scenario: a transaction across partitions is a barrier in its connection.
//
// Each connection pipelines transactions, split reads, hints (writes at ANY), RENAME and BRPOP on
// keys that only it uses, so every reply is predictable. After an unknown outcome it changes keys.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class TransactionOrder final : public TransactionScenario {
 public:
  explicit TransactionOrder(const Context& context)
      : TransactionScenario(context, "transaction-order") {}

  void audit() override {
    for (const Model& model : models_) {
      complain_unless_any_lost(model.keys, model.period, model.violation);
    }
  }

 private:
  // The first keys are strings. The last two are lists of one element at most.
  static constexpr size_t kStrings = 3;
  static constexpr size_t kUrgent = kStrings;
  static constexpr size_t kNormal = kStrings + 1;
  static constexpr const char* kAbsent = "nil";

  // What the keys hold after the requests that were answered.
  struct Model {
    Words keys;
    Words values = Words(kNormal + 1, kAbsent);
    uint64_t connection = 0;
    uint64_t round = 0;
    bool is_valid = true;
    std::string violation = {};
    ActivePeriod period = {};

    [[nodiscard]] Words strings() const { return {keys.begin(), keys.begin() + kStrings}; }
  };

  // Changes the values as a request does, and returns its reply as reply_text() gives it.
  using Effect = std::function<std::string(Words& values)>;

  [[nodiscard]] static Pipeline::Handler expect(Model& model, std::string_view what,
                                                Effect effect) {
    return [&model, what, effect = std::move(effect)](const Reply& reply) {
      if (!model.is_valid) return;
      model.period.add(reply);
      if (reply.outcome == Outcome::unknown) model.is_valid = false;
      if (!reply.is_ok() && reply.value.text != kNoSuchKey) return;
      const std::string expected = effect(model.values);
      if (reply_text(reply.value) == expected) return;
      model.is_valid = false;
      model.violation = fmt::format("{} gives '{}' instead of '{}' ({})", what,
                                    reply_text(reply.value), expected, describe(reply));
    };
  }

  [[nodiscard]] Model& model_of(const Worker& worker) {
    Model*& model = current_[worker.index];
    if (model == nullptr || !model->is_valid || model->connection != worker.connection() ||
        model->round != current_round()) {
      model = &models_.emplace_back(
          Model{.keys = make_keys(std::to_string(models_.size()), kNormal + 1),
                .connection = worker.connection(),
                .round = current_round()});
    }
    return *model;
  }

  void add_request(Worker& worker, Pipeline& pipeline) override {
    Model& model = model_of(worker);
    SimRng& rng = worker.rng();
    const uint64_t choice = rng.below(20);
    if (choice < 7) return add_read(rng, model, pipeline);
    if (choice < 13) return add_transaction(rng, model, pipeline);
    if (choice < 17) return add_set(rng, model, pipeline);
    if (choice < 19) return add_rename(rng, model, pipeline);
    add_pops(rng, model, pipeline);
  }

  static void add_read(SimRng& rng, Model& model, Pipeline& pipeline) {
    const size_t key = rng.below(kStrings);
    const uint64_t choice = rng.below(4);
    if (choice == 0) {
      pipeline.add({"GET", model.keys[key]},
                   expect(model, "GET", [key](Words& values) { return values[key]; }));
    } else if (choice == 1) {
      pipeline.add(
          join_words({"EXISTS"}, model.strings()), expect(model, "EXISTS", [](Words& values) {
            const auto absent = std::count(values.begin(), values.begin() + kStrings, kAbsent);
            return std::to_string(kStrings - static_cast<size_t>(absent));
          }));
    } else {
      pipeline.add(join_words({"MGET"}, model.strings()), expect(model, "MGET", [](Words& values) {
                     return fmt::format("[{}]",
                                        fmt::join(values.begin(), values.begin() + kStrings, " "));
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
        written[key] = std::to_string(++values_);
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
    pipeline.add_atomic(rng, commands, model.strings(), expect(model, "a transaction", effect));
  }

  void add_set(SimRng& rng, Model& model, Pipeline& pipeline) {
    const size_t key = rng.below(kStrings);
    const std::string value = std::to_string(++values_);
    const Words level = rng.chance(650) ? Words{"CONSISTENCY", "ANY"} : Words();
    pipeline.add(join_words(level, {"SET", model.keys[key], value}),
                 expect(model, "SET", [key, value](Words& values) {
                   values[key] = value;
                   return "OK";
                 }));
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
    const std::string value = std::to_string(++values_);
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

  std::deque<Model> models_;
  std::array<Model*, kWorkers> current_{};  // by worker
  uint64_t values_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kTransactionOrderScenario = {
    .name = "transaction-order",
    .help = "transactions pipelined with split reads, hints and BRPOP: every reply is predicted",
    .permille = 30,
    .configure = &configure_transactions,
    .make = &make_scenario<TransactionOrder>};

}  // namespace quoris::sim
