// PredictingScenario: a base class for scenarios that predict every reply.
//
// Each connection uses keys of its own, and keeps a model of their values. After an unknown outcome
// nothing is predictable, so the connection changes keys.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

class PredictingScenario : public TransactionScenario {
 public:
  using TransactionScenario::TransactionScenario;

  void audit() final;

 protected:
  static constexpr const char* kAbsent = "nil";

  // What the keys hold after the requests that were answered.
  struct Model {
    Words keys;
    Words values = {};  // by key
    uint64_t connection = 0;
    uint64_t round = 0;
    bool is_valid = true;
    std::string violation = {};
    ActivePeriod period = {};
  };

  // Changes the values as a request does, and returns its reply as reply_text() gives it.
  using Effect = std::function<std::string(Words& values)>;

  // Returns the keys of a new model. `group` is unique.
  [[nodiscard]] virtual Words keys_of_model(std::string_view group) const = 0;

  [[nodiscard]] Model& model_of(const Worker& worker);

  // REQUIRES: `what` is a literal.
  [[nodiscard]] static Pipeline::Handler expect(Model& model, std::string_view what, Effect effect);

  [[nodiscard]] std::string next_value() { return std::to_string(++values_); }

  // Adds a SET of a new value, which is often a hint (a write at ANY).
  void add_set(SimRng& rng, Model& model, size_t key, Pipeline& pipeline);

  static void add_get(Model& model, size_t key, Pipeline& pipeline);

 private:
  std::deque<Model> models_;
  std::array<Model*, kWorkers> current_{};  // by worker
  uint64_t values_ = 0;
};

}  // namespace quoris::sim
