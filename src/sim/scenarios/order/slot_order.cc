// Scenario: the commands of a connection on one slot run in the order sent, also while a write is
// held for its rank, and while commands are carried along with the transactions around them.
//
// A connection has a string and a list in each of three slots. It pipelines writes of all ranks,
// hints, scripts, reads, and commands across slots, and predicts every reply.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sim/scenarios/transactions/predicting_scenario.h"

namespace quoris::sim {

namespace {

class SlotOrder final : public PredictingScenario {
 public:
  explicit SlotOrder(const Context& context) : PredictingScenario(context, "slot-order") {}

 private:
  // The strings come first, then the lists. A list's value in the model is its last element.
  static constexpr size_t kSlots = 3;

  [[nodiscard]] Words keys_of_model(std::string_view group) const override {
    Words keys;
    for (size_t i = 0; i < 2 * kSlots; ++i) {
      keys.push_back(fmt::format("{}:{{{}:{}}}:{}", name(), group, i % kSlots,
                                 i < kSlots ? "string" : "list"));
    }
    return keys;
  }

  void add_request(Worker& worker, Pipeline& pipeline) override {
    Model& model = model_of(worker);
    SimRng& rng = worker.rng();
    for (uint64_t left = rng.between(1, 4); left > 0; --left) {
      const size_t slot = rng.below(kSlots);
      const uint64_t choice = rng.below(20);
      if (choice < 4) {
        add_set(rng, model, slot, pipeline);
      } else if (choice < 6) {
        add_get(model, slot, pipeline);
      } else if (choice < 9) {
        add_push(model, slot + kSlots, pipeline);
      } else if (choice < 12) {
        add_delete(model, {rng.below(2 * kSlots)}, pipeline);
      } else if (choice < 14) {
        add_list_read(rng, model, slot, pipeline);
      } else if (choice < 17) {
        add_exchange(rng, model, slot, slot + kSlots, pipeline);
      } else if (choice < 18) {
        pipeline.add({"PUBLISH", std::string(name()), "message"});
      } else if (rng.chance(300) && has_atomic_writes(context())) {
        add_delete(model, {slot, (slot + 1) % kSlots + kSlots}, pipeline);
      } else {
        add_exchange(rng, model, slot, (slot + 1) % kSlots + kSlots, pipeline);
      }
    }
  }

  // The reply of RPUSH is a length, which the model doesn't keep.
  void add_push(Model& model, size_t list, Pipeline& pipeline) {
    const std::string value = next_value();
    pipeline.add({"RPUSH", model.keys[list], value}, [&model, list, value](const Reply& reply) {
      expect(model, "RPUSH", [&](Words& values) {
        const bool is_new = std::exchange(values[list], value) == kAbsent;
        return std::to_string(is_new ? 1 : std::max<int64_t>(reply.value.integer, 2));
      })(reply);
    });
  }

  static void add_delete(Model& model, const std::vector<size_t>& keys, Pipeline& pipeline) {
    Words command = {"DEL"};
    for (const size_t key : keys) command.push_back(model.keys[key]);
    pipeline.add(command, expect(model, "DEL", [keys](Words& values) {
                   int deleted = 0;
                   for (const size_t key : keys) {
                     if (std::exchange(values[key], kAbsent) != kAbsent) ++deleted;
                   }
                   return std::to_string(deleted);
                 }));
  }

  static void add_list_read(SimRng& rng, Model& model, size_t slot, Pipeline& pipeline) {
    const size_t list = slot + kSlots;
    if (rng.chance(500)) {
      return pipeline.add({"LINDEX", model.keys[list], "-1"},
                          expect(model, "LINDEX", [list](Words& values) { return values[list]; }));
    }
    pipeline.add(
        {"EXISTS", model.keys[slot], model.keys[list]},
        expect(model, "EXISTS", [slot, list](Words& values) {
          return std::to_string(int{values[slot] != kAbsent} + int{values[list] != kAbsent});
        }));
  }

  // Reads a list and replaces a string, in a MULTI or a script. A script in one slot may leave the
  // list undeclared.
  void add_exchange(SimRng& rng, Model& model, size_t string, size_t list, Pipeline& pipeline) {
    const std::string value = next_value();
    const std::vector<Words> commands = {{"LINDEX", model.keys[list], "-1"},
                                         {"SET", model.keys[string], value, "GET"}};
    Pipeline::Handler handler = expect(model, "an exchange", [=](Words& values) {
      return fmt::format("[{} {}]", values[list], std::exchange(values[string], value));
    });
    if (list == string + kSlots && rng.chance(600)) {
      return pipeline.add_script(commands, {model.keys[string]}, kOneSlotVariant,
                                 std::move(handler));
    }
    pipeline.add_atomic(rng, commands, {model.keys[string], model.keys[list]}, std::move(handler));
  }
};

}  // namespace

extern constexpr ScenarioRow kSlotOrderScenario = {
    .name = "slot-order",
    .help = "held writes, hints, scripts and transactions on a few slots: every reply is predicted",
    .permille = 70,
    .configure = &configure_transactions,
    .make = &make_scenario<SlotOrder>,
    .tests_relaxed_order = true};

}  // namespace quoris::sim
