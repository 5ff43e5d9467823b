// Scenario: producers RPUSH to a list, and consumers at any node take from it by BLPOP and BLMOVE.
//
// QueueHistory checks each list; a new one begins every few seconds. Beside these, each sleeper is
// the only consumer of a list that is seldom filled, and waits without a timeout. Whatever faults
// its wait has gone through, it must be served when an element arrives at the end.
//
// In `transaction-queues` the keys share no hash tag: BLMOVE has its destination in another
// partition, and BLPOP also waits for a second key. More consumers send the same commands to one
// node, so that they share first attempts.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "cluster/member/contract/timing.h"
#include "sim/check/queue_history.h"
#include "sim/check/transaction_losses.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/client_scenario.h"
#include "sim/scenarios/transactions/across_partitions.h"

namespace quoris::sim {

namespace {

class QueuesScenario final : public ClientScenario {
 public:
  explicit QueuesScenario(const Context& context, bool spans_partitions = false)
      : ClientScenario(context), spans_partitions_(spans_partitions) {
    if (spans_partitions) losses_.emplace(context.world, context.losses, std::string(name()));
  }

  [[nodiscard]] std::string_view name() const override {
    return spans_partitions_ ? "transaction-queues" : "queues";
  }

  void start() override {
    for (size_t i = 0; i < kProducers; ++i)
      produce_later(*producers_.emplace_back(&add_worker()), i);
    for (size_t i = 0; i < kConsumers; ++i) consume_later(add_worker());
    for (size_t i = 0; spans_partitions_ && i < kConsumers; ++i) {
      ScriptedClient& pooled = add_client();
      pooled.pin(0);
      consume_later(pooled);
    }
    for (size_t i = 0; i < kSleepers; ++i) {
      sleep_later(sleepers_.emplace_back(world(), queue_named(fmt::format("sleeper:{}", i))));
    }
  }

  // A PING behind the wait reveals a connection that its node has dropped unnoticed.
  void audit() override {
    is_waking_ = true;
    for (Sleeper& sleeper : sleepers_) {
      if (sleeper.client.is_idle()) continue;
      sleeper.client.send({{"PING"}}, [](const Replies& /*replies*/) {}, kForeverUs);
      push(0, sleeper.queue, 1, [](const Replies& /*replies*/) {});
    }
    await_sleepers(world().now_us() + kWakeUs);
  }

  [[nodiscard]] bool is_idle() const override { return !is_waking_ && ClientScenario::is_idle(); }

 private:
  static constexpr size_t kProducers = 2;
  static constexpr size_t kConsumers = 3;
  static constexpr size_t kSleepers = 3;
  static constexpr uint64_t kRoundUs = 3'000'000;
  static constexpr uint64_t kPauseMaxUs = 160'000;
  static constexpr uint64_t kForeverUs = 1'000'000'000'000;
  // A waiting client's node looks at the key once a second, in case a notification was lost.
  static constexpr uint64_t kWakeUs = 4'000'000;
  // In a calm cluster, only a new primary may depend on that poll.
  static constexpr uint64_t kCalmWakeUs = 500'000;
  static constexpr uint64_t kWakePollUs = 50'000;

  struct Queue {
    std::string key;
    QueueHistory history;
    ActivePeriod period;

    [[nodiscard]] std::string destination() const { return key + ":moved"; }
  };

  struct Primary {
    Epoch epoch{0};
    uint64_t polled_us = 0;  // by then it knows which nodes wait for its keys
  };

  struct Sleeper {
    Sleeper(World& world, Queue& own) : client(world), queue(own) {}

    ScriptedClient client;
    Queue& queue;
    size_t node = 0;
    uint64_t life = 0;  // of that node's machine when the wait began
  };

  void on_turn(Machine& machine) override {
    if (machine.member() == nullptr) return;
    const topology::ClusterMap& map = machine.member()->map();
    if (map.partitions.empty() || raw(map.version) <= map_version_) return;
    map_version_ = raw(map.version);
    for (uint16_t i = 0; i < world().options().partitions; ++i) {
      const Epoch epoch = entry_in(map, PartitionIndex{i}).epoch;
      Primary& primary = primaries_[PartitionIndex{i}];
      if (primary.epoch == epoch) continue;
      primary = {epoch, world().now_us() + member::timing().blocked_poll_interval_us};
    }
  }

