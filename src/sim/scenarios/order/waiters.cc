// Scenario: blocked clients are served in the order of their arrival.
//
// In each round a few clients block on a new list, sorted set or consumer group, one after the
// other, some with a second key. Then a producer at any node pushes one element for each. A waiter
// may be overtaken if a request fails at its node, because that may have been its retry.
//
// In most rounds the clients use different nodes, and the producer ends its pipeline with one more
// element and a pop of its own. Then a waiter may also be overtaken if the primary changes, or if
// it skips a node that a fault has delayed.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "server/connection/session.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/order/session_watch.h"
#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class WaiterOrder final : public TransactionScenario {
 public:
  explicit WaiterOrder(const Context& context)
      : TransactionScenario(context, "waiter-order"), sessions_(context.world) {}

  void start() override {
    for (ScriptedClient*& waiter : waiters_) waiter = &add_client();
    begin_later();
  }

  void audit() override {
    for (const Round& round : rounds_) {
      if (round.is_void || is_in_order(round)) continue;
      complain_unless_any_lost(
          {round.queue.key}, round.period,
          fmt::format("the waiters for {} got the elements {} ({} to {} us)", round.queue.key,
                      fmt::join(round.served, " "), round.period.from_us, round.period.to_us));
    }
  }

 private:
  static constexpr size_t kWaitersMax = 5;
  static constexpr uint64_t kPauseMaxUs = 500'000;
  static constexpr uint64_t kPollUs = 2'000;
  static constexpr uint64_t kSkipUs = 200'000;  // no node is skipped sooner after an offer
  static constexpr const char* kTimeoutS = "3";

  using PermitQueue = server::PermitQueue;

  struct Arbiter {
    size_t machine = 0;
    uint64_t life = 0;
    uint16_t partitions = 0;
    Epoch epoch{0};
    Epoch sequencer_epoch{0};

    bool operator==(const Arbiter&) const = default;
  };

  struct Waiter {
    size_t node = 0;
    uint64_t served_us = 0;
    std::optional<Excuse> excuse = {};  // for being overtaken
  };

  struct Round {
    PermitQueue queue;
    size_t node = 0;
    std::optional<Arbiter> arbiter = {};           // if empty, all waiters use `node`
    server::Arrival arrival = server::kNoArrival;  // not before that of the latest waiter
    Words served;                                  // the elements, by waiter
    size_t open_steps = 0;                         // requests and polls
    bool is_void = false;
    std::map<size_t, Waiter> waiters = {};  // by index in `served`, without the producer
    uint64_t places_lost = 0;               // the arbiter's count at the start
    uint64_t pushed_us = 0;
    ActivePeriod period = {};
  };

  // Returns true if every waiter that was overtaken has an excuse.
  [[nodiscard]] bool is_in_order(const Round& round) {
    for (const auto& [index, waiter] : round.waiters) {
      if (round.served[index] == std::ranges::min(std::span(round.served).subspan(index))) continue;
      if (!waiter.excuse) return false;
      excuse(*waiter.excuse);
    }
    return true;
  }

  [[nodiscard]] bool may_have_lost_permit(const Round& round, const Waiter& waiter) {
    if (!round.arbiter) return false;
    if (round.arbiter != arbiter_for(round.queue.key)) return true;
    const bool may_be_slow =
        undelayed_since_us() > round.pushed_us || transaction_us_max() >= kSkipUs;
    return may_be_slow && waiter.served_us >= round.pushed_us + kSkipUs &&
           places_lost(*round.arbiter) != round.places_lost;
  }

  void begin_later() {
    pause(producer_, kPauseMaxUs, [this] {
      SimRng& rng = producer_.rng();
      constexpr std::array kTypes = {store::Type::list, store::Type::list, store::Type::zset,
                                     store::Type::stream};
      Round& round =
          rounds_.emplace_back(Round{.queue = {.key = fmt::format("{}:{}", name(), rounds_.size()),
                                               .type = kTypes.at(rng.below(kTypes.size()))},
                                     .node = world().random_node(rng),
                                     .served = Words(rng.between(2, kWaitersMax))});
      if (rng.chance(700)) round.arbiter = arbiter_for(round.queue.key);
      if (round.arbiter) round.places_lost = places_lost(*round.arbiter);
      if (round.queue.type != store::Type::stream) return block(round, 0);
      round.queue.group = "g";
      ++round.open_steps;
      send(producer_, {{"XGROUP", "CREATE", round.queue.key, "g", "$", "MKSTREAM"}},
           [this, &round](const Replies& replies) {
             if (replies[0].is_ok()) block(round, 0);
             end_step(round, replies);
           });
    });
  }

  void end_step(Round& round, const Replies& replies = {}) {
    for (const Reply& reply : replies) {
      round.period.add(reply);
      if (!reply.is_ok() || reply.is_null()) round.is_void = true;
    }
    if (--round.open_steps > 0) return;
    for (auto& [index, waiter] : round.waiters) {
      waiter.excuse = sessions_.excuse_at(waiter.node, round.period.from_us);
      if (!waiter.excuse && may_have_lost_permit(round, waiter))
        waiter.excuse = Excuse::session_permit_lost;
      if (round.is_void || waiter.excuse) continue;
      QUORIS_REACHED("sim: the order of waiters is judged");
      if (round.arbiter) QUORIS_REACHED("sim: the order of waiters is judged across nodes");
    }
    begin_later();
  }

  [[nodiscard]] static Words draw_pop(SimRng& rng, const PermitQueue& queue) {
    const std::string& key = queue.key;
    if (queue.type == store::Type::stream) {
      return {"XREADGROUP", "GROUP", queue.group, "c", "COUNT", "1",
              "BLOCK",      "3000",  "STREAMS",   key, ">"};
    }
    const std::string pop = queue.type == store::Type::list ? "BLPOP" : "BZPOPMIN";
    if (rng.chance(500)) return {pop, key, kTimeoutS};
    if (queue.type == store::Type::zset || rng.chance(500))
      return {pop, key + ":empty", key, kTimeoutS};
    return {"BLMOVE", key, key + ":moved", "LEFT", "RIGHT", kTimeoutS};
  }

  // Every kind of reply ends with the element, or with a score that equals it.
  [[nodiscard]] static std::string element_of(const resp::Value& value) {
    return value.items.empty() ? value.text : element_of(value.items.back());
  }

  // Returns the one node that leads the key's partition and orders its waiters, or null.
  [[nodiscard]] Machine* primary_of(const std::string& key) {
    Machine* primary = nullptr;
    for (size_t i = 0; i < world().nodes(); ++i) {
      Machine& machine = world().machine(i);
      server::SharedData* const data =
          machine.node() == nullptr ? nullptr : machine.node()->shared_data();
      if (data == nullptr) continue;
      if (!data->is_led_here(data->database_of(key))) continue;
      if (primary != nullptr) return nullptr;
      primary = &machine;
    }
    return primary;
  }

  [[nodiscard]] static server::PermitArbiter& arbiter_of(Machine& machine) {
    return machine.node()->shared_data()->router().waits().arbiter();
  }

  [[nodiscard]] std::optional<Arbiter> arbiter_for(const std::string& key) {
    Machine* const primary = primary_of(key);
    if (primary == nullptr) return std::nullopt;
    const topology::ClusterMap& map = primary->member()->map();
    return Arbiter{primary->index(), primary->lives(), partitions_on(*primary),
                   entry_in(map, final_partition_of(world(), key)).epoch,
                   entry_in(map, PartitionIndex{0}).epoch};
  }

  [[nodiscard]] uint64_t places_lost(const Arbiter& arbiter) {
    return arbiter_of(world().machine(arbiter.machine)).places_lost();
  }

  // A wait across partitions reaches the primary after its client has blocked. Its arrival is read
  // from the sequencer's clock, so both clocks must have passed it before the next client comes.
  [[nodiscard]] bool has_arrived(Round& round, Machine& waiters_node) {
    if (!round.arbiter) return true;
    Machine* const primary = primary_of(round.queue.key);
    Machine* const sequencer = primary_of("");
    if (primary == nullptr || sequencer == nullptr || waiters_node.node()->shared_data() == nullptr)
      return false;
    if (round.arrival == server::kNoArrival) round.arrival = arbiter_of(waiters_node).newest();
    const auto has_passed = [&round](Machine& machine) {
      return arbiter_of(machine).newest() >= round.arrival ||
             machine.node()->runtime().now_us() > static_cast<int64_t>(round.arrival);
    };
    return has_passed(*primary) && has_passed(*sequencer) &&
           arbiter_of(*primary).has_entry(round.queue, waiters_node.member()->number());
  }

  void block(Round& round, size_t index) {
    if (index == round.served.size()) return push(round);
    ScriptedClient& waiter = *waiters_[index];
    const std::string session = fmt::format("{}:{}", round.queue.key, index);
    waiter.reconnect();
    waiter.pin(round.arbiter ? world().random_node(waiter.rng()) : round.node);
    round.arrival = server::kNoArrival;
    ++round.open_steps;
    send(waiter, {linearizable_levels(waiter.rng()), {"CLIENT", "SETNAME", session}},
         [this, &round, &waiter, index, session](const Replies& greetings) {
           if (greetings[1].is_ok()) {
             round.open_steps += 2;
             send(waiter, {draw_pop(waiter.rng(), round.queue)},
                  [this, &round, index](const Replies& replies) {
                    round.served[index] = element_of(replies[0].value);
                    round.waiters[index] = {.node = replies[0].node,
                                            .served_us = replies[0].ended_us};
                    end_step(round, replies);
                  });
             await_blocked(round, index, greetings[1], session);
           }
           end_step(round, greetings);
         });
  }

  void await_blocked(Round& round, size_t index, const Reply& greeting, const std::string& name) {
    const server::Session* const session = sessions_.find(greeting, name);
    if (session == nullptr || waiters_[index]->is_idle() || is_finished()) {
      round.is_void = true;
    } else if (session->is_blocked() && has_arrived(round, world().machine(greeting.node))) {
      block(round, index + 1);
    } else {
      return producer_.after(kPollUs, [this, &round, index, greeting, name] {
        await_blocked(round, index, greeting, name);
      });
    }
    end_step(round);
  }

  // Pushes the elements 0, 1, 2 and so on, in one command or in several.
  void push(Round& round) {
    const PermitQueue& queue = round.queue;
    if (round.arbiter) round.served.emplace_back();
    std::vector<Words> commands;
    for (size_t number = 0; number < round.served.size(); ++number) {
      const std::string element = std::to_string(number);
      if (queue.type == store::Type::stream) {
        commands.push_back({"XADD", queue.key, "*", "field"});
      } else if (number == 0 || producer_.rng().chance(500)) {
        commands.push_back({queue.type == store::Type::list ? "RPUSH" : "ZADD", queue.key});
      }
      if (queue.type == store::Type::zset) commands.back().push_back(element);
      commands.back().push_back(element);
    }
    if (round.arbiter) commands.push_back(draw_pop(producer_.rng(), queue));
    ++round.open_steps;
    round.pushed_us = world().now_us();
    producer_.reconnect();
    send(producer_, commands, [this, &round](const Replies& replies) {
      if (round.arbiter) round.served.back() = element_of(replies.back().value);
      end_step(round, replies);
    });
  }

  SessionWatch sessions_;
  ScriptedClient& producer_ = add_client();
  std::array<ScriptedClient*, kWaitersMax> waiters_{};
  std::deque<Round> rounds_;
};

}  // namespace

extern constexpr ScenarioRow kWaiterOrderScenario = {
    .name = "waiter-order",
    .help = "blocked clients get their elements in arrival order, whichever nodes they use",
    .permille = 50,
    .make = &make_scenario<WaiterOrder>};

}  // namespace quoris::sim
