// OutageScenario: the base of scenarios that play their own fault on a healthy cluster, and then
// demand exact replies and no errors.
//
// Each client pipelines increments, reads, conditional writes and transactions across partitions on
// keys of its own, so every reply is known when its command is sent.
//
// If the command line asks for other faults, or for fewer than three replicas, the scenario plays
// none and checks only the replies that are no errors.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

class OutageScenario : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  // Asks for three replicas, the default request timeout and no other faults.
  static void configure(SimRng& rng, SimOptions& options);

 protected:
  static constexpr uint64_t kWatchUs = 20'000;
  static constexpr uint64_t kNotYet = ~uint64_t{0};

  // Returns true if the scenario's own faults excuse this error.
  [[nodiscard]] virtual bool may_fail(const Reply& reply) const = 0;
  [[nodiscard]] virtual std::string describe_outage() const = 0;

  // Spreads `count` clients over the nodes.
  void start_clients(SimRng& rng, size_t count, uint64_t pause_us_max);
  void send_from_all_clients();
  [[nodiscard]] const std::string& any_key(SimRng& rng) const;
  void check_error(const Words& command, const Reply& reply);

  [[nodiscard]] bool is_only_fault() const { return is_only_fault_; }

  // Runs `begin`, whose faults count as the scenario's own.
  void play(const Step& begin);

  // Returns true if the cluster has been healthy for a while, counting from `since_us` at the
  // earliest. Call it every kWatchUs.
  [[nodiscard]] bool is_stable(uint64_t since_us);

 private:
  static constexpr size_t kKeys = 3;

  // What the keys hold once all commands that were sent have run. 0 stands for an absent key.
  struct Model {
    std::array<std::string, kKeys> keys = {};
    std::array<int64_t, kKeys> values = {};
    uint64_t connection = 0;
    ActivePeriod period = {};
    bool is_valid = true;
  };

  struct Owner {
    ScriptedClient& client;
    std::shared_ptr<Model> model = {};  // shared with the open sends, which may outlive its use
    size_t open_sends = 0;
  };

  struct Prediction {
    size_t key = 0;
    Words command;
    std::string expected;  // as reply_text() gives it
  };

  void send_pipeline(Owner& owner);
  static void add_command(SimRng& rng, Model& model, std::vector<Prediction>& steps);
  static void add_transaction(SimRng& rng, Model& model, std::vector<Prediction>& steps);
  void check(Model& model, const Prediction& step, const Reply& reply);
  void on_fault(const FaultEvent& fault) override;
  void on_process(Machine& machine, ProcessEvent event) override;

  std::deque<Owner> owners_;
  uint64_t keys_ = 0;
  uint64_t unhealthy_us_ = 0;  // when the cluster was last unhealthy
  bool is_only_fault_ = false;
  bool is_playing_ = false;
};

}  // namespace quoris::sim
