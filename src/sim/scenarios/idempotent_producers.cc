// Scenario: producers send each entry with XADD IDMP until it is acknowledged, and sometimes again.
//
// All acknowledgements of one iid name the same entry, and the stream has that entry and no other
// with this iid. An iid expires by the cluster time, so a second entry is allowed once that time
// has passed the first entry's ID by the default duration, even if it has stepped back since.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "base/text.h"
#include "node/node.h"
#include "sim/scenarios/client_scenario.h"
#include "store/collections/idmp_config.h"

namespace quoris::sim {

namespace {

class IdempotentProducersScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "idempotent-producers"; }

  void start() override {
    for (size_t producer = 0; producer < kProducers; ++producer) {
      ScriptedClient& client = add_client();
      client.set_setup({linearizable_levels(client.rng())});
      pause(client, kPauseMaxUs, [this, &client, producer] { produce(client, producer, 0); });
    }
  }

  void audit() override {
    read_at_end({{"XRANGE", kKey, "-", "+"}}, [this](const Replies& replies) {
      complain_unless_lost(kKey, period_, check(replies[0].value));
    });
  }

 private:
  static constexpr size_t kProducers = 3;
  static constexpr uint64_t kPauseMaxUs = 200'000;
  static constexpr const char* kKey = "once";

  void produce(ScriptedClient& client, size_t producer, uint64_t number) {
    const std::string iid = fmt::format("{}/{}", producer, number);
    send(client, {{"XADD", kKey, "IDMP", std::to_string(producer), iid, "*", "iid", iid}},
         [this, &client, producer, number, iid](const Replies& replies) {
           period_.add(replies[0]);
           if (replies[0].is_ok()) acknowledged_[iid].insert(replies[0].value.text);
           const uint64_t next =
               replies[0].is_ok() && client.rng().chance(400) ? number + 1 : number;
           roam(client, replies);
           pause(client, kPauseMaxUs,
                 [this, &client, producer, next] { produce(client, producer, next); });
         });
  }

  // TimeChecker demands that only a majority of wrong clocks moves the cluster time.
  void on_turn(Machine& machine) override {
    if (machine.node() == nullptr || !machine.node()->runtime().knows_time()) return;
    const auto time_ms = static_cast<uint64_t>(machine.node()->runtime().data_time_ms());
    latest_ms_ = std::max(latest_ms_, time_ms);
    step_back_ms_max_ = std::max(step_back_ms_max_, latest_ms_ - time_ms);
  }

  // Returns true if the iid of an entry can have expired before a later entry was added.
  [[nodiscard]] bool may_have_expired(uint64_t first_ms, uint64_t second_ms) {
    const uint64_t expiry_ms = first_ms + store::IdmpConfig().duration_s * 1000;
    return second_ms >= expiry_ms ||
           excuse_if(std::min(latest_ms_, second_ms + step_back_ms_max_) >= expiry_ms,
                     Excuse::idmp_clocks);
  }

  // Returns the violation, or an empty string.
  [[nodiscard]] std::string check(const resp::Value& range) {
    std::map<std::string, uint64_t> added_ms;  // by iid
    for (const resp::Value& entry : range.items) {
      const std::string& id = entry.items.at(0).text;
      const std::string& iid = entry.items.at(1).items.at(1).text;
      const uint64_t ms = parse_uint64(id.substr(0, id.find('-'))).value_or(0);
      const auto earlier = added_ms.find(iid);
      if (earlier != added_ms.end() && !may_have_expired(earlier->second, ms)) {
        return fmt::format("iid {} has added a second entry, {}", iid, id);
      }
      added_ms[iid] = ms;
      acknowledged_[iid].erase(id);
    }
    for (const auto& [iid, ids] : acknowledged_) {
      if (!ids.empty()) return fmt::format("entry {} of iid {} is missing", *ids.begin(), iid);
    }
    return {};
  }

  std::map<std::string, std::set<std::string>> acknowledged_;  // entry IDs, by iid
  ActivePeriod period_;
  uint64_t latest_ms_ = 0;         // the highest cluster time that any node has had
  uint64_t step_back_ms_max_ = 0;  // the most that a node's time has been below latest_ms_
};

}  // namespace

extern constexpr ScenarioRow kIdempotentProducersScenario = {
    .name = "idempotent-producers",
    .help = "XADD IDMP, repeated after errors and at random: each iid adds one entry",
    .permille = 100,
    .make = &make_scenario<IdempotentProducersScenario>};

}  // namespace quoris::sim
