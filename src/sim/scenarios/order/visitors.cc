// Scenario: short connections that subscribe, block or track keys, and then hang up.
//
// IdleChecker finds what they leave behind. Meanwhile all nodes publish, so they hold filter
// leases. A fault may lose a message, so the scenario checks the publishers' decision instead: once
// a subscription is confirmed, no node may skip the subscriber's node.
#include <fmt/format.h>

#include <string>

#include "base/fault_point.h"
#include "base/units.h"
#include "routing/shared_data.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class Visitors final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "visitors"; }

  void start() override {
    for (size_t i = 0; i < kClients; ++i) visit_later(add_client());
  }

 private:
  static constexpr size_t kClients = 3;
  static constexpr uint64_t kPauseMaxUs = 300'000;

  void visit_later(ScriptedClient& client) {
    pause(client, kPauseMaxUs, [this, &client] {
      client.reconnect();
      const std::string key = fmt::format("visitor:{}", ++visits_);
      if (client.rng().chance(400)) return subscribe(client, key);
      send(client, draw_commands(client.rng(), key),
           [this, &client](const Replies& /*replies*/) { visit_later(client); });
    });
  }

  [[nodiscard]] static std::vector<Words> draw_commands(SimRng& rng, const std::string& key) {
    if (rng.chance(500)) return {{"PUBLISH", "visitors", key}};
    if (rng.chance(300)) return {{"CLIENT", "TRACKING", "ON"}, {"GET", key}};
    if (rng.chance(500)) return {{"XREAD", "BLOCK", "20", "STREAMS", key, "$"}};
    return {{"BLPOP", key, "0.02"}};
  }

  void subscribe(ScriptedClient& client, const std::string& channel) {
    using NameKind = server::PubSub::Kind;
    const NameKind kind =
        server::PubSub::kKinds.at(client.rng().below(server::PubSub::kKinds.size()));
    const std::string prefix = kind == NameKind::pattern         ? "P"
                               : kind == NameKind::shard_channel ? "S"
                                                                 : "";
    send(client, {{prefix + "SUBSCRIBE", channel}},
         [this, &client, kind, channel](const Replies& replies) {
           if (replies[0].is_ok())
             check_publishers(world().machine(replies[0].node), kind, channel);
           visit_later(client);
         });
  }

  [[nodiscard]] static bool shares_data(Machine& machine) {
    return machine.node() != nullptr && machine.node()->shared_data() != nullptr;
  }

  void check_publishers(Machine& subscriber, server::PubSub::Kind kind,
                        const std::string& channel) {
    if (!shares_data(subscriber) ||
        subscriber.node()->exec().pubsub().subscribers(kind, channel) == 0)
      return;
    for (size_t i = 0; i < world().nodes(); ++i) {
      Machine& publisher = world().machine(i);
      if (!shares_data(publisher)) continue;
      const uint64_t now_us = publisher.observe(
          [&](auto& /*control*/) { return publisher.clock().monotonic_ns() / kNsPerUs; });
      const auto skips = [&](std::string_view asked) {
        return publisher.node()->shared_data()->message_filter().may_skip(
            subscriber.member()->number(),
            {.name = asked, .is_shard = kind == server::PubSub::Kind::shard_channel}, now_us);
      };
      if (skips("visitors")) QUORIS_REACHED("sim: a publisher skips a node");
      if (!skips(channel)) continue;
      complain(fmt::format("{} us: {} would skip {}, which has confirmed a subscription of {}",
                           world().now_us(), publisher.name(), subscriber.name(), channel));
    }
  }

  uint64_t visits_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kVisitorsScenario = {
    .name = "visitors",
    .help =
        "short connections leave nothing behind, and publishers know each confirmed subscription",
    .permille = 50,
    .make = &make_scenario<Visitors>};

}  // namespace quoris::sim
