// Scenario: reads that could run on a local replica, while the frames of single peers lag.
//
// One client takes these steps in turn, and another reads as soon as each is answered:
//  - It increments `first` and then `second`. So `first` is never the smaller one, and a read of it
//    must agree if it comes behind an MGET of `second`, or behind a GET with strict order.
//  - It increments `left` and `right` in a transaction, and reads them in the same pipeline. An
//    MGET always finds them equal.
//  - It renews a key just as the key expires. If that succeeds, no read has found the key gone.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/units.h"
#include "cluster/data/transport/peers.h"
#include "sim/scenarios/transactions/transaction_scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class LocalReadsScenario final : public TransactionScenario {
 public:
  explicit LocalReadsScenario(const Context& context)
      : TransactionScenario(context, "local-reads") {}

  void start() override {
    const Words quorum = {"CONSISTENCY", "QUORUM"};
    for (ScriptedClient* one : {&writer_, &follower_}) one->set_setup({quorum});
    for (ScriptedClient* one : readers_) one->set_setup({quorum});
    for (ScriptedClient* one : pollers_) one->set_setup({quorum});
    strict_reader_.set_setup({quorum, {"CONSISTENCY", "ORDER", "STRICT"}});
    const SimOptions& options = context().options;
    if (options.appendfsync == server::AppendFsync::always &&
        std::ranges::count(options.fault_kinds, FaultKind::restart) > 0) {
      probe_new_epochs();
    }
    repeat(writer_, kPauseMaxUs, [this] {
      Counters& counters = current_counters();
      const Words& keys = counters.keys;
      if (writer_.is_idle()) write(counters);
      read_in_order(strict_reader_, counters, {"GET", keys[kSecond]});
      // An MGET within one partition holds back no later command.
      const bool is_split = spans_partitions({keys[kSecond], keys[kOther]});
      for (ScriptedClient* reader : readers_) {
        if (!is_split || reader->rng().chance(500)) read_pair(*reader, counters);
        if (is_split) read_in_order(*reader, counters, {"MGET", keys[kSecond], keys[kOther]});
      }
    });
  }

 private:
  static constexpr uint64_t kPauseMaxUs = 10'000;
  static constexpr uint64_t kSlowFsyncUs = 30'000;
  static constexpr size_t kIncrements = 4;

  // The keys' positions in Counters::keys.
  static constexpr size_t kFirst = 0;
  static constexpr size_t kSecond = 1;
  static constexpr size_t kOther = 2;
  static constexpr size_t kLeft = 3;
  static constexpr size_t kRight = 4;
  static constexpr size_t kKeys = 5;

  struct Counters {
    Words keys;
    ActivePeriod period = {};
  };

  struct Renewal {
    bool is_renewed = false;
    bool was_gone = false;
  };

  // Returns the number that a GET shows, or one of those of an MGET.
  [[nodiscard]] static int64_t number_in(const Reply& read, size_t index = 0) {
    const resp::Value& value = read.value;
    return parse_int64(value.items.empty() ? value.text : value.items[index].text).value_or(0);
  }

  [[nodiscard]] Counters& current_counters() {
    const uint64_t round = current_round();
    Counters& counters = rounds_[round];
    if (counters.keys.empty()) counters.keys = make_keys(std::to_string(round), kKeys);
    return counters;
  }

  // Sends the pipeline, and calls `done` if all its commands have succeeded.
  void ask(ScriptedClient& client, Counters& counters, const std::vector<Words>& commands,
           ScriptedClient::Done done) {
    if (is_finished()) return;
    send(client, commands, [&client, &counters, done = std::move(done)](const Replies& replies) {
      for (const Reply& reply : replies) counters.period.add(reply);
      if (std::ranges::all_of(replies, &Reply::is_ok)) done(replies);
      if (client.is_idle()) roam(client, replies);
    });
  }

  void expect_at_least(const Counters& counters, const Reply& read, int64_t least,
                       std::string_view before) {
    if (number_in(read) >= least) return;
    complain_unless_any_lost(counters.keys, counters.period,
                             fmt::format("a read shows {}, but the {} before it {} ({})",
                                         number_in(read), before, least, describe(read)));
  }

  // --- the writer and its follower

  void write(Counters& counters) {
    const uint64_t step = writer_.rng().below(4);
    if (step == 0) return increment(counters, kIncrements);
    step == 1 ? renew(counters) : transact(counters);
  }

  void follow(Counters& counters, size_t key, int64_t written) {
    ask(follower_, counters, {{"GET", counters.keys[key]}},
        [this, &counters, written](const Replies& replies) {
          expect_at_least(counters, replies[0], written, "write");
        });
  }

  void increment(Counters& counters, size_t times) {
    const auto on_second = [this, &counters, times](const Replies& replies) {
      follow(counters, kSecond, replies[0].value.integer);
      if (times > 1) increment(counters, times - 1);
    };
    ask(writer_, counters, {{"INCR", counters.keys[kFirst]}},
        [this, &counters, on_second](const Replies& /*replies*/) {
          ask(writer_, counters, {{"INCR", counters.keys[kSecond]}}, on_second);
        });
  }

  // The first read opens a barrier. PING waits for the transaction, so that the reads behind it are
  // not held as requests.
  void transact(Counters& counters) {
    const Words& keys = counters.keys;
    std::vector<Words> commands = {
        {"GET", keys[kOther]}, {"MULTI"}, {"INCR", keys[kLeft]}, {"INCR", keys[kRight]}, {"EXEC"}};
    if (writer_.rng().chance(500))
      commands.insert(commands.end(), {{"PING"}, {"GET", keys[kLeft]}});
    ask(writer_, counters, commands, [this, &counters](const Replies& replies) {
      const auto& written = replies[4].value.items;
      if (replies.size() > 5) expect_at_least(counters, replies[6], written[0].integer, "EXEC");
      follow(counters, kRight, written[1].integer);
    });
  }

  void renew(Counters& counters) {
    const uint64_t hop_us = context().options.link.latency_us;
    const uint64_t ttl_ms = 2 + 10 * hop_us / kUsPerMs;
    const std::string key = fmt::format("local-reads:ttl:{}", ++renewed_);
    const auto seen = std::make_shared<Renewal>();
    const auto judge = [this, key, &counters, seen] {
      if (!seen->is_renewed || !seen->was_gone) return;
      complain_unless_any_lost({key}, counters.period, key + " was found gone, but is renewed");
    };
    const auto send_all = [=, this, &counters](const Replies& /*replies*/) {
      const auto near_expiry = [&] {
        return ttl_ms * kUsPerMs - writer_.rng().below(8 * hop_us + kUsPerMs);
      };
      writer_.after(near_expiry(), [=, this, &counters] {
        ask(writer_, counters, {{"PEXPIRE", key, "60000"}}, [=](const Replies& replies) {
          seen->is_renewed = replies[0].value.integer == 1;
          judge();
        });
      });
      for (ScriptedClient* client : pollers_) {
        writer_.after(near_expiry(), [=, this, &counters] {
          ask(*client, counters, {{"GET", key}}, [=](const Replies& replies) {
            seen->was_gone = seen->was_gone || replies[0].is_null();
            judge();
          });
        });
      }
    };
    ask(writer_, counters, {{"SET", key, "v", "PX", std::to_string(ttl_ms)}}, send_all);
  }

  // --- the readers

  void read_in_order(ScriptedClient& client, Counters& counters, const Words& read) {
    if (!client.is_idle()) return;
    ask(client, counters, {read, {"GET", counters.keys[kFirst]}},
        [this, &counters, name = read.front()](const Replies& replies) {
          expect_at_least(counters, replies[1], number_in(replies[0]), name);
        });
  }

  void read_pair(ScriptedClient& client, Counters& counters) {
    if (!client.is_idle()) return;
    const Words pair = {counters.keys[kLeft], counters.keys[kRight]};
    ask(client, counters, {{"MGET", pair[0], pair[1]}},
        [this, &counters, pair](const Replies& got) {
          if (number_in(got[0], 0) == number_in(got[0], 1)) return;
          complain_unless_torn(
              pair, counters.period,
              fmt::format("MGET shows half of a transaction ({})", describe(got[0])));
        });
  }

  // A replica can be the first to log a new epoch only if the primary's fsync is slower. The other
  // clients still wait for the failover then, so this one gives up at once. The replication checker
  // judges its reads.
  void probe_new_epochs() {
    world().machine(0).slow_disk_down(kSlowFsyncUs);
    ScriptedClient& prober = add_client();
    prober.expect_disconnects();
    repeat(prober, kSlowFsyncUs, [this, &prober] {
      std::vector<Words> reads;
      for (const std::string& key : current_counters().keys) reads.push_back({"GET", key});
      prober.reconnect();
      prober.send(reads, [](const Replies& /*replies*/) {});
    });
  }

  ScriptedClient& writer_ = add_client();
  ScriptedClient& follower_ = add_client();
  std::array<ScriptedClient*, 3> readers_ = {&add_client(), &add_client(), &add_client()};
  ScriptedClient& strict_reader_ = add_client();
  std::array<ScriptedClient*, 3> pollers_ = {&add_client(), &add_client(), &add_client()};
  std::map<uint64_t, Counters> rounds_;
  uint64_t renewed_ = 0;
};

