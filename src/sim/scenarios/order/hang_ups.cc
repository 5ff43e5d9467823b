// Scenario: a client sends a pipeline and closes its connection without waiting for the replies.
//
// The steps of a pipeline append their numbers to three lists in two databases: by plain commands,
// scripts and transactions, some of which also SELECT. Unless a request fails or the node ends, all
// steps run, up to a BLPOP that would wait. This includes failovers. In any case a list holds no
// step twice, and its steps are in the order sent.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "sim/scenarios/order/session_watch.h"
#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class HangUps final : public TransactionScenario {
 public:
  explicit HangUps(const Context& context)
      : TransactionScenario(context, "hang-ups"), sessions_(context.world) {}

  void start() override {
    for (size_t i = 0; i < kClients; ++i) connect_later(add_client());
  }

  [[nodiscard]] bool is_idle() const override {
    return open_visits_ == 0 && TransactionScenario::is_idle();
  }

  void audit() override {
    Pipeline reads;
    // Each SELECT waits for the reads before it, so the reads are grouped by database.
    for (size_t list = 0; list < kDatabases.size() * kKeys; ++list) {
      if (list % kKeys == 0) reads.add({"SELECT", kDatabases[list / kKeys]});
      for (Visit& visit : visits_) {
        reads.add({"LRANGE", visit.keys[list % kKeys], "0", "-1"},
                  [this, &visit, list](const Reply& reply) { check(visit, list, reply.value); });
      }
    }
    read_pipeline_at_end(reads, [] {});
  }

 private:
  static constexpr size_t kClients = 2;
  static constexpr size_t kKeys = 3;
  static constexpr std::array kDatabases = {"0", "2"};
  static constexpr uint64_t kPauseMaxUs = 600'000;
  static constexpr uint64_t kPollUs = 10'000;

  // One connection.
  struct Visit {
    Words keys;                                                 // the first also names the session
    std::array<Words, kDatabases.size()* kKeys> expected = {};  // by database and key
    Reply greeting = {};
    ActivePeriod period = {};
    std::optional<Excuse> excuse = {};
  };

  void connect_later(ScriptedClient& client) {
    pause(client, kPauseMaxUs, [this, &client] {
      const Words keys = make_keys(std::to_string(++connections_), kKeys);
      ++open_visits_;
      client.send({linearizable_levels(client.rng()), {"CLIENT", "SETNAME", keys[0]}},
                  [this, &client, keys](const Replies& replies) {
                    if (!std::ranges::all_of(replies, &Reply::is_ok)) return end_visit(client);
                    hang_up(client,
                            visits_.emplace_back(Visit{.keys = keys, .greeting = replies[1]}));
                  });
    });
  }

  void hang_up(ScriptedClient& client, Visit& visit) {
    visit.period.add(visit.greeting);
    client.send(draw_pipeline(client.rng(), visit).commands(), [](const Replies& /*replies*/) {});
    const LinkQuality& link = world().options().link;
    const uint64_t hops = client.rng().chance(500) ? 0 : client.rng().below(20);
    client.after(hops * (link.latency_us + link.jitter_us), [this, &client, &visit] {
      client.reconnect();
      await_end(client, visit);
    });
  }

  void await_end(ScriptedClient& client, Visit& visit) {
    if (sessions_.find(visit.greeting, visit.keys[0]) != nullptr) {
      return client.after(kPollUs, [this, &client, &visit] { await_end(client, visit); });
    }
    visit.period.to_us = world().now_us();
    // A node that shuts down may close the idle connection before the pipeline arrives.
    const bool has_ended = sessions_.has_ended(visit.greeting) ||
                           world().machine(visit.greeting.node).node()->runtime().is_leaving();
    visit.excuse = has_ended ? Excuse::session_ended
                             : sessions_.excuse_at(visit.greeting.node, visit.period.from_us);
    if (!visit.excuse && sessions_.has_primary_refused(visit.keys, visit.period.from_us)) {
      visit.excuse = Excuse::session_failure;
    }
    if (!visit.excuse) QUORIS_REACHED("sim: the pipeline of a closed connection is judged");
    end_visit(client);
  }

  void end_visit(ScriptedClient& client) {
    --open_visits_;
    client.reconnect();
    connect_later(client);
  }

  [[nodiscard]] static Pipeline draw_pipeline(SimRng& rng, Visit& visit) {
    Pipeline pipeline;
    size_t database = 0;
    bool is_blocked = false;
    const auto select = [&]() -> Words {
      database = 1 - database;
      return {"SELECT", kDatabases[database]};
    };
    const auto push = [&](size_t key, uint64_t step) -> Words {
      if (!is_blocked) visit.expected[database * kKeys + key].push_back(std::to_string(step));
      return {"RPUSH", visit.keys[key], std::to_string(step)};
    };
    for (uint64_t step = 10, end = rng.between(12, 26); step < end; ++step) {
      const size_t key = rng.below(kKeys);
      const size_t other = (key + 1) % kKeys;
      const uint64_t choice = rng.below(40);
      if (choice < 14) {
        pipeline.add(push(key, step));
      } else if (choice < 19) {
        pipeline.add_script({push(key, step)}, {visit.keys[key]}, kOneSlotVariant, {});
      } else if (choice < 26) {
        pipeline.add_atomic(rng, {push(key, step), push(other, step)},
                            {visit.keys[key], visit.keys[other]}, {});
      } else if (choice < 31) {
        pipeline.add_multi({select(), push(key, step)}, {});
      } else if (choice < 34) {
        pipeline.add(select());
      } else if (choice < 37) {
        pipeline.add({"EXISTS", visit.keys[key], visit.keys[other]});
      } else if (choice < 39) {
        pipeline.add({"PUBLISH", "hang-ups", "message"});
      } else {
        pipeline.add({"BLPOP", visit.keys[key] + ":empty", "0"});
        is_blocked = true;
      }
    }
    return pipeline;
  }

  // All steps have two digits, so their texts sort as their numbers do.
  void check(const Visit& visit, size_t list, const resp::Value& value) {
    Words steps;
    for (const resp::Value& item : value.items) steps.push_back(item.text);
    const bool is_ordered = std::ranges::adjacent_find(steps, std::greater_equal()) == steps.end();
    if (steps == visit.expected[list]) return;
    if (visit.excuse && is_ordered) return excuse(*visit.excuse);
    complain_unless_any_lost(
        {visit.keys[list % kKeys]}, visit.period,
        fmt::format("database {} has the steps [{}] of [{}] (node {}, {} to {} us)",
                    kDatabases[list / kKeys], fmt::join(steps, " "),
                    fmt::join(visit.expected[list], " "), visit.greeting.node + 1,
                    visit.period.from_us, visit.period.to_us));
  }

  SessionWatch sessions_;
  std::deque<Visit> visits_;
  size_t open_visits_ = 0;
  uint64_t connections_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kHangUpsScenario = {
    .name = "hang-ups",
    .help = "clients close without reading: their pipelines still run, in order and with SELECT",
    .permille = 60,
    .configure = &configure_transactions,
    .make = &make_scenario<HangUps>};

}  // namespace quoris::sim
