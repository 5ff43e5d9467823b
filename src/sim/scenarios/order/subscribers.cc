// Scenario: a subscriber that stays connected has missed no acknowledged message.
// `rolling-restart` checks that planned stops disconnect nobody.
#include <fmt/format.h>

#include <deque>
#include <string>
#include <vector>

#include "base/units.h"
#include "sim/scenarios/client_scenario.h"
#include "sim/scenarios/order/listener.h"

namespace quoris::sim {

namespace {

class SubscribersScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "subscribers"; }

  void start() override {
    for (size_t i = 0; i < kClients; ++i) {
      ScriptedClient& subscriber = add_client();
      Listener& listener = listeners_.emplace_back(subscriber, kChannel);
      repeat(subscriber, kPauseMaxUs, [&listener] { listener.poll(); });
      ScriptedClient& publisher = add_client();
      publisher.set_setup({{"CONSISTENCY", "QUORUM"}});
      publish_later(publisher);
    }
  }

  void audit() override {
    is_waiting_ = true;
    world().queue().schedule(kNoticeUs, [this] {
      is_waiting_ = false;
      for (Listener& listener : listeners_) {
        listener.audit(published_, [this](const Listener::Published& missed) { report(missed); });
      }
    });
  }

  [[nodiscard]] bool is_idle() const override { return !is_waiting_ && ClientScenario::is_idle(); }

 private:
  static constexpr size_t kClients = 3;
  static constexpr uint64_t kPauseMaxUs = 150'000;
  static constexpr uint64_t kNoticeUs = 2 * kUsPerSecond;
  static constexpr const char* kChannel = "subscribers";

  void publish_later(ScriptedClient& client) {
    pause(client, kPauseMaxUs, [this, &client] {
      const std::string text = std::to_string(++messages_);
      const bool is_plain = client.rng().chance(300);
      const Words command = is_plain ? Words{"PUBLISH", kChannel, text} : script(client, text);
      send(client, {command}, [this, &client, text, is_plain](const Replies& replies) {
        if (replies[0].is_ok() && (!is_plain || has_lease(replies[0]))) {
          published_.push_back({.text = text, .reply = replies[0]});
        }
        roam(client, replies);
        publish_later(client);
      });
    });
  }

  // With two keys, the script may be a transaction across partitions.
  [[nodiscard]] static Words script(ScriptedClient& client, const std::string& text) {
    const std::string key = fmt::format("subscribers:{}", client.rng().below(8));
    return {"EVAL",
            "redis.call('MSET', KEYS[1], 1, KEYS[2], 1) return redis.call('PUBLISH', unpack(ARGV))",
            "2",
            key,
            client.rng().chance(300) ? "subscribers:other" : key,
            kChannel,
            text};
  }

  // A node that is cut off accepts PUBLISH for some seconds. If it then dies, nobody can know.
  [[nodiscard]] bool has_lease(const Reply& reply) {
    Machine& machine = world().machine(reply.node);
    if (machine.lives() != reply.life || machine.member() == nullptr) return false;
    return machine.observe([&machine](auto& /*control*/) { return machine.member()->has_lease(); });
  }

  void report(const Listener::Published& missed) {
    complain(fmt::format("a subscriber stays connected, but has missed message {} ({})",
                         missed.text, describe(missed.reply)));
  }

  std::deque<Listener> listeners_;
  std::vector<Listener::Published> published_;
  uint64_t messages_ = 0;
  bool is_waiting_ = false;
};

}  // namespace

extern constexpr ScenarioRow kSubscribersScenario = {
    .name = "subscribers",
    .help = "a subscriber that stays connected has missed no acknowledged message",
    .permille = 50,
    .make = &make_scenario<SubscribersScenario>};

}  // namespace quoris::sim
