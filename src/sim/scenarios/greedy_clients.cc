// Scenario: a client that asks for too much memory or time, beside the register clients.
//
// A machine whose modeled memory passes `memory-limit` is killed, as in a container, and the run
// fails. The client's transactions must be whole or nothing.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "sim/heap_model.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class GreedyClientsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  static constexpr uint64_t kMemoryLimit = 35 * server::kMiB;

  [[nodiscard]] std::string_view name() const override { return "greedy-clients"; }

  void start() override {
    client_.expect_disconnects();
    client_.allow_long_waits(true);
    clean_up();
  }

 private:
  enum class Greed : uint8_t {
    unread,
    request,
    transaction,
    script,
    messages,
    lua_heap,
    time,
    count
  };

  // The model has no allocator, so only the program's code is added to it.
  static constexpr size_t kPieceBytes = 100'000;
  static constexpr const char* kValue = "{greedy}value";
  static constexpr const char* kList = "{greedy}list";
  static constexpr const char* kFirst = "{greedy}first";
  static constexpr const char* kLast = "{greedy}last";

  [[nodiscard]] bool is_predicted_error(const Reply& reply) const override {
    return reply.value.text.find("memory") != std::string::npos ||
           reply.value.text.find("script-time-limit") != std::string::npos;
  }

  [[nodiscard]] std::vector<Words> commands_of(Greed greed, size_t pieces) const {
    const auto loop = [&](std::string_view body) {
      const std::string script =
          fmt::format("local t = {{}} for i = 1, {} do {} end", pieces, body);
      return std::vector<Words>{{"EVAL", script, "1", kList, piece_}};
    };
    if (greed == Greed::unread) return {pieces, Words{"GET", kValue}};
    if (greed == Greed::request) return {{"RPUSH", kList, std::string(pieces * kPieceBytes, 'r')}};
    if (greed == Greed::script) return loop("redis.call('RPUSH', KEYS[1], ARGV[1])");
    if (greed == Greed::messages) return loop("redis.call('PUBLISH', 'greedy', ARGV[1])");
    if (greed == Greed::lua_heap) return loop("t[i] = i .. ARGV[1]");
    // It outlasts script-time-limit tenfold, so its write must be undone.
    if (greed == Greed::time) {
      return {
          {"EVAL", "redis.call('INCR', KEYS[1]) for i = 1, 5000 do os.clock() end", "1", kFirst}};
    }
    std::vector<Words> commands = {Words{"MULTI"}, Words{"INCR", kFirst}};
    commands.insert(commands.end(), pieces, Words{"RPUSH", kList, piece_});
    commands.insert(commands.end(), {Words{"INCR", kLast}, Words{"EXEC"}});
    return commands;
  }

  // Large transfers would delay other clients in the quiet part, where they must all succeed.
  void attempt() {
    if (world().now_us() + 3 * kUsPerSecond > context().options.quiet_at_us()) return;
    SimRng& rng = client_.rng();
    const auto greed = static_cast<Greed>(rng.below(raw(Greed::count)));
    const size_t pieces = rng.between(10, 20) << rng.below(5);
    client_.set_reading(greed != Greed::unread);
    const auto done = [this](const Replies& replies) {
      period_.add(replies.back());
      if (is_predicted_error(replies.back())) QUORIS_REACHED("sim: a greedy client is refused");
      client_.reconnect();
      client_.set_reading(true);
      clean_up();
    };
    send(client_, commands_of(greed, pieces), done, kUsPerSecond);
  }

  void clean_up() {
    const std::vector<Words> commands = {Words{"MGET", kFirst, kLast}, Words{"DEL", kList},
                                         Words{"SET", kValue, piece_}};
    send(client_, commands, [this](const Replies& replies) {
      if (replies[0].is_ok()) check_counters(replies[0]);
      roam(client_, replies);
      const bool is_clean = std::ranges::all_of(replies, &Reply::is_ok);
      pause(client_, kUsPerSecond, [this, is_clean] { is_clean ? attempt() : clean_up(); });
    });
  }

  void check_counters(const Reply& reply) {
    if (reply.value.items[0].text == reply.value.items[1].text) return;
    complain_unless_partial(kFirst, period_,
                            fmt::format("half of a transaction stays ({})", describe(reply)));
  }

  // Simulated time stands still in Lua, except in os.clock().
  void on_cpu_clock(Machine& machine) override { machine.clock().spend_us(100); }

  void on_turn(Machine& machine) override { check_memory(machine); }

  void on_batch(Machine& machine, std::span<const store::Mutation> /*batch*/) override {
    check_memory(machine);
  }

  void check_memory(Machine& machine) {
    if (machine.node() == nullptr || !complaints().empty()) return;
    const uint64_t bytes = modeled_resident_bytes(*machine.node());
    if (bytes <= kMemoryLimit) return;
    complain(fmt::format("{} us: {} is killed, because it uses {} bytes of a memory-limit of {}",
                         world().now_us(), machine.name(), bytes, kMemoryLimit));
    world().queue().schedule(0, [&machine] { machine.kill(); });
  }

  ScriptedClient& client_ = add_client();
  std::string piece_ = std::string(kPieceBytes, 'g');
  ActivePeriod period_;
};

// The derived sizes of these buffers are meant for nodes of 256 MB and more.
void configure_greedy_clients(SimRng& rng, SimOptions& options) {
  options.settings.emplace_back("memory-limit",
                                std::to_string(GreedyClientsScenario::kMemoryLimit));
  options.settings.emplace_back("script-time-limit", "50");
  options.settings.emplace_back("repl-backlog-size", "512kb");
  options.settings.emplace_back("replication-buffer-limit", "1mb");
  if (rng.chance(500)) options.settings.emplace_back("maxmemory", "10mb");
}

}  // namespace

extern constexpr ScenarioRow kGreedyClientsScenario = {
    .name = "greedy-clients",
    .help = "huge requests, transactions, scripts and unread replies: no node passes memory-limit",
    .permille = 40,
    .configure = &configure_greedy_clients,
    .make = &make_scenario<GreedyClientsScenario>};

}  // namespace quoris::sim
