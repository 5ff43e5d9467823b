// Scenario: each connection pipelines commands of all levels but WRITE ONE on two keys that only it
// uses, so every reply is predictable.
//
// This checks the order of one connection across the paths that its commands take: local,
// forwarded, hinted (ANY) and answered by replicas. A read at ONE or ANY may be stale, but cannot
// show a later write. After an unknown outcome nothing is predictable, so it takes new keys. Some
// pairs of keys lie in different slots, so that MGET may be a batched read.
#include <fmt/format.h>

#include <array>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class OwnKeysScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "own-keys"; }

  void start() override {
    for (size_t i = 0; i < kOwners; ++i) {
      Owner& owner = owners_.emplace_back(Owner{.client = add_client()});
      repeat(owner.client, kPauseMaxUs, [this, &owner] { send_pipeline(owner); });
    }
  }

 private:
  static constexpr size_t kOwners = 3;
  static constexpr uint64_t kPauseMaxUs = 200'000;
  static constexpr uint64_t kDepthMax = 12;
  static constexpr uint64_t kHintFirstPermille = 350;
  static constexpr size_t kOpenSendsMax = 16;

  enum class Kind : uint8_t { levels, get, mget, set, set_nx, incr, del };

  struct Command {
    Kind kind = Kind::levels;
    size_t key = 0;
    int64_t value = 0;
    bool is_weak = false;  // a read at ONE or ANY, or a write at ANY
  };

  // What the keys hold. Values are positive; 0 stands for an absent key.
  struct Model {
    std::array<std::string, 2> keys;
    bool is_apart = false;  // the keys have different hash tags
    uint64_t connection = 0;
    std::array<int64_t, 2> values{};
    std::array<std::set<int64_t>, 2> past = {{{0}, {0}}};
    ActivePeriod period = {};
    bool is_valid = true;
  };

  struct Owner {
    ScriptedClient& client;
    std::shared_ptr<Model> model = {};  // shared with the open sends, which may outlive its use
    size_t open_sends = 0;
  };

  // Returns another hash tag, if possible one that has the same primary in another partition.
  [[nodiscard]] std::string tag_beside(const std::string& tag) {
    constexpr int kTries = 16;
    const topology::ClusterMap* const map = newest_map(world());
    const auto partition_of = [this, map](const std::string& key) {
      return map->partition_of(final_slot_of(world(), key));
    };
    for (int i = 1;; ++i) {
      std::string other = fmt::format("{{own:{}:{}}}", models_, i);
      if (i == kTries || map == nullptr || map->partitions.empty()) return other;
      if (partition_of(other) != partition_of(tag) && primary_of(other) == primary_of(tag)) {
        return other;
      }
    }
  }

  void take_new_keys(Owner& owner) {
    const std::string tag = fmt::format("{{own:{}}}", ++models_);
    const bool is_apart = models_ % 2 == 1;
    const std::string other = is_apart ? tag_beside(tag) : tag;
    owner.model = std::make_shared<Model>(Model{.keys = {tag + ":a", other + ":b"},
                                                .is_apart = is_apart,
                                                .connection = owner.client.connection()});
    owner.client.pin(owner.client.rng().chance(400) ? primary_of(tag) : std::nullopt);
  }

  void send_pipeline(Owner& owner) {
    if (owner.open_sends >= kOpenSendsMax) return;
    SimRng& rng = owner.client.rng();
    if (owner.model == nullptr || !owner.model->is_valid || rng.chance(20) ||
        owner.model->connection != owner.client.connection()) {
      take_new_keys(owner);
    }
    std::vector<Command> commands;
    std::vector<Words> requests;
    bool are_reads_weak = false;
    bool are_writes_weak = false;
    const auto add = [&](Kind kind, size_t key) {
      last_value_ += 1'000;  // leaves room for INCR
      commands.push_back({.kind = kind,
                          .key = key,
                          .value = last_value_,
                          .is_weak = kind <= Kind::mget ? are_reads_weak : are_writes_weak});
      requests.push_back(words_of(commands.back(), *owner.model));
    };
    // A hint with a command for its key right behind it: the likeliest place for overtaking.
    const bool begins_with_hint = rng.chance(kHintFirstPermille);
    for (uint64_t left = rng.between(1, rng.chance(250) ? kDepthMax : 3); left > 0; --left) {
      const bool is_hint = begins_with_hint && commands.empty();
      if (commands.empty() || rng.chance(200)) {
        are_reads_weak = !is_hint && rng.chance(200);
        are_writes_weak = is_hint || rng.chance(300);
        const char* const weak_read = rng.chance(500) ? "ONE" : "ANY";
        commands.push_back({.kind = Kind::levels});
        requests.push_back({"CONSISTENCY", "READ",
                            are_reads_weak ? weak_read : linearizable_level(rng), "WRITE",
                            are_writes_weak ? "ANY" : linearizable_level(rng)});
      }
      const auto kind = is_hint && owner.model->is_apart && rng.chance(400)
                            ? Kind::mget
                            : static_cast<Kind>(rng.between(raw(Kind::get), raw(Kind::del)));
      const size_t key = rng.below(2);
      if (is_hint) add(Kind::set, key);
      add(kind, key);
    }
    ++owner.open_sends;
    send(owner.client, requests,
         [this, &owner, model = owner.model, commands](const Replies& replies) {
           for (size_t i = 0; i < commands.size(); ++i) check(*model, commands[i], replies[i]);
           if (--owner.open_sends == 0) roam(owner.client, replies);
         });
  }

  [[nodiscard]] static Words words_of(const Command& command, const Model& model) {
    const std::string& key = model.keys[command.key];
    switch (command.kind) {
      case Kind::mget:
        return {"MGET", model.keys[0], model.keys[1]};
      case Kind::set:
        return {"SET", key, std::to_string(command.value)};
      case Kind::set_nx:
        return {"SET", key, std::to_string(command.value), "NX"};
      case Kind::incr:
        return {"INCR", key};
      case Kind::del:
        return {"DEL", key};
      default:
        return {"GET", key};
    }
  }

  void check(Model& model, const Command& command, const Reply& reply) {
    if (!model.is_valid) return;
    model.period.add(reply);
    if (!reply.is_ok()) {
      const bool is_read = command.kind == Kind::get || command.kind == Kind::mget;
      model.is_valid =
          is_read || (command.kind != Kind::levels && reply.outcome == Outcome::refused);
      return;
    }
    const std::array<int64_t, 2> before = model.values;
    model.is_valid = apply(model, command, reply.value);
    model.past[command.key].insert(model.values[command.key]);
    if (model.is_valid) return;
    std::string got = reply.value.text;
    if (reply.value.kind == resp::Value::Kind::integer) got = std::to_string(reply.value.integer);
    for (const resp::Value& item : reply.value.items) got += item.text + ",";
    const bool is_first_wrong =
        !reply.value.items.empty() && !may_show(model, command, 0, reply.value.items[0]);
    const size_t wrong = command.kind != Kind::mget ? command.key : (is_first_wrong ? 0 : 1);
    complain_unless_lost(
        model.keys[wrong], model.period,
        fmt::format("{}{} gives '{}' while the keys hold {} and {} ({})",
                    fmt::join(words_of(command, model), " "), command.is_weak ? " (weak)" : "", got,
                    before[0], before[1], describe(reply)));
  }

  [[nodiscard]] static bool may_show(const Model& model, const Command& command, size_t key,
                                     const resp::Value& text) {
    const int64_t seen = parse_int64(text.text).value_or(0);
    return command.is_weak ? model.past[key].contains(seen) : seen == model.values[key];
  }

  // Returns false if the reply does not fit.
  [[nodiscard]] static bool apply(Model& model, const Command& command, const resp::Value& reply) {
    int64_t& value = model.values[command.key];
    switch (command.kind) {
      case Kind::levels:
        break;
      case Kind::get:
        return may_show(model, command, command.key, reply);
      case Kind::mget:
        return reply.items.size() == 2 && may_show(model, command, 0, reply.items[0]) &&
               may_show(model, command, 1, reply.items[1]);
      case Kind::set_nx:
        if (value != 0) return reply.kind == resp::Value::Kind::null;
        [[fallthrough]];
      case Kind::set:
        value = command.value;
        break;
      case Kind::incr:
        return reply.integer == ++value;
      case Kind::del: {
        const int64_t removed = std::exchange(value, 0) == 0 ? 0 : 1;
        // At ANY a node counts the keys that it knows of.
        return command.is_weak || reply.integer == removed;
      }
    }
    return reply.text == "OK";
  }

  std::deque<Owner> owners_;
  uint64_t models_ = 0;
  int64_t last_value_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kOwnKeysScenario = {
    .name = "own-keys",
    .help = "pipelines that mix levels, ANY included, on private keys: every reply is predicted",
    .make = &make_scenario<OwnKeysScenario>};

}  // namespace quoris::sim
