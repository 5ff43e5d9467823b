#include "sim/scenarios/outage_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/cluster_looks.h"
#include "sim/scenarios/transactions/pipeline.h"

namespace quoris::sim {

namespace {

constexpr uint8_t kOutageReplicasMin = 3;
constexpr uint64_t kPredictedDepthMax = 12;
constexpr size_t kPredictedSendsMax = 8;

}  // namespace

void OutageScenario::configure(SimRng& /*rng*/, SimOptions& options) {
  if (!options.is_given("nodes")) {
    options.nodes = std::max<size_t>(options.nodes, kOutageReplicasMin);
  }
  if (!options.is_given("replication-factor")) {
    options.replication_factor = std::max(options.replication_factor, kOutageReplicasMin);
  }
  if (!options.is_given("faults")) options.fault_kinds.clear();
  std::erase_if(options.settings, [](const auto& one) { return one.first == "request-timeout"; });
  // Fault points refuse requests at any time.
  if (options.fault_kinds.empty()) options.has_fault_points = false;
}

void OutageScenario::start_clients(SimRng& rng, size_t count, uint64_t pause_us_max) {
  const SimOptions& options = context().options;
  is_only_fault_ =
      options.fault_kinds.empty() && options.acts.empty() &&
      std::min<size_t>(options.nodes, options.replication_factor) >= kOutageReplicasMin;
  for (size_t i = 0; i < count; ++i) {
    Owner& owner = owners_.emplace_back(Owner{.client = add_client()});
    owner.client.pin(i % options.nodes);
    if (rng.chance(300)) owner.client.set_setup({{"CONSISTENCY", "STRONG"}});
    repeat(owner.client, pause_us_max, [this, &owner] { send_pipeline(owner); });
  }
}

void OutageScenario::send_from_all_clients() {
  for (Owner& owner : owners_) send_pipeline(owner);
}

const std::string& OutageScenario::any_key(SimRng& rng) const {
  return owners_[rng.below(owners_.size())].model->keys[0];
}

void OutageScenario::send_pipeline(Owner& owner) {
  if (owner.open_sends >= kPredictedSendsMax) return;
  if (owner.model == nullptr || !owner.model->is_valid ||
      owner.model->connection != owner.client.connection()) {
    owner.model = std::make_shared<Model>(Model{.connection = owner.client.connection()});
    for (std::string& key : owner.model->keys) key = fmt::format("{}:{}", name(), ++keys_);
  }
  SimRng& rng = owner.client.rng();
  std::vector<Prediction> steps;
  for (uint64_t left = rng.between(1, rng.chance(400) ? kPredictedDepthMax : 2); left > 0; --left) {
    if (rng.chance(200)) {
      add_transaction(rng, *owner.model, steps);
    } else {
      add_command(rng, *owner.model, steps);
    }
  }
  std::vector<Words> commands;
  commands.reserve(steps.size());
  for (const Prediction& step : steps) commands.push_back(step.command);
  ++owner.open_sends;
  send(owner.client, commands,
       [this, &owner, model = owner.model, steps = std::move(steps)](const Replies& replies) {
         --owner.open_sends;
         for (size_t i = 0; i < steps.size(); ++i) check(*model, steps[i], replies[i]);
       });
}

void OutageScenario::add_command(SimRng& rng, Model& model, std::vector<Prediction>& steps) {
  const size_t index = rng.below(kKeys);
  const std::string& key = model.keys[index];
  int64_t& value = model.values[index];
  const auto add = [&](Words command, std::string expected) {
    steps.push_back({.key = index, .command = std::move(command), .expected = std::move(expected)});
  };
  const std::string before = value == 0 ? "nil" : std::to_string(value);
  switch (rng.below(8)) {
    case 0:
    case 1:
      return add({"GET", key}, before);
    case 2:
      add({"SET", key, "1000", "NX"}, value == 0 ? "OK" : "nil");
      if (value == 0) value = 1000;
      return;
    case 3:
      value = 0;
      return add({"GETDEL", key}, before);
    case 4:
      add({"MULTI"}, "OK");
      add({"INCR", key}, "QUEUED");
      return add({"EXEC"}, fmt::format("[{}]", ++value));
    default:
      return add({"INCR", key}, std::to_string(++value));
  }
}

// Its keys usually lie in several partitions.
void OutageScenario::add_transaction(SimRng& rng, Model& model, std::vector<Prediction>& steps) {
  const Words keys(model.keys.begin(), model.keys.end());
  std::vector<Words> commands;
  Words results;
  for (size_t i = 0; i < kKeys; ++i) {
    const bool writes = rng.chance(600);
    commands.push_back({writes ? "INCR" : "GET", keys[i]});
    if (writes) ++model.values[i];
    results.push_back(model.values[i] == 0 ? "nil" : std::to_string(model.values[i]));
  }
  Pipeline pipeline;
  pipeline.add_atomic(rng, commands, keys, {});
  for (const Words& command : pipeline.commands()) {
    steps.push_back({.command = command, .expected = command[0] == "MULTI" ? "OK" : "QUEUED"});
  }
  steps.back().expected = fmt::format("[{}]", fmt::join(results, " "));
  if (rng.chance(700)) return;
  steps.push_back({.command = join_words({"MGET"}, keys), .expected = steps.back().expected});
}

void OutageScenario::check(Model& model, const Prediction& step, const Reply& reply) {
  model.period.add(reply);
  if (!reply.is_ok()) {
    if (std::exchange(model.is_valid, false)) check_error(step.command, reply);
    return;
  }
  const std::string text = reply_text(reply.value);
  if (!model.is_valid || text == step.expected) return;
  model.is_valid = false;
  complain_unless_lost(model.keys[step.key], model.period,
                       fmt::format("{} gives '{}' instead of '{}' ({}); {}", step.command[0], text,
                                   step.expected, describe(reply), describe_outage()));
}

void OutageScenario::check_error(const Words& command, const Reply& reply) {
  if (!is_only_fault_) return excuse(Excuse::outage_other_faults);
  if (may_fail(reply)) return excuse(Excuse::outage_expected);
  complain(fmt::format("{:.60} fails with '{}' ({}); {}", fmt::to_string(fmt::join(command, " ")),
                       reply.value.text, describe(reply), describe_outage()));
}

void OutageScenario::play(const Step& begin) {
  is_playing_ = true;
  begin();
  is_playing_ = false;
}

bool OutageScenario::is_stable(uint64_t since_us) {
  // A node that returns learns late what it has missed.
  constexpr uint64_t kStableUs = 700'000;
  const uint64_t now_us = world().now_us();
  if (now_us <= since_us || !is_healthy(world())) unhealthy_us_ = now_us;
  return now_us - unhealthy_us_ >= kStableUs;
}

// Somebody who watches the run may add faults by hand.
void OutageScenario::on_fault(const FaultEvent& fault) {
  if (fault.begins && !is_playing_) is_only_fault_ = false;
}

void OutageScenario::on_process(Machine& /*machine*/, ProcessEvent /*event*/) {
  if (context().faults.has_played_act()) is_only_fault_ = false;
}

}  // namespace quoris::sim
