// Scenario: a large list grows while it is renamed or copied again and again, and moved to another
// database and back. It always has exactly one name, keeps its expiry, and loses no element.
//
// Frequent snapshots and a short backlog make the rename mutations meet snapshot walks and resyncs.
#include <fmt/format.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/cluster_looks.h"
#include "sim/scenarios/client_scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

// KEYS: the list's possible names. ARGV: a new element, and a random number.
constexpr const char* kRenameListScript = R"(
local at, random = 0, tonumber(ARGV[2])
for i, key in ipairs(KEYS) do
  if redis.call('EXISTS', key) == 1 then at = i end
end
if at == 0 then
  at = 1
  redis.call('RPUSH', KEYS[1], string.rep('x', 270000))
  redis.call('EXPIRE', KEYS[1], 1000000000)
end
for round = 0, random % 2 do
  local to = (at + random % (#KEYS - 1)) % #KEYS + 1
  if random % 3 == 0 then redis.call('SET', KEYS[to], 'replaced') end
  if random % 7 < 2 then
    redis.call('COPY', KEYS[at], KEYS[to], 'REPLACE')
    redis.call('DEL', KEYS[at])
  else
    redis.call('RENAME', KEYS[at], KEYS[to])
  end
  at = to
  if round == 0 then redis.call('RPUSH', KEYS[at], ARGV[1]) end
end
if random % 5 == 0 then
  redis.call('MOVE', KEYS[at], 1)
  redis.call('SELECT', 1)
  redis.call('MOVE', KEYS[at], 0)
  redis.call('SELECT', 0)
end
redis.call('SET', KEYS[1] .. ':' .. random, string.rep('y', 1000))
)";

class RenamesScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "renames"; }

  void start() override {
    for (size_t i = 0; i < kWriters; ++i) {
      ScriptedClient& writer = add_client();
      repeat(writer, kPauseMaxUs, [this, &writer] {
        if (writer.is_idle()) rename_list(writer);
      });
    }
  }

  void audit() override {
    std::vector<Words> reads;
    for (size_t i = 0; i < kNames; ++i) {
      reads.push_back({"LRANGE", name_of_list(i), "1", "-1"});
      reads.push_back({"TTL", name_of_list(i)});
    }
    read_at_end(reads, [this](const Replies& replies) {
      period_.add(replies.back());
      complain_unless_lost(name_of_list(0), period_, violation_in(replies));
    });
  }

 private:
  static constexpr size_t kWriters = 3;
  static constexpr size_t kNames = 6;
  static constexpr uint64_t kPauseMaxUs = 120'000;

  [[nodiscard]] static std::string name_of_list(size_t i) {
    return fmt::format("{{renamed}}:{}", i);
  }

  void rename_list(ScriptedClient& writer) {
    const std::string element = std::to_string(++elements_);
    Words script{"EVAL", kRenameListScript, std::to_string(kNames)};
    for (size_t i = 0; i < kNames; ++i) script.push_back(name_of_list(i));
    script.insert(script.end(), {element, std::to_string(writer.rng().below(120))});
    save_sometimes(writer);
    send(writer, {script}, [this, &writer, element](const Replies& replies) {
      period_.add(replies[0]);
      outcomes_[element] = replies[0].outcome;
      roam(writer, replies);
    });
    save_sometimes(writer);
  }

  static void save_sometimes(ScriptedClient& writer) {
    if (writer.rng().chance(30)) writer.send({{"BGSAVE"}}, [](const Replies& /*replies*/) {});
  }

  // The next rename would fail on a replica without the list, and the resync would hide that.
  void on_turn(Machine& machine) override {
    const data::Replicator* const replicator = replicator_of(machine);
    if (replicator == nullptr || !complaints().empty()) return;
    const PartitionIndex partition =
        topology::partition_of(final_slot_of(world(), name_of_list(0)), replicator->count());
    const data::Replica& replica = replicator->partition(partition).replica();
    store::Keyspace& keyspace = machine.node()->storage().store().db(DbIndex{raw(partition)});
    if (!replica.is_in_sync() || keyspace.size() == 0) return;
    for (size_t i = 0; i < kNames; ++i) {
      if (keyspace.find(keyspace.hashed(name_of_list(i))) != nullptr) return;
    }
    complain_unless_partial(
        name_of_list(0), period_,
        fmt::format("{} us: {} is in sync without the list", world().now_us(), machine.name()));
  }

  [[nodiscard]] std::string violation_in(const Replies& replies) const {
    std::set<std::string> found;
    for (size_t i = 0; i < replies.size(); i += 2) {
      if (replies[i].value.items.empty()) continue;
      if (!found.empty()) return "the list has two names";
      if (replies[i + 1].value.integer < 0) return "the list has lost its expiry";
      for (const resp::Value& element : replies[i].value.items) {
        if (!found.insert(element.text).second) return "the list repeats " + element.text;
      }
    }
    for (const auto& [element, outcome] : outcomes_) {
      if (outcome == Outcome::ok && !found.contains(element)) return "the list lacks " + element;
    }
    return {};
  }

  uint64_t elements_ = 0;
  std::map<std::string, Outcome> outcomes_;
  ActivePeriod period_;
};

void configure_renames(SimRng& /*rng*/, SimOptions& options) {
  add_fault(options, FaultKind::kill);
  options.settings.emplace_back("repl-backlog-size", "16kb");
}

}  // namespace

extern constexpr ScenarioRow kRenamesScenario = {
    .name = "renames",
    .help = "a large list is renamed during snapshots and resyncs, and loses nothing",
    .permille = 30,
    .is_exclusive = true,
    .allows_upgrade = true,
    .configure = &configure_renames,
    .make = &make_scenario<RenamesScenario>};

}  // namespace quoris::sim
