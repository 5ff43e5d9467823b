// Scenario: clients hang up, beside a large pool of workers that wait across partitions.
//
// A pipeline that has reached the node runs completely. A blocking pop whose client has left takes
// no job that is pushed afterwards. Every job reaches one worker, and BLMOVE's destination.
#include <fmt/format.h>

#include <string>
#include <vector>

#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

class WorkerHangUpsScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "worker-hang-ups"; }

  void audit() override {
    const std::vector<Words> reads = {{"LLEN", kJobs}, {"LLEN", kMoved}, {"LLEN", kLog}};
    read_at_end(reads, [this](const Replies& replies) {
      const int64_t kept = replies[0].value.integer + (moves_ ? replies[1].value.integer : popped_);
      if (kept != pushed_) fail(fmt::format("{} of {} jobs are accounted for", kept, pushed_));
      if (replies[2].value.integer == logged_) return;
      fail(fmt::format("{} of {} commands ran after their client had hung up",
                       replies[2].value.integer, logged_));
    });
  }

 private:
  static constexpr const char* kJobs = "hang-ups:jobs";
  static constexpr const char* kMoved = "hang-ups:moved";
  static constexpr const char* kLog = "hang-ups:log";
  static constexpr size_t kWorkers = 20;  // a large pool
  static constexpr size_t kRounds = 5;
  static constexpr size_t kPipelineDepth = 10;
  static constexpr uint64_t kRoundUs = 800'000;
  static constexpr uint64_t kStepUs = 12'000;

  void begin() override {
    ScriptedClient& producer = add_client();
    moves_ = producer.rng().chance(500);
    pop_ = moves_ ? Words{"BLMOVE", kJobs, kMoved, "LEFT", "RIGHT", "2"}
                  : Words{"BLPOP", kJobs, kMoved, "2"};
    for (size_t i = 0; i < kWorkers; ++i) work(add_pooled());
    for (size_t round = 1; round <= kRounds; ++round) {
      after(round * kRoundUs, [this, &producer] {
        if (is_finished()) return;
        // The first attempt makes the pool pause, so the second client hangs up in its queue.
        leave_pool();
        after(kStepUs, [this] { leave_pool(); });
        after(5 * kStepUs, [this, &producer] { push(producer); });
        after(kRoundUs / 2, [this] { leave_pipeline(); });
      });
    }
  }

  [[nodiscard]] ScriptedClient& add_pooled() {
    ScriptedClient& client = add_client();
    client.pin(0);
    return client;
  }

  void work(ScriptedClient& worker) {
    if (is_finished()) return;
    worker.send({pop_}, [this, &worker](const Replies& replies) {
      expect_ok(replies[0]);
      if (!replies[0].is_null()) ++popped_;
      work(worker);
    });
  }

  // More jobs than workers, so that some are left for a later attempt.
  void push(ScriptedClient& producer) {
    Words command = {"RPUSH", kJobs};
    for (size_t i = 0; i < 2 * kWorkers; ++i) command.push_back(std::to_string(++pushed_));
    producer.send({command}, [this](const Replies& replies) { expect_ok(replies[0]); });
  }

  // Sends the commands on an open connection, and closes it after `delay_us`.
  void send_and_leave(ScriptedClient& client, const std::vector<Words>& commands,
                      uint64_t delay_us) {
    client.expect_disconnects();
    client.send({{"PING"}}, [this, &client, commands, delay_us](const Replies& /*replies*/) {
      client.send(commands, [](const Replies& /*replies*/) {});
      after(delay_us, [&client] { client.reconnect(); });
    });
  }

  void leave_pool() { send_and_leave(add_pooled(), {pop_}, kStepUs / 2); }

  // Each WATCH holds up the commands behind it, so most are unread when the client is gone.
  void leave_pipeline() {
    std::vector<Words> commands;
    for (size_t i = 0; i < kPipelineDepth; ++i, logged_ += 2) {
      commands.push_back({"RPUSH", kLog, "command"});
      commands.insert(commands.end(),
                      {{"WATCH", kLog}, {"MULTI"}, {"RPUSH", kLog, "transaction"}, {"EXEC"}});
    }
    send_and_leave(add_client(), commands, 1);
  }

  Words pop_;
  bool moves_ = false;
  int64_t pushed_ = 0;
  int64_t popped_ = 0;
  int64_t logged_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kWorkerHangUpsScenario = {
    .name = "worker-hang-ups",
    .help = "clients hang up beside a worker pool: pipelines still run, and no job is lost",
    .permille = 15,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(3, 5), 10);
          // An attempt that is sent before the hang-up must end before the next job is pushed.
          options.link = {.latency_us = 400, .jitter_us = 100};
        },
    .make = &make_scenario<WorkerHangUpsScenario>};

}  // namespace quoris::sim
