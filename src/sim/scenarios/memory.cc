// Scenarios with `maxmemory`: large values, large pipelines, and readers that stop reading.
//
// In all three no key is evicted before the keys of some node have filled its memory, and buffers
// stay within their bounds. `slow-readers` never fills memory. `eviction` fills it with keys that
// expire, and no other key may go. `out-of-memory` fills it under `noeviction`, so that the other
// workloads get -OOM; the operator lifts the limit before the quiet part of the run.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "cluster/data/replicator.h"
#include "routing/shared_data.h"
#include "server/storage/indexing.h"
#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class MemoryScenario final : public Scenario {
 public:
  enum class Fill : uint8_t { never, until_eviction, until_refusal };

  static constexpr size_t kKiB = 1024;
  static constexpr size_t kMiB = 1024 * kKiB;
  static constexpr size_t kValueBytes = 60 * kKiB;
  static constexpr size_t kEmptyProcessBytes = 1'000'000;  // SimHost
  static constexpr size_t kMaxmemory = kEmptyProcessBytes + 3 * kMiB;
  static constexpr size_t kOutputLimit = 5 * kMiB;
  static constexpr size_t kBufferLimit = kMiB;

  MemoryScenario(const Context& context, Fill fill)
      : Scenario(context), fill_(fill), reader_(context.world), writer_(context.world) {}

  static void configure(SimOptions& options, std::string_view policy) {
    options.settings.emplace_back("maxmemory", std::to_string(kMaxmemory));
    options.settings.emplace_back("maxmemory-policy", policy);
    options.settings.emplace_back("replication-buffer-limit", std::to_string(kBufferLimit));
    options.settings.emplace_back("client-output-buffer-limit",
                                  fmt::format("normal {} 0 0", kOutputLimit));
  }

  [[nodiscard]] std::string_view name() const override { return "memory"; }

  void start() override {
    // One large value can fill the memory within a turn, before on_turn() could lift the limit.
    was_full_ =
        fill_ == Fill::never && std::ranges::count(context().options.scenarios, "large-values") > 0;
    write();
    reader_.after(kUsPerSecond, [this] { read(); });
  }

  void audit() override {
    if (!stored_us_) return;
    reader_.send_until_ok({{"STRLEN", large_key()}}, [this](const Replies& replies) {
      if (replies[0].is_ok() && replies[0].value.integer == kValueBytes) return;
      if (replies[0].is_ok() && may_have_lost(large_key())) return;
      complain(fmt::format("{} is lost, although the policy may not evict it", large_key()));
    });
  }

  [[nodiscard]] bool is_idle() const override { return reader_.is_idle() && writer_.is_idle(); }

 private:
  static constexpr size_t kReadsOfPipeline = 130;  // their replies exceed every limit here
  static constexpr size_t kFillerKeys = 80;        // they exceed `maxmemory`
  // Half the limit for a quorum. For one node: the limit each in changes and requests, half of it
  // in the backlog's changes, 5/8 of it in replies, and the 1 MiB of a resync. Each may be exceeded
  // by one value.
  static constexpr size_t kBufferedMax = 4 * kBufferLimit + 2 * kMiB;

  // The out-of-memory scenario may run beside the slow readers.
  [[nodiscard]] std::string large_key() const {
    return fmt::format("memory:large:{}", static_cast<int>(fill_));
  }

  [[nodiscard]] bool may_have_lost(std::string_view key) {
    return context().losses.excuses(key, stored_us_);
  }

  [[nodiscard]] bool is_limit_lifted() {
    return fill_ == Fill::until_refusal &&
           world().now_us() + 2 * kUsPerSecond >= context().options.quiet_at_us();
  }

  [[nodiscard]] bool is_filling() {
    return fill_ != Fill::never && !is_limit_lifted() &&
           world().now_us() > context().options.quiet_at_us() / 3;
  }

  void write() {
    if (is_finished()) return;
    const bool fills = stored_us_ && is_filling();
    Words command = {"SET", large_key(), std::string(kValueBytes, 'v')};
    if (fills) {
      command[1] = fmt::format("memory:filler:{}", filled_ % kFillerKeys);
      command.insert(command.end(), {"EX", "100000000"});
    }
    writer_.send({command}, [this, fills](const Replies& replies) {
      const bool is_full = replies[0].code() == "OOM";
      if (is_full) QUORIS_REACHED("sim: a write is refused for lack of memory");
      if (replies[0].is_ok() && fills) ++filled_;
      if (replies[0].is_ok() && !fills) stored_us_ = replies[0].ended_us;
      if (!replies[0].is_ok()) writer_.reconnect();
      const bool hurries = fills && !is_full && filled_ < 2 * kFillerKeys;
      writer_.after(writer_.rng().below(hurries ? 40'000 : 1'000'000), [this] { write(); });
    });
  }

  // Large transfers would delay other clients in the quiet part, where they must all succeed.
  void read() {
    if (is_finished() || world().now_us() + 2 * kUsPerSecond > context().options.quiet_at_us()) {
      return;
    }
    const bool is_slow = reader_.rng().chance(700);
    reader_.set_reading(!is_slow);
    reader_.expect_disconnects();
    const std::vector<Words> reads(kReadsOfPipeline, {"GET", large_key()});
    reader_.send(
        reads,
        [this](const Replies& replies) {
          for (const Reply& reply : replies) check_value(reply);
          reader_.reconnect();
          reader_.set_reading(true);
          reader_.after(reader_.rng().below(3 * kUsPerSecond), [this] { read(); });
        },
        kUsPerSecond);
  }

  void check_value(const Reply& reply) {
    if (!reply.is_ok() || reply.is_null() || reply.value.text.size() == kValueBytes) return;
    complain(fmt::format("a GET of {} gave {} bytes", large_key(), reply.value.text.size()));
  }

  void on_turn(Machine& machine) override {
    server::Node* const node = machine.node();
    if (node == nullptr) return;
    // The turn may have evicted what it had added.
    const size_t data = node->storage().store().memory() + node->storage().owner().script_memory();
    was_full_ = was_full_ || kEmptyProcessBytes + data + 8 * kValueBytes > kMaxmemory;
    // The large values of other workloads can fill memory too, and their keys must not be evicted.
    const bool may_evict_others =
        fill_ == Fill::never && was_full_ &&
        node->runtime().values().maxmemory_policy != server::EvictionPolicy::noeviction;
    if ((is_limit_lifted() || may_evict_others) && node->runtime().values().maxmemory != 0)
      lift_limit(*node);
    if (node->runtime().stats().keyspace.evicted > 0) QUORIS_REACHED("sim: keys have been evicted");
    if (node->runtime().stats().keyspace.evicted > 0 && !was_full_) {
      complain_once(fmt::format("{} has evicted keys, though those of no node fill its memory",
                                machine.name()));
    }
    check_buffers(machine, *node);
  }

  static void lift_limit(server::Node& node) {
    const server::Settings::Change change{.name = "maxmemory", .value = "0"};
    static_cast<void>(
        node.runtime().settings().change({&change, 1}, [](const auto&) { return ok(); }));
    node.settings_changed();
  }

  void check_buffers(Machine& machine, server::Node& node) {
    for (const server::Session* session : node.connections().clients().all()) {
      if (session->closing() || session->output_memory() <= kOutputLimit + kMiB) continue;
      complain_once(fmt::format("{} keeps {} bytes for a client, above its output limit",
                                machine.name(), session->output_memory()));
    }
    server::SharedData* const shared = node.shared_data();
    if (shared == nullptr || !shared->has_begun()) return;
    const size_t buffered = shared->replication().replicator().buffered_bytes();
    if (buffered <= kBufferedMax) return;
    complain_once(fmt::format("{} buffers {} bytes for one node, above the bound of {}",
                              machine.name(), buffered, kBufferedMax));
  }

  void on_rest() override {
    for (size_t i = 0; i < world().nodes(); ++i) {
      server::Node* const node = world().machine(i).node();
      if (node == nullptr) continue;
      const search::Engine& engine = node->storage().indexing().engine();
      const search::EngineStatus status = engine.status();
      size_t sum = status.memory + status.catalog_memory - engine.dead_memory();
      for (const DbIndex db : node->storage().store().created()) {
        sum += node->storage().store().db(db).memory();
      }
      if (sum == node->storage().store().memory()) continue;
      complain_once(fmt::format("node {} counts {} bytes of keys and indexes, but holds {}", i + 1,
                                node->storage().store().memory(), sum));
    }
  }

  // What on_turn() finds stays true for many turns.
  void complain_once(std::string_view text) {
    if (complaints().empty()) complain(fmt::format("{} us: {}", world().now_us(), text));
  }

  Fill fill_;
  ScriptedClient reader_;
  ScriptedClient writer_;
  std::optional<uint64_t> stored_us_;  // when the large key was last acknowledged
  size_t filled_ = 0;
  bool was_full_ = false;
};

template <MemoryScenario::Fill kFill>
std::unique_ptr<Scenario> make_memory_scenario(const Scenario::Context& context) {
  return std::make_unique<MemoryScenario>(context, kFill);
}

std::string draw_eviction_policy(SimRng& rng, std::string_view keys) {
  constexpr auto kOrders = std::to_array<std::string_view>({"lru", "lfu", "random"});
  return fmt::format("{}-{}", keys, kOrders[rng.below(kOrders.size())]);
}

void configure_slow_readers(SimRng& rng, SimOptions& options) {
  const bool fills = std::ranges::count(options.scenarios, "out-of-memory") > 0;
  MemoryScenario::configure(options, fills ? "noeviction" : draw_eviction_policy(rng, "allkeys"));
}

}  // namespace

extern constexpr ScenarioRow kEvictionScenario = {
    .name = "eviction",
    .help = "keys with a TTL fill maxmemory: only they are evicted, and only from then on",
    .permille = 20,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          MemoryScenario::configure(options, draw_eviction_policy(rng, "volatile"));
        },
    .make = &make_memory_scenario<MemoryScenario::Fill::until_eviction>};

extern constexpr ScenarioRow kOutOfMemoryScenario = {
    .name = "out-of-memory",
    .help = "memory fills up under noeviction, so that all workloads meet -OOM",
    .permille = 60,
    .configure = [](SimRng& /*rng*/,
                    SimOptions& options) { MemoryScenario::configure(options, "noeviction"); },
    .make = &make_memory_scenario<MemoryScenario::Fill::until_refusal>};

extern constexpr ScenarioRow kSlowReadersScenario = {
    .name = "slow-readers",
    .help = "large replies that are not read: buffers stay bounded and no key is evicted",
    .permille = 120,
    .configure = &configure_slow_readers,
    .make = &make_memory_scenario<MemoryScenario::Fill::never>};

}  // namespace quoris::sim
