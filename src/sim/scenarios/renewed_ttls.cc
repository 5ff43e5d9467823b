// Scenario: keys and hash fields whose TTL is renewed for a while, and a lock that expires.
//
// Each key is created once, so it lives for one unbroken span. Nothing is found gone before the end
// of an acknowledged TTL, and nothing that was found gone is found again. Two holders of the lock
// are at least its TTL apart.
//
// In `transaction-ttls` half of the requests run in a transaction with a key of another partition.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/data/transport/peers.h"
#include "sim/check/transaction_losses.h"
#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/transactions/across_partitions.h"
#include "sim/scenarios/transactions/pipeline.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

// A key, or the field "f" of a hash, and what its clients were told about it.
struct ExpiringItem {
  std::string key;
  bool is_field = false;
  uint64_t ttl_ms = 0;
  uint64_t promised_until_us = 0;              // by the latest acknowledged TTL
  uint64_t found_us = 0;                       // the latest request that found it was sent then
  std::optional<uint64_t> found_gone_us = {};  // the earliest reply that missed it came then

  // The hash has a second field, so that it outlives the first.
  [[nodiscard]] std::vector<Words> creation() const {
    const std::string ttl = std::to_string(ttl_ms);
    if (!is_field) return {{"SET", key, "v", "PX", ttl}};
    return {{"HSET", key, "other", "v"}, {"HSETEX", key, "PX", ttl, "FIELDS", "1", "f", "v"}};
  }

  [[nodiscard]] Words renewal() const {
    const std::string ttl = std::to_string(ttl_ms);
    if (!is_field) return {"PEXPIRE", key, ttl};
    return {"HPEXPIRE", key, ttl, "FIELDS", "1", "f"};
  }

  [[nodiscard]] Words read() const {
    return is_field ? Words{"HGET", key, "f"} : Words{"GET", key};
  }

  void note(const Reply& reply, bool is_found) {
    if (is_found) {
      found_us = std::max(found_us, reply.sent_us);
    } else {
      found_gone_us = std::min(found_gone_us.value_or(reply.ended_us), reply.ended_us);
    }
  }

  void note_promise(const Reply& reply) {
    promised_until_us = std::max(promised_until_us, reply.sent_us + ttl_ms * kUsPerMs);
  }
};

class RenewedTtls final : public Scenario {
 public:
  explicit RenewedTtls(const Context& context, bool uses_transactions = false)
      : Scenario(context), prefix_(uses_transactions ? "transaction-ttls" : "ttl") {
    if (uses_transactions) transaction_losses_.emplace(context.world, context.losses, prefix_);
    for (size_t i = 0; i < kHolders + kReaders + kLockers; ++i)
      clients_.emplace_back(context.world);
  }

  [[nodiscard]] std::string_view name() const override {
    return transaction_losses_ ? "transaction-ttls" : "renewed-ttls";
  }

  void start() override {
    for (size_t i = 0; i < clients_.size(); ++i) {
      if (i < kHolders) {
        create(clients_[i]);
      } else if (i < kHolders + kReaders) {
        read(clients_[i]);
      } else {
        lock(clients_[i], std::nullopt);
      }
    }
  }

  [[nodiscard]] bool is_idle() const override {
    return std::ranges::all_of(clients_, &ScriptedClient::is_idle);
  }

 private:
  static constexpr size_t kHolders = 3;
  static constexpr size_t kReaders = 3;
  static constexpr size_t kLockers = 2;
  static constexpr uint64_t kRenewalsMax = 16;
  static constexpr uint64_t kPauseMaxUs = 80'000;
  static constexpr uint64_t kLockMs = 600;

  struct Grant {
    uint64_t token = 0;
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
  };

  static void pause_then(ScriptedClient& client, std::function<void()> next) {
    client.after(client.rng().below(kPauseMaxUs), std::move(next));
  }

  [[nodiscard]] std::string lock_key() const { return prefix_ + ":lock"; }

  // Sends the commands, alone or in a transaction. The last reply is that of the last command.
  void send(ScriptedClient& client, std::vector<Words> commands, ScriptedClient::Done done) {
    SimRng& rng = client.rng();
    if (!transaction_losses_ || rng.chance(500)) return client.send(commands, std::move(done));
    const Words keys = {commands[0][1], fmt::format("{}:counter:{}", prefix_, rng.below(8))};
    commands.insert(commands.begin(), Words{rng.chance(500) ? "INCR" : "GET", keys[1]});
    Pipeline pipeline;
    pipeline.add_atomic(rng, commands, keys, {});
    client.send(pipeline.commands(), [done = std::move(done)](const Replies& replies) {
      Reply reply = replies.back();
      if (!reply.value.items.empty()) reply.value = replies.back().value.items.back();
      done({reply});
    });
  }

  void create(ScriptedClient& client) {
    if (is_finished()) return;
    if (client.is_idle()) client.reconnect();
    const ExpiringItem item{.key = fmt::format("{}:{}", prefix_, ++names_),
                            .is_field = client.rng().chance(400),
                            .ttl_ms = client.rng().between(120, 400)};
    send(client, item.creation(), [this, &client, item](const Replies& replies) {
      if (!replies.back().is_ok()) return pause_then(client, [this, &client] { create(client); });
      items_.push_back(item);
      items_.back().note_promise(replies.back());
      renew_later(client, items_.back(), client.rng().below(kRenewalsMax));
    });
  }

