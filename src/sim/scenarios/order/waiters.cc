// Scenario: clients that are blocked on the same node are served in the order of their arrival.
//
// In each round a few clients block on a new list, one after the other: by BLPOP, BLMOVE, or BLPOP
// with a second key. Then a producer at any node pushes one element for each. A round is void if a
// request fails meanwhile, because a waiter whose retry has failed may be overtaken.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "server/connection/session.h"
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
      if (round.is_void || std::ranges::is_sorted(round.served)) continue;
      if (round.excuse) {
        excuse(*round.excuse);
        continue;
      }
      complain_unless_any_lost(
          {round.key}, round.period,
          fmt::format("the waiters at node {} got the elements {} ({} to {} us)", round.node + 1,
                      fmt::join(round.served, " "), round.period.from_us, round.period.to_us));
    }
  }

 private:
  static constexpr size_t kWaitersMax = 5;
  static constexpr uint64_t kPauseMaxUs = 500'000;
  static constexpr uint64_t kPollUs = 2'000;
  static constexpr const char* kTimeoutS = "3";

  struct Round {
    std::string key;
    size_t node = 0;
    Words served;           // the elements, by waiter
    size_t open_steps = 0;  // requests and polls
    bool is_void = false;
    std::optional<Excuse> excuse = {};
    ActivePeriod period = {};
  };

  void begin_later() {
    pause(producer_, kPauseMaxUs, [this] {
      SimRng& rng = producer_.rng();
      block(rounds_.emplace_back(Round{.key = fmt::format("{}:{}", name(), rounds_.size()),
                                       .node = world().random_node(rng),
                                       .served = Words(rng.between(2, kWaitersMax))}),
            0);
    });
  }

  void end_step(Round& round, const Replies& replies = {}) {
    for (const Reply& reply : replies) {
      round.period.add(reply);
      if (!reply.is_ok() || reply.is_null()) round.is_void = true;
    }
    if (--round.open_steps > 0) return;
    round.excuse = sessions_.excuse_since(round.period.from_us);
    if (!round.is_void && !round.excuse) QUORIS_REACHED("sim: the order of waiters is judged");
    begin_later();
  }

  [[nodiscard]] static Words draw_pop(SimRng& rng, const std::string& key) {
    if (rng.chance(500)) return {"BLPOP", key, kTimeoutS};
    if (rng.chance(500)) return {"BLPOP", key + ":empty", key, kTimeoutS};
    return {"BLMOVE", key, key + ":moved", "LEFT", "RIGHT", kTimeoutS};
  }

  void block(Round& round, size_t index) {
    if (index == round.served.size()) return push(round);
    ScriptedClient& waiter = *waiters_[index];
    const std::string session = fmt::format("{}:{}", round.key, index);
    waiter.reconnect();
    waiter.pin(round.node);
    ++round.open_steps;
    send(waiter, {linearizable_levels(waiter.rng()), {"CLIENT", "SETNAME", session}},
         [this, &round, &waiter, index, session](const Replies& greetings) {
           if (greetings[1].is_ok()) {
             round.open_steps += 2;
             send(waiter, {draw_pop(waiter.rng(), round.key)},
                  [this, &round, index](const Replies& replies) {
                    const resp::Value& value = replies[0].value;
                    round.served[index] = (value.items.empty() ? value : value.items.back()).text;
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
    } else if (session->is_blocked()) {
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
    std::vector<Words> commands;
    for (size_t element = 0; element < round.served.size(); ++element) {
      if (element == 0 || producer_.rng().chance(500)) commands.push_back({"RPUSH", round.key});
      commands.back().push_back(std::to_string(element));
    }
    ++round.open_steps;
    producer_.reconnect();
    send(producer_, commands, [this, &round](const Replies& replies) { end_step(round, replies); });
  }

  SessionWatch sessions_;
  ScriptedClient& producer_ = add_client();
  std::array<ScriptedClient*, kWaitersMax> waiters_{};
  std::deque<Round> rounds_;
};

}  // namespace

extern constexpr ScenarioRow kWaiterOrderScenario = {
    .name = "waiter-order",
    .help = "clients that are blocked on one node get the elements of a list in arrival order",
    .permille = 50,
    .make = &make_scenario<WaiterOrder>};

}  // namespace quoris::sim