  [[nodiscard]] ScriptedClient& add_worker() {
    ScriptedClient& client = add_client();
    client.set_setup({linearizable_levels(client.rng())});
    return client;
  }

  [[nodiscard]] Queue& queue_named(const std::string& name) {
    Queue& queue = queues_[name];
    queue.key = spans_partitions_ ? fmt::format("{}:{}", this->name(), name)
                                  : fmt::format("{{queue:{}}}", name);
    return queue;
  }

  [[nodiscard]] Queue& current_queue() {
    return queue_named(std::to_string(world().now_us() / kRoundUs));
  }

  [[nodiscard]] static size_t element_of(const resp::Value& value) {
    return static_cast<size_t>(parse_int64(value.text).value_or(-1));
  }

  void push(size_t producer, Queue& queue, uint64_t count, ScriptedClient::Done done) {
    ScriptedClient& client = *producers_[producer];
    std::vector<QueueHistory::Push>& pushes = queue.history.pushes;
    const size_t first = pushes.size();
    std::vector<Words> commands;
    for (; count > 0; --count) {
      commands.push_back({"RPUSH", queue.key, std::to_string(pushes.size())});
      pushes.push_back({.producer = producer, .connection = client.connection()});
    }
    send(client, commands, [&queue, first, done = std::move(done)](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) {
        QueueHistory::Push& push = queue.history.pushes[first + i];
        push.outcome = replies[i].outcome;
        push.sent_us = replies[i].sent_us;
        push.ended_us = replies[i].ended_us;
        queue.period.add(replies[i]);
      }
      done(replies);
    });
  }

  void pop(ScriptedClient& client, Queue& queue, const std::string& timeout_s,
           ScriptedClient::Done done) {
    const bool moves = client.rng().chance(500);
    Words command =
        moves ? Words{"BLMOVE", queue.key, queue.destination(), "LEFT", "RIGHT", timeout_s}
              : Words{"BLPOP", queue.key, timeout_s};
    if (spans_partitions_ && !moves) {
      command.insert(command.begin() + (client.rng().chance(500) ? 1 : 2), queue.key + ":empty");
    }
    const size_t index = queue.history.pops.size();
    queue.history.pops.push_back({.moves = moves});
    auto record = [this, &queue, index, done = std::move(done)](const Replies& replies) {
      const Reply& reply = replies[0];
      QueueHistory::Pop& pop = queue.history.pops[index];
      pop.outcome = reply.outcome;
      pop.sent_us = reply.sent_us;
      pop.ended_us = reply.ended_us;
      pop.undelayed_since_us = std::max(
          undelayed_since_us(), primaries_[final_partition_of(world(), queue.key)].polled_us);
      if (reply.is_ok() && !reply.is_null()) {
        pop.element =
            element_of(reply.value.items.empty() ? reply.value : reply.value.items.back());
      }
      queue.period.add(reply);
      done(replies);
    };
    std::vector<Words> commands = {command};
    // A pop with a command behind it may be sent in a bundle.
    if (!spans_partitions_ && timeout_s != "0" && index % 2 == 1)
      commands.push_back({"LLEN", queue.key});
    send(client, commands, std::move(record),
         timeout_s == "0" ? kForeverUs : ScriptedClient::kTimeoutUs);
  }

  void produce_later(ScriptedClient& client, size_t producer) {
    pause(client, kPauseMaxUs, [this, &client, producer] {
      SimRng& rng = client.rng();
      Queue& queue = rng.chance(30) ? sleepers_[rng.below(kSleepers)].queue : current_queue();
      push(producer, queue, rng.chance(200) ? 3 : 1,
           [this, &client, producer](const Replies& replies) {
             roam(client, replies);
             produce_later(client, producer);
           });
    });
  }

  void consume_later(ScriptedClient& client) {
    pause(client, kPauseMaxUs / 2, [this, &client] {
      // The short timeout often ends while the primary is being asked.
      const char* const timeout_s = client.rng().chance(300) ? "0.02" : "1.2";
      pop(client, current_queue(), timeout_s, [this, &client](const Replies& replies) {
        roam(client, replies);
        consume_later(client);
      });
    });
  }