  // Does not wait for replies: a primary that is cut off goes on renewing what its replicas expire.
  void renew_later(ScriptedClient& client, ExpiringItem& item, uint64_t left) {
    client.after(item.ttl_ms * kUsPerMs / 2, [this, &client, &item, left] {
      if (left == 0 || is_finished()) return create(client);
      send(client, {item.renewal()}, [&item](const Replies& replies) {
        const Reply& reply = replies.front();
        if (!reply.is_ok()) return;
        const bool is_renewed =
            (item.is_field ? reply.value.items.at(0) : reply.value).integer == 1;
        item.note(reply, is_renewed);
        if (is_renewed) item.note_promise(reply);
      });
      renew_later(client, item, left - 1);
    });
  }

  void read(ScriptedClient& client) {
    if (is_finished()) return;
    const auto read_again = [this, &client] { read(client); };
    if (items_.empty()) return pause_then(client, read_again);
    const size_t recent = std::min(items_.size(), 2 * kHolders);
    ExpiringItem& item = items_[items_.size() - 1 - client.rng().below(recent)];
    send(client, {item.read()}, [&client, &item, read_again](const Replies& replies) {
      const Reply& reply = replies.front();
      if (reply.is_ok()) item.note(reply, !reply.is_null());
      if (!reply.is_ok() || client.rng().chance(30)) client.reconnect();
      pause_then(client, read_again);
    });
  }

  // Takes the lock, or renews it if `held` is its token.
  void lock(ScriptedClient& client, std::optional<uint64_t> held) {
    if (is_finished()) return;
    const uint64_t token = held ? *held : ++names_;
    Words set = {"SET", lock_key(), std::to_string(token), "PX", std::to_string(kLockMs)};
    const Words condition = held ? Words{"IFEQ", std::to_string(token)} : Words{"NX"};
    set.insert(set.end(), condition.begin(), condition.end());
    send(client, {set}, [this, &client, token](const Replies& replies) {
      const Reply& reply = replies.front();
      const bool is_granted = reply.is_ok() && !reply.is_null();
      if (is_granted) grants_.push_back({token, reply.sent_us, reply.ended_us});
      if (!reply.is_ok()) client.reconnect();
      const auto kept =
          is_granted && client.rng().chance(700) ? std::optional(token) : std::nullopt;
      client.after(client.rng().below(kLockMs * kUsPerMs / 2),
                   [this, &client, kept] { lock(client, kept); });
    });
  }

  void on_end() override {
    const std::optional<uint64_t> slack_us = context().time.expiry_slack_us();
    for (const ExpiringItem& item : items_) {
      if (!item.found_gone_us) continue;
      const uint64_t gone_us = *item.found_gone_us;
      if (item.found_us > gone_us) {
        report(item.key, fmt::format("was found gone at {} us, and is back at {} us", gone_us,
                                     item.found_us));
      } else if (gone_us + slack_us.value_or(0) < item.promised_until_us) {
        report(item.key, fmt::format("was found gone at {} us, but was to live until {} us",
                                     gone_us, item.promised_until_us));
      }
    }
    check_grants(slack_us.value_or(0));
  }

  // Whichever of two grants came first held the lock for its TTL, from its request or later.
  void check_grants(uint64_t slack_us) {
    const auto surely_holds_at = [slack_us](const Grant& grant, uint64_t at_us) {
      return at_us + slack_us < grant.sent_us + kLockMs * kUsPerMs;
    };
    for (size_t later = 0; later < grants_.size(); ++later) {
      for (size_t earlier = 0; earlier < later; ++earlier) {
        const Grant& one = grants_[earlier];
        const Grant& other = grants_[later];
        if (one.token == other.token || !surely_holds_at(one, other.ended_us) ||
            !surely_holds_at(other, one.ended_us)) {
          continue;
        }
        report(lock_key(), fmt::format("was granted to two clients, at {} us and at {} us",
                                       one.ended_us, other.ended_us));
      }
    }
  }

  void report(std::string_view key, const std::string& what) {
    if (!context().time.expiry_slack_us()) return excuse(Excuse::ttl_clocks);
    if (transaction_losses_ && transaction_losses_->excuses(key, 0, world().now_us())) return;
    if (!context().losses.excuses(key)) complain(fmt::format("{} {}", key, what));
  }

  std::string prefix_;                                   // of the keys
  std::optional<TransactionLosses> transaction_losses_;  // if it uses transactions
  std::deque<ScriptedClient> clients_;
  std::deque<ExpiringItem> items_;  // whose creation was acknowledged
  std::vector<Grant> grants_;
  uint64_t names_ = 0;  // of keys and tokens
};

void add_ttl_faults(SimRng& rng, SimOptions& options) {
  if (rng.chance(600)) add_fault(options, FaultKind::clock_jump);
  // Short network partitions let replicas expire what their primary has renewed.
  add_fault(options, FaultKind::partition_outbound);
  if (rng.chance(700)) add_fault(options, FaultKind::flicker);
  if (rng.chance(300)) options.favoured_fault_points.push_back(data::kLateFramesPoint);
}

}  // namespace

extern constexpr ScenarioRow kRenewedTtlsScenario = {
    .name = "renewed-ttls",
    .help = "no key or field expires early or comes back, and a lock has one holder",
    .permille = 350,
    .configure = &add_ttl_faults,
    .make = &make_scenario<RenewedTtls>};

extern constexpr ScenarioRow kTransactionTtlsScenario = {
    .name = "transaction-ttls",
    .help = "the scenario renewed-ttls, with transactions across partitions",
    .permille = 20,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_transactions(rng, options);
          add_ttl_faults(rng, options);
        },
    .make = [](const Scenario::Context& context) -> std::unique_ptr<Scenario> {
      return std::make_unique<RenewedTtls>(context, true);
    }};

}  // namespace quoris::sim
