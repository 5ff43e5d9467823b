#include "sim/scenarios/transactions/across_partitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <string>

#include "sim/clients/scripted_client.h"

namespace quoris::sim {

namespace {

// Asks each node for INFO until it reports no lock and no record.
class LeftoverCheck final : public Scenario {
 public:
  using Scenario::Scenario;

  [[nodiscard]] std::string_view name() const override { return "transactions"; }

  void start() override {}

  void audit() override {
    deadline_us_ = world().now_us() + kReleaseUs;
    for (size_t node = 0; node < world().nodes(); ++node) {
      ++open_nodes_;
      ScriptedClient& client = clients_.emplace_back(world());
      client.pin(node);
      ask(client, world().machine(node));
    }
  }

  [[nodiscard]] bool is_idle() const override { return open_nodes_ == 0; }

 private:
  static constexpr uint64_t kReleaseUs = 10'000'000;
  static constexpr uint64_t kPollUs = 250'000;

  // Returns the first field that is missing or not zero, or an empty string.
  [[nodiscard]] static std::string find_leftover(const std::string& info) {
    constexpr auto kFields = std::to_array<std::string_view>(
        {"transaction_locked_keys", "transaction_prepare_records", "transaction_commit_records"});
    for (const std::string_view field : kFields) {
      const size_t at = info.find(fmt::format("{}:", field));
      if (at == std::string::npos) return fmt::format("no field {}", field);
      std::string line = info.substr(at, info.find('\r', at) - at);
      if (!line.ends_with(":0")) return line;
    }
    return {};
  }

  void ask(ScriptedClient& client, const Machine& machine) {
    if (!machine.is_deployed() || !machine.is_serving()) {
      --open_nodes_;
      return;
    }
    client.send({{"INFO", "transactions"}}, [this, &client, &machine](const Replies& replies) {
      const std::string& text = replies[0].value.text;
      const std::string leftover = replies[0].is_ok() ? find_leftover(text) : text;
      if (!leftover.empty() && world().now_us() < deadline_us_) {
        return client.after(kPollUs, [this, &client, &machine] { ask(client, machine); });
      }
      --open_nodes_;
      if (leftover.empty()) return;
      complain(fmt::format("{} us, after settling: INFO transactions of {} gives {}",
                           world().now_us(), machine.name(), leftover));
    });
  }

  std::deque<ScriptedClient> clients_;
  size_t open_nodes_ = 0;
  uint64_t deadline_us_ = 0;
};

}  // namespace

void configure_transactions(SimRng& rng, SimOptions& options) {
  if (options.is_given("partitions")) return;
  if (options.partitions == 1 && rng.chance(800)) options.partitions = 4;
}

bool has_atomic_writes(const Scenario::Context& context) {
  return std::ranges::none_of(context.options.settings, [](const auto& setting) {
    return setting.first == "atomic-multi-key-commands" && setting.second == "no";
  });
}

std::unique_ptr<Scenario> make_leftover_check(const Scenario::Context& context) {
  return make_scenario<LeftoverCheck>(context);
}

}  // namespace quoris::sim
