// Scenario: appends to lists in several partitions, and reads of them, are strictly serializable.
//
// Single commands run beside MULTI, WATCH and scripts that declare all, one or none of their keys.
// Some scripts find their keys: the last element of one list names the next list. A round may have
// few lists (hot keys), large lists, or lists of the same names in a second database.
// TransactionHistory checks each round. An allowed loss takes only the affected lists out of it.
//
// `transaction-memory` also fills `maxmemory` with keys that expire, so that transactions meet -OOM
// or eviction. In `strict-order` most connections ask for the order of a single Redis, and send
// more plain commands.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/text.h"
#include "sim/check/transaction_history.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/transactions/transaction_scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class TransactionLists final : public TransactionScenario {
 public:
  enum class Variant : uint8_t { plain, fills_memory, strict };

  TransactionLists(const Context& context, std::string_view name, Variant variant)
      : TransactionScenario(context, name), variant_(variant) {}

  // Plain reads, because they show what the primaries have and not what the sequencer has.
  void audit() override {
    Pipeline reads;
    for (auto& entry : rounds_) {
      Round& round = entry.second;
      for (size_t list = 0; list < round.history.lists.size(); ++list) {
        reads.add({"SELECT", round.is_in_second_database(list) ? kSecondDatabase : "0"});
        reads.add({"LRANGE", round.key(list), "0", "-1"}, [&round, list](const Reply& reply) {
          round.history.lists[list].final_elements = round.elements_in(reply.value);
        });
      }
    }
    read_pipeline_at_end(reads, [this] {
      for (const auto& entry : rounds_) check(entry.second);
    });
  }

 private:
  using Element = TransactionHistory::Element;
  using ListStep = TransactionHistory::Step;
  using Kind = ListStep::Kind;
  using Route = TransactionHistory::Route;
  using Transaction = TransactionHistory::Transaction;

  static constexpr const char* kSecondDatabase = "2";
  static constexpr size_t kLargeListElements = 200;
  static constexpr size_t kLargeElementPadding = 100;

  // ARGV: the prefix of the keys, their count, the first list, the number of hops, the element.
  static constexpr std::string_view kPointerScript =
      "local list, results = tonumber(ARGV[3]), {} "
      "for hop = 1, tonumber(ARGV[4]) do "
      "  local last = redis.call('LINDEX', ARGV[1] .. list, -1) "
      "  results[hop] = last "
      "  list = (list + 1 + (last and string.match(last, '^%d+') or 0)) % ARGV[2] "
      "end "
      "results[#results + 1] = redis.call('RPUSH', ARGV[1] .. list, ARGV[5]) "
      "return results";

  struct Round {
    uint64_t number = 0;
    Words keys;  // the lists of the second database, if any, follow with the same keys
    size_t padding = 0;
    TransactionHistory history;
    ActivePeriod period;
    Element last_element = 0;
    // The connections that were answered after a redirect, and whether of the pointer script.
    std::set<std::pair<uint64_t, bool>> redirects;

    [[nodiscard]] const std::string& key(size_t list) const { return keys[list % keys.size()]; }

    [[nodiscard]] bool is_in_second_database(size_t list) const { return list >= keys.size(); }

    // Scripts that may be redirected are new in each round.
    [[nodiscard]] uint64_t script_variant() const { return number + 1; }

    [[nodiscard]] std::string text(Element element) const {
      return std::to_string(element) + std::string(padding, '.');
    }

    // A damaged element becomes 0, which nobody appends.
    [[nodiscard]] std::vector<Element> elements_in(const resp::Value& value) const {
      std::vector<Element> elements;
      const auto add = [&](const std::string& bytes) {
        const auto element =
            static_cast<Element>(parse_int64(bytes.substr(0, bytes.find('.'))).value_or(0));
        elements.push_back(bytes == text(element) ? element : 0);
      };
      if (value.kind == resp::Value::Kind::bulk) add(value.text);
      for (const resp::Value& item : value.items) add(item.text);
      return elements;
    }

    [[nodiscard]] ListStep append_to(size_t list) {
      return {.kind = Kind::append, .list = list, .elements = {++last_element}};
    }

    [[nodiscard]] Words keys_of(const std::vector<ListStep>& steps) const {
      Words names;
      for (const ListStep& step : steps) names.push_back(key(step.list));
      return names;
    }

    [[nodiscard]] Words command_of(const ListStep& step) const {
      if (step.kind == Kind::append) return {"RPUSH", key(step.list), text(step.elements[0])};
      if (step.kind == Kind::read_all) return {"LRANGE", key(step.list), "0", "-1"};
      if (step.kind == Kind::read_last) return {"LINDEX", key(step.list), "-1"};
      return {"LLEN", key(step.list)};
    }

    [[nodiscard]] std::vector<Words> commands_of(const std::vector<ListStep>& steps) const {
      std::vector<Words> commands;
      // A node may refuse other databases after its start. A script must fail before it writes.
      const auto selects = [this](const ListStep& one) { return is_in_second_database(one.list); };
      if (std::ranges::any_of(steps, selects)) {
        commands = {{"SELECT", kSecondDatabase}, {"SELECT", "0"}};
      }
      for (const ListStep& step : steps) {
        if (is_in_second_database(step.list)) commands.push_back({"SELECT", kSecondDatabase});
        commands.push_back(command_of(step));
        if (is_in_second_database(step.list)) commands.push_back({"SELECT", "0"});
      }
      return commands;
    }

    void record(ListStep& step, const resp::Value& result) const {
      if (step.kind == Kind::append || step.kind == Kind::read_length) {
        step.length = static_cast<size_t>(result.integer);
      } else {
        step.elements = elements_in(result);
      }
    }
  };

  // --- requests

  [[nodiscard]] bool is_strict(const Worker& worker) const override {
    return variant_ == Variant::strict && worker.index + 1 < kWorkers &&
           !has_default_order(context().options);
  }

  // A client whose setup fails sends nothing that could be checked.
  void on_client_reply(const ReplyEvent& reply) override {
    if (variant_ != Variant::strict || reply.command != "CONSISTENCY") return;
    if (reply.error.starts_with("ERR")) complain(fmt::format("CONSISTENCY gets {}", reply.error));
  }

  void add_request(Worker& worker, Pipeline& pipeline) override {
    Round& round = open_round(worker, pipeline);
    SimRng& rng = worker.rng();
    const bool may_write = !worker.is_reader();
    if (may_write && variant_ == Variant::fills_memory && rng.chance(200))
      add_filler(rng, pipeline);
    const uint64_t choice = rng.below(100);
    const bool tests_order = variant_ == Variant::strict && worker.index + 1 < kWorkers;
    if (variant_ == Variant::strict && worker.is_reader() && choice < 70) {
      for (size_t list = 0; list < round.keys.size(); ++list) {
        add_command(worker, round, draw_step(rng, round, list, false), pipeline);
      }
      return;
    }
    if (choice < 30 || (tests_order && rng.chance(500))) {
      for (uint64_t left = rng.between(1, tests_order ? 4 : 2); left > 0; --left) {
        const size_t list = rng.below(round.keys.size());
        add_command(worker, round, draw_step(rng, round, list, may_write), pipeline);
      }
    } else if (choice < 58) {
      add_multi(worker, round, pipeline);
    } else if (choice < 66) {
      add_watch(worker, round, pipeline);
    } else if (choice < 88 || !may_write) {
      add_script(worker, round, pipeline);
    } else {
      add_pointer_script(worker, round, pipeline);
    }
  }

  [[nodiscard]] Round& open_round(Worker& worker, Pipeline& pipeline) {
    const auto [entry, is_new] = rounds_.try_emplace(current_round());
    Round& round = entry->second;
    if (!is_new) return round;
    SimRng& rng = worker.rng();
    round.number = entry->first;
    round.history.orders_partitions = context().options.partitions == 1;
    round.keys = make_keys(std::to_string(round.number), rng.between(2, rng.chance(500) ? 3 : 8));
    for (const std::string& key : round.keys) round.history.lists.push_back({.name = key});
    if (rng.chance(200)) {
      for (const std::string& key : round.keys) {
        round.history.lists.push_back({.name = fmt::format("{} in db {}", key, kSecondDatabase)});
      }
    }
    if (rng.chance(200)) {
      round.padding = kLargeElementPadding;
      for (size_t list = 0; list < 2; ++list) add_large_list(worker, round, list, pipeline);
    }
    return round;
  }

  [[nodiscard]] static ListStep draw_step(SimRng& rng, Round& round, size_t list, bool may_append) {
    if (may_append && rng.chance(550)) return round.append_to(list);
    if (rng.chance(round.padding == 0 ? 600 : 100)) return {.kind = Kind::read_all, .list = list};
    return {.kind = rng.chance(500) ? Kind::read_last : Kind::read_length, .list = list};
  }

  [[nodiscard]] static std::vector<ListStep> draw_steps(const Worker& worker, Round& round) {
    SimRng& rng = worker.rng();
    const bool may_append = !worker.is_reader() && rng.chance(900);
    std::vector<ListStep> steps;
    for (uint64_t left = rng.between(2, 5); left > 0; --left) {
      steps.push_back(draw_step(rng, round, rng.below(round.history.lists.size()), may_append));
    }
    return steps;
  }

  void add_large_list(Worker& worker, Round& round, size_t list, Pipeline& pipeline) {
    std::vector<ListStep> steps;
    Words command = {"RPUSH", round.key(list)};
    while (steps.size() < kLargeListElements) {
      steps.push_back(round.append_to(list));
      command.push_back(round.text(round.last_element));
    }
    const size_t id = begin(worker, round, std::move(steps), {round.key(list)}, Route::partition);
    pipeline.add(command, [&round, id](const Reply& reply) { end(round, id, reply); });
  }

  size_t add_command(Worker& worker, Round& round, const ListStep& step, Pipeline& pipeline) {
    const size_t id = begin(worker, round, {step}, {round.key(step.list)}, Route::partition);
    pipeline.add(round.command_of(step), [&round, id](const Reply& reply) {
      Transaction& transaction = end(round, id, reply);
      if (reply.is_ok()) round.record(transaction.steps[0], reply.value);
    });
    return id;
  }

  void add_multi(Worker& worker, Round& round, Pipeline& pipeline) {
    const std::vector<ListStep> steps = draw_steps(worker, round);
    const size_t id = begin(worker, round, steps, round.keys_of(steps), Route::partition);
    pipeline.add_multi(round.commands_of(steps), [this, &round, id](const Reply& reply) {
      end_with_results(round, id, reply);
    });
  }

  // If EXEC runs, the watched lists are still as they were read, so these reads count as its own.
  void add_watch(Worker& worker, Round& round, Pipeline& pipeline) {
    SimRng& rng = worker.rng();
    const std::vector<ListStep> watched = {
        {.kind = Kind::read_last, .list = rng.below(round.keys.size())},
        {.kind = Kind::read_length, .list = rng.below(round.keys.size())}};
    pipeline.add(join_words({"WATCH"}, round.keys_of(watched)));
    std::vector<size_t> reads;
    reads.reserve(watched.size());
    for (const ListStep& step : watched)
      reads.push_back(add_command(worker, round, step, pipeline));
    const std::vector<ListStep> steps = draw_steps(worker, round);
    const Words keys = join_words(round.keys_of(steps), round.keys_of(watched));
    const size_t id = begin(worker, round, steps, keys, Route::partition);
    pipeline.add_multi(round.commands_of(steps), [this, &round, id, reads](const Reply& reply) {
      if (reply.is_ok() && reply.is_null()) {
        QUORIS_REACHED("sim: a watched list has changed");
        end(round, id, reply).outcome = Outcome::refused;
        return;
      }
      end_with_results(round, id, reply);
      std::vector<ListStep>& own = round.history.transactions[id].steps;
      for (const size_t read : reads) {
        const Transaction& earlier = round.history.transactions[read];
        if (earlier.outcome == Outcome::ok) own.insert(own.begin(), earlier.steps[0]);
      }
    });
  }

  void add_script(Worker& worker, Round& round, Pipeline& pipeline) {
    SimRng& rng = worker.rng();
    std::vector<ListStep> steps = draw_steps(worker, round);
    if (rng.chance(250)) {
      for (ListStep& step : steps) step.list = steps[0].list;
    }
    const Words keys = round.keys_of(steps);
    Words declared = keys;
    if (rng.chance(500)) declared.resize(rng.below(2));
    const bool is_redirected = declared.size() == 1 && spans_partitions(keys);
    const std::pair redirect(worker.connection(), false);
    const size_t id = begin(worker, round, steps, declared, Route::script);
    if (is_redirected) round.history.transactions[id].route = route_after_redirect(round, redirect);
    const bool is_learned = is_redirected && is_sharded();
    pipeline.add_script(round.commands_of(steps), declared,
                        declared.size() == 1 ? round.script_variant() : 0,
                        [this, &round, id, is_learned, redirect](const Reply& reply) {
                          end_with_results(round, id, reply);
                          if (is_learned && reply.is_ok()) round.redirects.insert(redirect);
                        });
  }

  void add_pointer_script(Worker& worker, Round& round, Pipeline& pipeline) {
    SimRng& rng = worker.rng();
    const size_t first = rng.below(round.keys.size());
    const Words declared = rng.chance(750) ? Words{round.key(first)} : Words();
    const size_t id = begin(worker, round, {round.append_to(TransactionHistory::kUnknownList)},
                            declared, Route::script);
    const std::string prefix = round.keys[0].substr(0, round.keys[0].size() - 1);
    const Words arguments = {prefix, std::to_string(round.keys.size()), std::to_string(first),
                             std::to_string(rng.between(1, 4)), round.text(round.last_element)};
    const std::pair redirect(worker.connection(), true);
    const Route route = route_after_redirect(round, redirect);
    const bool is_learned = is_sharded();
    pipeline.add(join_words(eval_of(kPointerScript, round.script_variant(), declared), arguments),
                 [this, &round, id, first, redirect, route, is_learned](const Reply& reply) {
                   Transaction& transaction = end(round, id, reply);
                   if (!reply.is_ok()) return;
                   record_path(round, transaction, first, reply.value.items);
                   if (transaction.route != Route::script) return;
                   if (!spans_partitions(round.keys_of(transaction.steps))) return;
                   QUORIS_REACHED("sim: a script finds a key in another partition");
                   transaction.route = route;
                   if (is_learned) round.redirects.insert(redirect);
                 });
  }

  // The fillers have TTLs, so that only they can be evicted, and memory becomes free again.
  void add_filler(SimRng& rng, Pipeline& pipeline) {
    constexpr size_t kFillerBytes = 12'000;
    const Words keys = make_keys(fmt::format("filler:{}", rng.below(40)), 2);
    const std::string ttl_ms = std::to_string(rng.between(1'000, 6'000));
    std::vector<Words> commands;
    for (const std::string& key : keys) {
      commands.push_back({"SET", key, std::string(kFillerBytes, 'f'), "PX", ttl_ms});
    }
    pipeline.add_atomic(rng, commands, keys, [](const Reply& reply) {
      if (reply.value.text.find("OOM") != std::string::npos || reply.code() == "EXECABORT") {
        QUORIS_REACHED("sim: a transaction is refused while memory fills");
      }
    });
  }

  // --- the history

  // `keys` are those that the node knows in advance; `route` applies if they share a partition.
  [[nodiscard]] size_t begin(const Worker& worker, Round& round, std::vector<ListStep> steps,
                             const Words& keys, Route route) const {
    const bool is_sequenced =
        keys.empty() ? context().options.partitions > 1 : spans_partitions(keys);
    round.history.transactions.push_back(
        {.connection = worker.connection(),
         .route = is_sequenced ? Route::sequencer : route,
         .partition = keys.empty() ? 0 : partition_of(keys[0]),
         .is_strict = is_strict(worker) || has_default_order(context().options),
         .steps = std::move(steps)});
    return round.history.transactions.size() - 1;
  }

  // Before the split no script is redirected, so its node learns nothing about it.
  [[nodiscard]] bool is_sharded() {
    const topology::ClusterMap* const map = newest_map(world());
    return map != nullptr && map->partitions.size() > 1;
  }

  // Only a script's first redirect may be overtaken: afterwards its node expects it.
  [[nodiscard]] static Route route_after_redirect(const Round& round,
                                                  const std::pair<uint64_t, bool>& redirect) {
    const bool is_remembered = QUORIS_LIMIT("age: one redirected script is known", true, false);
    return is_remembered && round.redirects.contains(redirect) ? Route::sequencer
                                                               : Route::redirected;
  }

  static Transaction& end(Round& round, size_t id, const Reply& reply) {
    round.period.add(reply);
    Transaction& transaction = round.history.transactions[id];
    record_outcome(transaction, reply);
    return transaction;
  }

  void end_with_results(Round& round, size_t id, const Reply& reply) {
    Transaction& transaction = end(round, id, reply);
    if (!reply.is_ok()) return;
    if (transaction.route == Route::sequencer)
      QUORIS_REACHED("sim: a transaction spans partitions");
    std::vector<const resp::Value*> results;  // without those of SELECT
    for (const resp::Value& item : reply.value.items) {
      if (item.kind != resp::Value::Kind::simple) results.push_back(&item);
    }
    if (results.size() != transaction.steps.size()) {
      transaction.outcome = Outcome::unknown;
      return complain(
          fmt::format("{} gives {}", round.history.describe(id), reply_text(reply.value)));
    }
    for (size_t i = 0; i < results.size(); ++i) round.record(transaction.steps[i], *results[i]);
  }

  // Follows the pointers as the script did.
  static void record_path(const Round& round, Transaction& transaction, size_t list,
                          const std::vector<resp::Value>& results) {
    std::vector<ListStep>& steps = transaction.steps;
    for (size_t hop = 0; hop + 1 < results.size(); ++hop) {
      const std::vector<Element> last = round.elements_in(results[hop]);
      steps.insert(steps.end() - 1, {.kind = Kind::read_last, .list = list, .elements = last});
      list = (list + 1 + (last.empty() ? 0 : last[0])) % round.keys.size();
    }
    steps.back().list = list;
    round.record(steps.back(), results.empty() ? resp::Value() : results.back());
  }

  void check(const Round& round) {
    const TransactionHistory& history = round.history;
    if (const std::string violation = history.check_origins(); !violation.empty()) {
      return complain(violation);
    }
    if (history.check_order().empty()) return;
    std::set<size_t> lost;
    for (size_t list = 0; list < history.lists.size(); ++list) {
      if (may_have_lost(round.key(list), round.period)) lost.insert(list);
    }
    if (const std::string violation = history.check_order(lost); !violation.empty()) {
      complain(violation);
    }
  }

  Variant variant_;
  std::map<uint64_t, Round> rounds_;  // by number
};

