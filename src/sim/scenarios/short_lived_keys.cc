// Scenario: a key is set and deleted at once, like a lock, while other clients read it.
//
// The key is absent before and after, so replicas at different positions give the same reply. The
// reads are timed to reach the replicas together with the writes. A read must not show a value
// whose deletion was acknowledged before the read began.
#include <fmt/format.h>

#include <map>
#include <string>
#include <vector>

#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class ShortLivedKeysScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "short-lived-keys"; }

  void start() override {
    for (size_t i = 0; i < kReaders; ++i) readers_.push_back(&add_client());
    repeat(writer_, kPauseMaxUs, [this] { race(); });
  }

 private:
  static constexpr const char* kKey = "short-lived";
  static constexpr size_t kReaders = 3;
  static constexpr uint64_t kPauseMaxUs = 200'000;

  void race() {
    if (writer_.is_idle()) write();
    const LinkQuality& link = world().options().link;
    for (ScriptedClient* const reader : readers_) {
      pause(*reader, 3 * (link.latency_us + link.jitter_us), [this, reader] {
        if (reader->is_idle()) read(*reader);
      });
    }
  }

  void write() {
    const std::string value = std::to_string(++writes_);
    send(writer_, {{"SET", kKey, value}, {"DEL", kKey}}, [this, value](const Replies& replies) {
      if (replies[0].is_ok() && replies[1].is_ok()) deleted_[value].add(replies[1]);
      roam(writer_, replies);
    });
  }

  void read(ScriptedClient& reader) {
    send(reader, {{"GET", kKey}}, [this, &reader](const Replies& replies) {
      check(replies[0]);
      roam(reader, replies);
    });
  }

  void check(const Reply& reply) {
    const auto deleted = reply.is_ok() ? deleted_.find(reply.value.text) : deleted_.end();
    if (deleted == deleted_.end() || deleted->second.to_us >= reply.sent_us) return;
    ActivePeriod period = deleted->second;
    period.add(reply);
    complain_unless_lost(
        kKey, period,
        fmt::format("GET shows the deleted value {} ({})", reply.value.text, describe(reply)));
  }

  ScriptedClient& writer_ = add_client();
  std::vector<ScriptedClient*> readers_;
  uint64_t writes_ = 0;
  std::map<std::string, ActivePeriod> deleted_;  // by value: when its DEL was sent and answered
};

}  // namespace

extern constexpr ScenarioRow kShortLivedKeysScenario = {
    .name = "short-lived-keys",
    .help = "reads race with a SET and its DEL, and never show a deleted value",
    .permille = 200,
    .make = &make_scenario<ShortLivedKeysScenario>};

}  // namespace quoris::sim
