// Scenario: every write goes to a key of its own, so that no later write hides a lost one.
//
// At the end each acknowledged key exists, and no refused key does.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class UniqueKeys final : public Scenario {
 public:
  explicit UniqueKeys(const Context& context) : Scenario(context) {
    for (size_t i = 0; i < kWriters; ++i) clients_.emplace_back(context.world);
  }

  [[nodiscard]] std::string_view name() const override { return "unique-keys"; }

  void start() override {
    for (ScriptedClient& client : clients_) write(client);
  }

  void audit() override {
    std::vector<Words> reads;
    reads.reserve(writes_.size());
    for (size_t i = 0; i < writes_.size(); ++i) reads.push_back({"EXISTS", key_of(i)});
    clients_.front().send_until_ok(reads, [this](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) check(i, replies[i]);
    });
  }

  [[nodiscard]] bool is_idle() const override {
    return std::ranges::all_of(clients_, &ScriptedClient::is_idle);
  }

 private:
  static constexpr size_t kWriters = 2;
  static constexpr uint64_t kPauseMaxUs = 60'000;

  struct Write {
    Outcome outcome = Outcome::unknown;
    uint64_t ended_us = 0;
  };

  [[nodiscard]] static std::string key_of(size_t index) { return fmt::format("unique:{}", index); }

  void write(ScriptedClient& client) {
    if (is_finished()) return;
    const size_t index = writes_.size();
    writes_.emplace_back();
    client.send({{"SET", key_of(index), "1"}}, [this, &client, index](const Replies& replies) {
      writes_[index] = {.outcome = replies[0].outcome, .ended_us = replies[0].ended_us};
      if (!replies[0].is_ok()) client.reconnect();
      client.after(client.rng().below(kPauseMaxUs), [this, &client] { write(client); });
    });
  }

  void check(size_t index, const Reply& read) {
    const std::string key = key_of(index);
    const Write& write = writes_[index];
    const bool exists = read.value.integer == 1;
    if (!read.is_ok()) {
      complain(fmt::format("{} cannot be read at the end: {}", key, read.value.text));
    } else if (exists && write.outcome == Outcome::refused) {
      complain(fmt::format("{} exists, but its SET was refused at {} us", key, write.ended_us));
    } else if (!exists && write.outcome == Outcome::ok &&
               !context().losses.excuses(key, write.ended_us)) {
      complain(fmt::format("{} is lost; its SET was acknowledged at {} us", key, write.ended_us));
    }
  }

  std::deque<ScriptedClient> clients_;
  std::vector<Write> writes_;
};

}  // namespace

extern constexpr ScenarioRow kUniqueKeysScenario = {
    .name = "unique-keys",
    .help = "each write has its own key: acknowledged keys exist, refused keys do not",
    .permille = 400,
    .make = &make_scenario<UniqueKeys>};

}  // namespace quoris::sim
