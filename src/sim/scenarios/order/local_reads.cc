// Scenario: reads that could run on a local replica follow their connection's earlier work.
//
// Each pipeline begins with a read, whose barrier covers the rest. Reads behind a transaction show
// its writes. A writer increments `first` and then `second`, so `first` is never the smaller one. A
// read of `first` must agree if it comes behind an MGET of `second`, or behind a GET with strict
// order. And every read shows the increments that were answered before it was sent.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cluster/data/coordinator/coordinator.h"
#include "cluster/data/transport/peers.h"
#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class LocalReadsScenario final : public TransactionScenario {
 public:
  explicit LocalReadsScenario(const Context& context)
      : TransactionScenario(context, "local-reads") {}

  void start() override {
    const Words quorum = {"CONSISTENCY", "QUORUM"};
    for (ScriptedClient* client : {&writer_, &reader_, &transactor_}) client->set_setup({quorum});
    strict_reader_.set_setup({quorum, {"CONSISTENCY", "ORDER", "STRICT"}});
    repeat(writer_, kPauseMaxUs, [this] {
      Counters& counters = current_counters();
      if (writer_.is_idle()) increment(counters, kBurst);
      if (transactor_.is_idle()) read_behind_transaction(counters);
      const Words& keys = counters.keys;
      read_in_order(reader_, counters, {"MGET", keys[kSecond], keys[kOther]}, kBurst);
      read_in_order(strict_reader_, counters, {"GET", keys[kSecond]}, kBurst);
    });
  }

 private:
  static constexpr uint64_t kPauseMaxUs = 600'000;
  static constexpr size_t kBurst = 4;

  enum : uint8_t { kFirst, kSecond, kOther, kLeft, kRight, kKeys };

  struct Counters {
    Words keys;
    int64_t second = 0;  // the highest value that the writer was told
    ActivePeriod period = {};
  };

  [[nodiscard]] static int64_t number_in(const resp::Value& value) {
    return parse_int64(value.items.empty() ? value.text : value.items.front().text).value_or(0);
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
    send(client, commands, [&client, &counters, done = std::move(done)](const Replies& replies) {
      for (const Reply& reply : replies) counters.period.add(reply);
      if (std::ranges::all_of(replies, &Reply::is_ok)) done(replies);
      if (client.is_idle()) roam(client, replies);
    });
  }

  void increment(Counters& counters, size_t times) {
    if (times == 0 || is_finished()) return;
    ask(writer_, counters, {{"INCR", counters.keys[kFirst]}}, [this, &counters, times](auto&) {
      ask(writer_, counters, {{"INCR", counters.keys[kSecond]}},
          [this, &counters, times](const Replies& replies) {
            counters.second = std::max(counters.second, replies[0].value.integer);
            increment(counters, times - 1);
          });
    });
  }

  void read_in_order(ScriptedClient& client, Counters& counters, const Words& read, size_t times) {
    if (times == 0 || is_finished() || (times == kBurst && !client.is_idle())) return;
    const auto check = [this, &client, &counters, read, times,
                        answered = counters.second](const Replies& replies) {
      expect_at_least(counters, replies[0], answered, "INCR");
      expect_at_least(counters, replies[1], number_in(replies[0].value), read.front());
      read_in_order(client, counters, read, times - 1);
    };
    // An MGET within one partition holds back no later command.
    const Words keys(read.begin() + 1, read.end());
    if (keys.size() > 1 && !spans_partitions(keys)) return;
    ask(client, counters, {read, {"GET", counters.keys[kFirst]}}, check);
  }

  // PING waits for the transaction, so that the reads behind it are not held as requests.
  void read_behind_transaction(Counters& counters) {
    const Words& keys = counters.keys;
    const std::vector<Words> commands = {{"GET", keys[kOther]},
                                         {"MULTI"},
                                         {"INCR", keys[kLeft]},
                                         {"INCR", keys[kRight]},
                                         {"EXEC"},
                                         {"PING"},
                                         {"GET", keys[kLeft]},
                                         {"GET", keys[kRight]}};
    ask(transactor_, counters, commands, [this, &counters](const Replies& replies) {
      const auto& written = replies[4].value.items;
      for (size_t i = 0; i < written.size(); ++i) {
        expect_at_least(counters, replies[6 + i], written[i].integer, "EXEC");
      }
    });
  }

  void expect_at_least(const Counters& counters, const Reply& get, int64_t least,
                       std::string_view before) {
    const int64_t shown = number_in(get.value);
    if (shown >= least) return;
    complain_unless_any_lost(counters.keys, counters.period,
                             fmt::format("a read shows {}, but the {} before it {} ({})", shown,
                                         before, least, describe(get)));
  }

  ScriptedClient& writer_ = add_client();
  ScriptedClient& reader_ = add_client();
  ScriptedClient& strict_reader_ = add_client();
  ScriptedClient& transactor_ = add_client();
  std::map<uint64_t, Counters> rounds_;
};

// Most runs have three replicas, which may all be read, and frames that fall out of step.
void configure_local_reads(SimRng& rng, SimOptions& options) {
  configure_transactions(rng, options);
  if (!options.is_given("replication-factor") && rng.chance(800)) options.replication_factor = 3;
  options.favoured_fault_points.push_back(data::kLateFramesPoint);
  if (rng.chance(500)) options.favoured_fault_points.push_back(data::kEarlyAgreementPoint);
}

}  // namespace

extern constexpr ScenarioRow kLocalReadsScenario = {
    .name = "local-reads",
    .help = "reads behind a transaction, an MGET or a strict read show nothing older than it does",
    .permille = 150,
    .configure = &configure_local_reads,
    .make = &make_scenario<LocalReadsScenario>};

}  // namespace quoris::sim
