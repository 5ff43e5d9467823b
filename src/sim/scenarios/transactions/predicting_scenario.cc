#include "sim/scenarios/transactions/predicting_scenario.h"

#include <fmt/format.h>

#include <utility>

namespace quoris::sim {

void PredictingScenario::audit() {
  for (const Model& model : models_) {
    complain_unless_any_lost(model.keys, model.period, model.violation);
  }
}

PredictingScenario::Model& PredictingScenario::model_of(const Worker& worker) {
  Model*& model = current_[worker.index];
  if (model == nullptr || !model->is_valid || model->connection != worker.connection() ||
      model->round != current_round()) {
    model = &models_.emplace_back(Model{.keys = keys_of_model(std::to_string(models_.size())),
                                        .connection = worker.connection(),
                                        .round = current_round()});
    model->values.assign(model->keys.size(), kAbsent);
  }
  return *model;
}

Pipeline::Handler PredictingScenario::expect(Model& model, std::string_view what, Effect effect) {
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

void PredictingScenario::add_set(SimRng& rng, Model& model, size_t key, Pipeline& pipeline) {
  const std::string value = next_value();
  const Words level = rng.chance(650) ? Words{"CONSISTENCY", "ANY"} : Words();
  pipeline.add(join_words(level, {"SET", model.keys[key], value}),
               expect(model, "SET", [key, value](Words& values) {
                 values[key] = value;
                 return "OK";
               }));
}

void PredictingScenario::add_get(Model& model, size_t key, Pipeline& pipeline) {
  pipeline.add({"GET", model.keys[key]},
               expect(model, "GET", [key](Words& values) { return values[key]; }));
}

}  // namespace quoris::sim