  void sleep_later(Sleeper& sleeper) {
    pause(sleeper.client, 2 * kPauseMaxUs, [this, &sleeper] {
      sleeper.node = world().random_node(sleeper.client.rng());
      sleeper.life = world().machine(sleeper.node).lives();
      sleeper.client.reconnect();
      sleeper.client.pin(sleeper.node);
      pop(sleeper.client, sleeper.queue, "0",
          [this, &sleeper](const Replies& /*replies*/) { sleep_later(sleeper); });
    });
  }

  // Its node still runs, and has not answered.
  [[nodiscard]] bool is_blocked(const Sleeper& sleeper) {
    const Machine& machine = world().machine(sleeper.node);
    return !sleeper.client.is_idle() && machine.is_serving() && machine.lives() == sleeper.life;
  }

  void await_sleepers(uint64_t deadline_us) {
    const bool are_awake = std::ranges::none_of(
        sleepers_, [this](const Sleeper& sleeper) { return is_blocked(sleeper); });
    if (!ClientScenario::is_idle() || (!are_awake && world().now_us() < deadline_us)) {
      return producers_[0]->after(kWakePollUs,
                                  [this, deadline_us] { await_sleepers(deadline_us); });
    }
    std::vector<Words> reads;
    for (const auto& [name, queue] : queues_) {
      reads.push_back({"LRANGE", queue.key, "0", "-1"});
      reads.push_back({"LRANGE", queue.destination(), "0", "-1"});
    }
    is_waking_ = false;
    read_at_end(reads, [this](const Replies& replies) {
      size_t at = 0;
      for (auto& [name, queue] : queues_) {
        check(queue, replies[at].value, replies[at + 1].value);
        at += 2;
      }
      for (const Sleeper& sleeper : sleepers_) check_sleeper(sleeper);
    });
  }

  void check(Queue& queue, const resp::Value& queued, const resp::Value& moved) {
    QueueHistory& history = queue.history;
    for (const resp::Value& item : queued.items) history.queued.push_back(element_of(item));
    for (const resp::Value& item : moved.items) history.moved.push_back(element_of(item));
    if (const std::string violation = history.check_origins(); !violation.empty()) {
      return complain(fmt::format("{}: {}", queue.key, violation));
    }
    history.wake_us_max = kCalmWakeUs + transaction_us_max();
    const std::string violation = history.check_queue();
    const auto is_excused = [&](const std::string& key) {
      return losses_ && losses_->excuses(key, queue.period.from_us, queue.period.to_us);
    };
    if (violation.empty() || is_excused(queue.key) || is_excused(queue.destination())) return;
    complain_unless_lost(queue.key, queue.period, violation);
  }

  // The final push may have failed, or gone to an earlier wait whose connection is gone.
  void check_sleeper(const Sleeper& sleeper) {
    if (!is_blocked(sleeper) || sleeper.queue.history.queued.empty()) return;
    complain(fmt::format("{}: a consumer at node {} stays blocked beside an element",
                         sleeper.queue.key, sleeper.node + 1));
  }

  bool spans_partitions_;
  std::optional<TransactionLosses> losses_;  // if it spans partitions
  std::vector<ScriptedClient*> producers_;
  std::deque<Sleeper> sleepers_;
  std::map<std::string, Queue> queues_;  // by name
  std::map<PartitionIndex, Primary> primaries_;
  uint64_t map_version_ = 0;
  bool is_waking_ = false;
};

}  // namespace

extern constexpr ScenarioRow kQueuesScenario = {
    .name = "queues",
    .help = "RPUSH with BLPOP and BLMOVE: each element once and in order, no consumer stuck",
    .permille = 200,
    .make = &make_scenario<QueuesScenario>};

extern constexpr ScenarioRow kTransactionQueuesScenario = {
    .name = "transaction-queues",
    .help = "the scenario queues, with the keys of each BLPOP and BLMOVE in several partitions",
    .permille = 20,
    .configure = &configure_transactions,
    .make = [](const Scenario::Context& context) -> std::unique_ptr<Scenario> {
      return std::make_unique<QueuesScenario>(context, true);
    }};

}  // namespace quoris::sim