// Other scenarios read locally under all faults. Here most reads are local, and few fail.
void configure_local_reads(SimRng& rng, SimOptions& options) {
  if (!options.is_given("nodes")) options.nodes = rng.chance(800) ? 3 : 4;
  if (!options.is_given("replication-factor")) options.replication_factor = 3;
  if (!options.is_given("partitions")) options.partitions = 16;
  if (!options.is_given("faults")) options.fault_kinds.clear();
  if (rng.chance(400)) {
    for (const FaultKind kind : {FaultKind::slow_disk, FaultKind::pause, FaultKind::kill}) {
      add_fault(options, kind);
    }
  }
  options.link.latency_us = rng.between(200, 2'000);
  options.disk_latency_us = rng.between(200, 2'000);
  options.settings.emplace_back("replica-reads", "yes");
  options.has_fault_points = true;
  options.favoured_fault_points.push_back(data::kLateFramesPoint);
  if (options.is_given("faults")) return;
  if (rng.chance(250)) options.favoured_fault_points.push_back(data::kStalledSendPoint);
  if (rng.chance(250) && !options.is_given("appendfsync")) {
    options.appendfsync = server::AppendFsync::always;
    options.fault_kinds = {FaultKind::kill, FaultKind::restart};
  }
}

}  // namespace

extern constexpr ScenarioRow kLocalReadsScenario = {
    .name = "local-reads",
    .help = "reads from replicas whose frames lag: never stale, torn or out of order",
    .permille = 100,
    .is_exclusive = true,
    .allows_upgrade = true,
    .configure = &configure_local_reads,
    .make = &make_scenario<LocalReadsScenario>};

}  // namespace quoris::sim
