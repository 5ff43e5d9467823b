// Scenario: transfers between accounts on one hash tag, by WATCH with MULTI and by scripts.
//
// Each transfer also appends its token to a journal, and each read takes the journal together with
// all balances. The checks:
//  - The balances of every read are what its journal adds up to, so their sum is constant.
//  - Transfers and reads are linearizable; an aborted or refused transfer never shows.
//  - No other transfer touches the watched accounts between a transfer's read and its EXEC.
//  - An EXEC runs nothing if its WATCH has failed. The clients send it anyway, at once or later.
// A new bank opens every few seconds, which keeps journals short and excuses narrow.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class BankScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "bank"; }

  void start() override {
    for (size_t i = 0; i < kTellers; ++i) {
      ScriptedClient& client = add_client();
      client.set_setup({linearizable_levels(client.rng())});
      next(client, {});
    }
  }

  void audit() override {
    std::vector<Words> reads;
    reads.reserve(banks_.size());
    for (const auto& [round, bank] : banks_) reads.push_back(read_of(bank));
    read_at_end(reads, [this](const Replies& replies) {
      auto reply = replies.begin();
      for (auto& [round, bank] : banks_) check(bank, *reply++);
    });
  }

 private:
  static constexpr size_t kTellers = 3;
  static constexpr size_t kAccounts = 4;
  static constexpr uint64_t kRoundUs = 3'000'000;
  static constexpr uint64_t kPauseMaxUs = 80'000;
  static constexpr uint64_t kLateExecMaxUs = 600'000;

  static constexpr const char* kTransferScript =
      "local from = tonumber(redis.call('GET', KEYS[1]) or 0) "
      "local to = tonumber(redis.call('GET', KEYS[2]) or 0) "
      "redis.call('SET', KEYS[1], from - ARGV[1]) "
      "redis.call('SET', KEYS[2], to + ARGV[1]) "
      "return redis.call('APPEND', KEYS[3], ARGV[2])";
  static constexpr const char* kReadScript =
      "local values = {} "
      "for i, key in ipairs(KEYS) do values[i] = redis.call('GET', key) end "
      "return values";

  struct Transfer {
    size_t from = 0;
    size_t to = 0;
    int64_t amount = 0;
    std::optional<size_t> watched_at = {};  // the journal's entries in the read after WATCH

    [[nodiscard]] bool touches(size_t account) const { return account == from || account == to; }
  };

  struct Bank {
    std::string journal;                   // its key, and the prefix of the accounts' keys
    std::map<size_t, Transfer> transfers;  // by id in the history
    RecordedHistory history;

    [[nodiscard]] std::string account(size_t index) const {
      return fmt::format("{}:{}", journal, index);
    }
  };

  // The operations of one guarded transfer.
  struct Attempt {
    Bank* bank = nullptr;
    size_t read = 0;
    size_t write = 0;
  };

  [[nodiscard]] static Words read_of(const Bank& bank, Words words = {"MGET"}) {
    words.push_back(bank.journal);
    for (size_t i = 0; i < kAccounts; ++i) words.push_back(bank.account(i));
    return words;
  }

  void next(ScriptedClient& client, const Replies& last) {
    roam(client, last);
    pause(client, kPauseMaxUs, [this, &client] {
      const uint64_t round = world().now_us() / kRoundUs;
      Bank& bank = banks_[round];
      bank.journal = fmt::format("{{bank:{}}}", round);
      const uint64_t choice = client.rng().below(10);
      if (choice < 5) return transfer_with_watch(client, bank);
      if (choice < 7) return transfer_by_script(client, bank);
      read(client, bank);
    });
  }

  [[nodiscard]] static size_t add_transfer(ScriptedClient& client, Bank& bank) {
    SimRng& rng = client.rng();
    const size_t id = bank.history.begin(client, {{.log = 0}});
    const size_t from = rng.below(kAccounts);
    bank.transfers[id] = {.from = from,
                          .to = (from + rng.between(1, kAccounts - 1)) % kAccounts,
                          .amount = static_cast<int64_t>(rng.between(1, 1'000))};
    return id;
  }

  void read(ScriptedClient& client, Bank& bank) {
    const std::string count = std::to_string(kAccounts + 1);
    const uint64_t choice = client.rng().below(4);
    std::vector<Words> commands = {read_of(bank)};
    if (choice == 0) commands = {read_of(bank, {"EVAL", kReadScript, count})};
    if (choice == 1) commands = {read_of(bank, {"EVAL_RO", kReadScript, count})};
    if (choice == 2) {
      commands = {{"MULTI"}};
      for (const std::string& key : read_of(bank, {})) commands.push_back({"GET", key});
      commands.push_back({"EXEC"});
    }
    const size_t id = bank.history.begin(client);
    send(client, commands, [this, &client, &bank, id](const Replies& replies) {
      end_read(bank, id, replies.back());
      next(client, replies);
    });
  }

  void transfer_by_script(ScriptedClient& client, Bank& bank) {
    const size_t id = add_transfer(client, bank);
    const Transfer& transfer = bank.transfers[id];
    const Words command = {"EVAL",
                           kTransferScript,
                           "3",
                           bank.account(transfer.from),
                           bank.account(transfer.to),
                           bank.journal,
                           std::to_string(transfer.amount),
                           AppendHistory::token_of(id)};
    send(client, {command}, [this, &client, &bank, id](const Replies& replies) {
      AppendHistory::Entry& entry = bank.history.end(id, replies[0]);
      if (replies[0].is_ok()) entry.appends[0].length = replies[0].value.integer;
      next(client, replies);
    });
  }

  void transfer_with_watch(ScriptedClient& client, Bank& bank) {
    const Attempt attempt{
        .bank = &bank, .read = bank.history.begin(client), .write = add_transfer(client, bank)};
    const Transfer& transfer = bank.transfers[attempt.write];
    const std::string from = bank.account(transfer.from);
    const std::string to = bank.account(transfer.to);
    const std::string amount = std::to_string(transfer.amount);
    std::vector<Words> commands = {{"WATCH", from, to}, read_of(bank)};
    const std::vector<Words> transaction = {
        {"MULTI"},
        {"DECRBY", from, amount},
        {"INCRBY", to, amount},
        {"APPEND", bank.journal, AppendHistory::token_of(attempt.write)},
        {"EXEC"}};
    if (client.rng().chance(500)) {
      commands.insert(commands.end(), transaction.begin(), transaction.end());
      return send(client, commands, [this, &client, attempt](const Replies& replies) {
        end_attempt(attempt, replies, replies.back());
        next(client, replies);
      });
    }
    const uint64_t connection = client.connection();
    send(client, commands, [this, &client, attempt, transaction, connection](const Replies& first) {
      const bool is_late = first[0].outcome == Outcome::refused && client.rng().chance(300);
      if (client.connection() != connection || is_late) {
        Reply unsent = first[0];
        unsent.outcome = Outcome::refused;
        end_attempt(attempt, first, unsent);
        if (client.connection() != connection) return next(client, {});
        return exec_later(client, transaction, first[0]);
      }
      send(client, transaction, [this, &client, attempt, first](const Replies& replies) {
        end_attempt(attempt, first, replies.back());
        next(client, replies);
      });
    });
  }

  // The cause of the failed WATCH may be gone by then, so that only the WATCH stops the EXEC.
  void exec_later(ScriptedClient& client, const std::vector<Words>& transaction,
                  const Reply& watch) {
    const uint64_t connection = client.connection();
    pause(client, kLateExecMaxUs, [this, &client, transaction, watch, connection] {
      if (client.connection() != connection) return next(client, {});
      send(client, transaction, [this, &client, watch](const Replies& replies) {
        if (replies.back().is_ok() && !replies.back().is_null()) complain_of_exec_after(watch);
        next(client, replies);
      });
    });
  }

  void complain_of_exec_after(const Reply& watch) {
    complain(fmt::format("EXEC ran although its WATCH had failed ({})", describe(watch)));
  }

  // `first` begins with the replies to WATCH and to the read.
  void end_attempt(const Attempt& attempt, const Replies& first, const Reply& exec) {
    Bank& bank = *attempt.bank;
    if (const std::string* const journal = end_read(bank, attempt.read, first[1])) {
      bank.transfers[attempt.write].watched_at = journal->size() / AppendHistory::kTokenBytes;
    }
    AppendHistory::Entry& entry = bank.history.end(attempt.write, exec);
    const bool has_watch_failed = first[0].outcome == Outcome::refused;
    const bool has_run = exec.is_ok() && !exec.is_null();
    if (!has_run) {
      if (exec.is_null() || has_watch_failed) entry.outcome = Outcome::refused;
      return;
    }
    if (has_watch_failed) complain_of_exec_after(first[0]);
    if (exec.value.items.empty()) return complain("EXEC has no results: " + describe(exec));
    entry.appends[0].length = exec.value.items.back().integer;
  }

  // Returns the journal that was read, or null.
  const std::string* end_read(Bank& bank, size_t id, const Reply& reply) {
    AppendHistory::Entry& entry = bank.history.end(id, reply);
    if (!reply.is_ok()) return nullptr;
    entry.reads = {{.log = 0, .content = check_balances(bank, reply)}};
    return &entry.reads[0].content;
  }

  // Returns the journal. An ordinary loss excuses nothing here, because it takes whole transfers.
  std::string check_balances(const Bank& bank, const Reply& reply) {
    const std::vector<resp::Value>& values = reply.value.items;
    if (values.size() != kAccounts + 1) {
      complain(fmt::format("{}: a read has {} values", bank.journal, values.size()));
      return {};
    }
    std::array<int64_t, kAccounts> expected{};
    for (const size_t id : AppendHistory::ids_in(values[0].text)) {
      const auto found = bank.transfers.find(id);
      if (found == bank.transfers.end()) continue;  // the history's check reports it
      expected[found->second.from] -= found->second.amount;
      expected[found->second.to] += found->second.amount;
    }
    for (size_t i = 0; i < kAccounts; ++i) {
      if (parse_int64(values[i + 1].text).value_or(0) == expected[i]) continue;
      complain_unless_partial(
          bank.journal, bank.history.period,
          fmt::format("{} is '{}', but the journal adds up to {} ({})", bank.account(i),
                      values[i + 1].text, expected[i], describe(reply)));
      break;
    }
    return values[0].text;
  }

  void check(Bank& bank, const Reply& reply) {
    const std::string journal = check_balances(bank, reply);
    bank.history.add_final(reply, {{.log = 0, .content = journal}});
    if (!check_history(bank.journal, bank.history)) return;
    complain_unless_lost(bank.journal, bank.history.period,
                         find_lost_update(bank, AppendHistory::ids_in(journal)));
  }

  [[nodiscard]] static std::string find_lost_update(const Bank& bank,
                                                    const std::vector<size_t>& order) {
    for (size_t at = 0; at < order.size(); ++at) {
      const Transfer& transfer = bank.transfers.at(order[at]);
      for (size_t between = transfer.watched_at.value_or(at); between < at; ++between) {
        const Transfer& other = bank.transfers.at(order[between]);
        if (!other.touches(transfer.from) && !other.touches(transfer.to)) continue;
        return fmt::format("transfer {} ran although transfer {} had changed a watched account",
                           order[at], order[between]);
      }
    }
    return {};
  }

  std::map<uint64_t, Bank> banks_;  // by round
};

}  // namespace

extern constexpr ScenarioRow kBankScenario = {
    .name = "bank",
    .help = "transfers by WATCH with MULTI and by scripts: atomic, linearizable, no lost update",
    .make = &make_scenario<BankScenario>};

}  // namespace quoris::sim