template <TransactionLists::Variant kVariant>
std::unique_ptr<Scenario> make_transaction_lists(const Scenario::Context& context) {
  constexpr std::array kNames = {"transaction-lists", "transaction-memory", "strict-order"};
  return std::make_unique<TransactionLists>(context, kNames[raw(kVariant)], kVariant);
}

void configure_transaction_memory(SimRng& rng, SimOptions& options) {
  constexpr auto kPolicies = std::to_array<std::string_view>(
      {"noeviction", "noeviction", "volatile-lru", "volatile-random"});
  configure_transactions(rng, options);
  options.settings.emplace_back("maxmemory", "1300000");  // an empty node takes 1,000,000 bytes
  options.settings.emplace_back("maxmemory-policy", kPolicies[rng.below(kPolicies.size())]);
}

}  // namespace

extern constexpr ScenarioRow kTransactionListsScenario = {
    .name = "transaction-lists",
    .help = "MULTI, WATCH and scripts on lists in any partitions are strictly serializable",
    .permille = 100,
    .configure = &configure_transactions,
    .make = &make_transaction_lists<TransactionLists::Variant::plain>};

extern constexpr ScenarioRow kTransactionMemoryScenario = {
    .name = "transaction-memory",
    .help = "the same at maxmemory, with -OOM or with eviction of other keys",
    .permille = 15,
    .is_exclusive = true,
    .allows_upgrade = true,
    .configure = &configure_transaction_memory,
    .make = &make_transaction_lists<TransactionLists::Variant::fills_memory>};

extern constexpr ScenarioRow kStrictOrderScenario = {
    .name = "strict-order",
    .help = "with strict order, the history is serializable in the order of each connection",
    .permille = 70,
    .configure = &configure_transactions,
    .make = &make_transaction_lists<TransactionLists::Variant::strict>};

}  // namespace quoris::sim
