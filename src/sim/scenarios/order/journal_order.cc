// Scenario: a follower has whole transactions, and each connection's writes once and in order.
//
// A write pushes its id to a few lists. It is sent when its connection's previous write has been
// acknowledged. Full copies are checked like the stream, so a cut at a wrong offset shows too.
#include <fmt/format.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/text.h"
#include "sim/clients/sim_follower.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class JournalOrder final : public ClientScenario {
 public:
  explicit JournalOrder(const Context& context)
      : ClientScenario(context), follower_(context.world, "10.9.7.2") {}

  [[nodiscard]] std::string_view name() const override { return "journal-order"; }

  void start() override {
    follower_.set_listener([this](const SimFollower::Commands& commands) { on_unit(commands); });
    for (size_t i = 0; i < kWriters; ++i) {
      ScriptedClient& client = add_client();
      client.set_setup({linearizable_levels(client.rng())});
      write(client, std::nullopt);
    }
    ScriptedClient& timer = add_client();
    repeat(timer, 100'000, [this, &timer] { follow(timer.rng()); });
  }

  void audit() override {
    follower_.close();
    if (violation_.empty()) return;
    for (size_t i = 0; i < kLists; ++i) {
      if (context().losses.excuses(key_of(i))) return;
    }
    complain(violation_);
  }

 private:
  static constexpr size_t kWriters = 3;
  static constexpr size_t kLists = 8;
  static constexpr std::string_view kPrefix = "journal-order:";

  struct Write {
    size_t pushes = 1;
    std::optional<size_t> previous;
  };

  using Pushes = std::map<size_t, size_t>;  // how often each write's id occurs

  [[nodiscard]] static std::string key_of(size_t list) {
    return fmt::format("{}{}", kPrefix, list);
  }

  // Other scenarios check the errors.
  void write(ScriptedClient& client, std::optional<size_t> previous) {
    const size_t id = writes_.size();
    writes_.push_back({.pushes = client.rng().chance(300) ? 3U : 1U, .previous = previous});
    std::vector<Words> commands;
    commands.reserve(writes_[id].pushes);
    for (size_t i = 0; i < writes_[id].pushes; ++i) {
      commands.push_back({"RPUSH", key_of(client.rng().below(kLists)), std::to_string(id)});
    }
    if (commands.size() > 1) {
      commands.insert(commands.begin(), Words{"MULTI"});
      commands.push_back({"EXEC"});
    }
    // Any failure ends this connection, so the next write then has no predecessor.
    const uint64_t connection = client.connection();
    client.send(commands, [this, &client, id, connection](const Replies& replies) {
      if (!replies.back().is_ok()) client.reconnect();
      const bool hurries = replies.back().is_ok() && client.rng().chance(700);
      pause(client, hurries ? 100 : 150'000, [this, &client, id, connection] {
        write(client, client.connection() == connection ? std::optional(id) : std::nullopt);
      });
    });
  }

  void follow(SimRng& rng) {
    // The cluster time alone would order nearly all writes. Other scenarios may rely on that.
    if (Machine& ahead = world().machine(world().random_node(rng));
        context().options.scenarios.size() == 1 && ahead.is_serving() &&
        ahead.node()->runtime().knows_time()) {
      const int64_t now_ms = ahead.node()->runtime().data_time_ms();
      static_cast<void>(ahead.node()->storage().store().versions().next(now_ms + 40));
    }
    follower_.poll();
    if (follower_.is_streaming() && rng.chance(20)) follower_.forget();
    if (!follower_.is_connected()) follower_.connect(world().random_node(rng));
  }

  void on_unit(const SimFollower::Commands& commands) {
    Pushes pushes;
    if (commands.empty()) {
      followed_.clear();
      for (size_t i = 0; i < kLists; ++i) {
        const resp::Value list = follower_.data()->run(Words{"LRANGE", key_of(i), "0", "-1"});
        for (const resp::Value& id : list.items) ++pushes[parse_uint64(id.text).value_or(0)];
      }
    }
    for (const Words& words : commands) {
      if (!words[0].ends_with("PUSH") || !words[1].starts_with(kPrefix)) continue;
      for (size_t i = 2; i < words.size(); ++i) ++pushes[parse_uint64(words[i]).value_or(0)];
    }
    for (const auto& [id, count] : pushes) {
      const std::string problem = problem_of(id, count);
      followed_.insert(id);
      if (problem.empty() || !violation_.empty()) continue;
      violation_ = fmt::format("{} us: {} has write {} {}", world().now_us(),
                               commands.empty() ? "a full copy" : "the stream", id, problem);
    }
  }

  [[nodiscard]] std::string problem_of(size_t id, size_t count) const {
    const Write& write = writes_.at(id);
    if (followed_.contains(id)) return "again";
    if (count != write.pushes) return fmt::format("with {} of {} pushes", count, write.pushes);
    if (!write.previous || followed_.contains(*write.previous)) return {};
    return fmt::format("without the earlier write {}", *write.previous);
  }

  SimFollower follower_;
  std::vector<Write> writes_;
  std::set<size_t> followed_;
  std::string violation_;  // the first
};

}  // namespace

extern constexpr ScenarioRow kJournalOrderScenario = {
    .name = "journal-order",
    .help = "a follower has whole transactions, and each connection's writes once and in order",
    .permille = 100,
    .configure = [](SimRng& /*rng*/, SimOptions& options) { options.has_follower = true; },
    .make = &make_scenario<JournalOrder>};

}  // namespace quoris::sim
