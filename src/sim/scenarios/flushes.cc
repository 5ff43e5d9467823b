// Scenario: lists are filled and flushed in turn. A read never shows an element that was flushed.
//
// Partitions are often empty and the backlog is short, so a replica that returns is often resynced
// by clearing it. Its log then holds flushes with versions from different clocks.
// The scenario kills one node itself, beside the drawn faults.
#include <fmt/format.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/scenarios/client_scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class FlushesScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "flushes"; }

  void start() override {
    repeat(writer_, kPauseMaxUs, [this] {
      if (writer_.is_idle()) write();
    });
    repeat(reader_, kPauseMaxUs, [this] {
      if (reader_.is_idle()) read();
    });
  }

  void audit() override {
    for (size_t i = 0; i < kLists; ++i) {
      read_at_end({read_of(i)}, [this, i](const Replies& replies) { check(i, replies[0]); });
    }
  }

 private:
  static constexpr size_t kLists = 4;
  static constexpr size_t kElementBytes = 8'000;
  static constexpr uint64_t kPauseMaxUs = 60'000;
  static constexpr uint64_t kDownUs = 500'000;
  static constexpr uint64_t kBetweenKillsUs = 1'500'000;

  [[nodiscard]] static std::string key_of(size_t list) { return fmt::format("flushed:{}", list); }

  [[nodiscard]] static Words read_of(size_t list) { return {"LRANGE", key_of(list), "0", "-1"}; }

  void write() {
    if (writer_.rng().chance(400)) return flush();
    const std::string element = fmt::format("{:<{}}", ++elements_, kElementBytes);
    const Words push{"RPUSH", key_of(writer_.rng().below(kLists)), element};
    send(writer_, {push}, [this, element](const Replies& replies) {
      if (replies[0].is_ok()) {
        pushed_.push_back(element);
        kill_if_due();
      }
      roam(writer_, replies);
    });
  }

  // Kills the same node again and again, right after a push, so that it returns with data.
  void kill_if_due() {
    const uint64_t now_us = world().now_us();
    const SimOptions& options = context().options;
    if (options.fault_kinds.empty() || now_us < next_kill_us_) return;
    if (now_us + kDownUs >= options.quiet_at_us()) return;
    next_kill_us_ = now_us + kBetweenKillsUs;
    context().faults.begin(
        {.kind = FaultKind::kill, .node = options.nodes - 1, .at_us = now_us, .lasts_us = kDownUs});
  }

  void flush() {
    send(writer_, {{"FLUSHDB"}}, [this](const Replies& replies) {
      if (replies[0].is_ok()) {
        for (const std::string& element : std::exchange(pushed_, {})) {
          flushed_[element].add(replies[0]);
        }
      }
      roam(writer_, replies);
    });
  }

  void read() {
    const size_t list = reader_.rng().below(kLists);
    send(reader_, {read_of(list)}, [this, list](const Replies& replies) {
      check(list, replies[0]);
      roam(reader_, replies);
    });
  }

  void check(size_t list, const Reply& reply) {
    for (const resp::Value& element : reply.value.items) {
      const auto flushed = flushed_.find(element.text);
      if (flushed == flushed_.end() || flushed->second.to_us >= reply.sent_us) continue;
      ActivePeriod period = flushed->second;
      period.add(reply);
      return complain_unless_lost(key_of(list), period,
                                  fmt::format("{} shows the flushed element {:.6}({})",
                                              key_of(list), element.text, describe(reply)));
    }
  }

  ScriptedClient& writer_ = add_client();
  ScriptedClient& reader_ = add_client();
  uint64_t elements_ = 0;
  uint64_t next_kill_us_ = kBetweenKillsUs;
  std::vector<std::string> pushed_;              // acknowledged since the last acknowledged flush
  std::map<std::string, ActivePeriod> flushed_;  // by element: when its flush was sent and answered
};

void configure_flushes(SimRng& /*rng*/, SimOptions& options) {
  add_fault(options, FaultKind::kill);
  options.settings.emplace_back("repl-backlog-size", "16kb");
  // A snapshot would spare the next start the flushes in the log.
  options.settings.emplace_back("auto-aof-rewrite-min-size", "4mb");
}

}  // namespace

extern constexpr ScenarioRow kFlushesScenario = {
    .name = "flushes",
    .help = "lists are filled and flushed in turn, and no flushed element returns",
    .permille = 25,
    .is_exclusive = true,
    .allows_upgrade = true,
    .configure = &configure_flushes,
    .make = &make_scenario<FlushesScenario>};

}  // namespace quoris::sim
