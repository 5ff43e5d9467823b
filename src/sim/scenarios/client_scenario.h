// ClientScenario: what scenarios with several scripted clients have in common.
//
// It owns the clients, and complains about error codes that no fault explains.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/check/append_history.h"
#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

// The error of RENAME without its source, which needs no fault to explain it.
constexpr std::string_view kNoSuchKey = "ERR no such key";

// Time from the first request on some keys to the last reply.
struct ActivePeriod {
  uint64_t from_us = ~uint64_t{0};
  uint64_t to_us = 0;

  void add(const Reply& reply);
};

// An AppendHistory that is filled from the replies of scripted clients.
struct RecordedHistory : AppendHistory {
  using AppendHistory::AppendHistory;

  // Adds an operation that the client is about to send, and returns its id.
  size_t begin(const ScriptedClient& client, std::vector<Append> appends = {});

  Entry& end(size_t id, const Reply& reply);

  // Adds a final read. It does not extend the period.
  void add_final(const Reply& reply, std::vector<Read> reads);

  ActivePeriod period;
};

class ClientScenario : public Scenario {
 public:
  explicit ClientScenario(const Context& context) : Scenario(context), auditor_(context.world) {}

  [[nodiscard]] bool is_idle() const override;

 protected:
  using Step = std::function<void()>;

  // The client lives as long as the scenario.
  [[nodiscard]] ScriptedClient& add_client() { return clients_.emplace_back(world()); }

  // ScriptedClient::send(), with a check of the error codes.
  void send(ScriptedClient& client, const std::vector<Words>& commands, ScriptedClient::Done done,
            uint64_t timeout_us = ScriptedClient::kTimeoutUs);

  // Returns true for an error that no fault explains, but that the scenario checks by itself.
  [[nodiscard]] virtual bool is_predicted_error(const Reply& /*reply*/) const { return false; }

  // Runs `step` after a random pause, unless the scenario has finished by then.
  void pause(ScriptedClient& client, uint64_t pause_us_max, Step step);

  // Runs `step` again and again with random pauses, without waiting for replies.
  void repeat(ScriptedClient& client, uint64_t pause_us_max, Step step);

  // Sends the final reads. Calls `done` if all succeed, and complains otherwise.
  void read_at_end(const std::vector<Words>& reads, ScriptedClient::Done done);

  // Complains about `violation`, if there is one, unless the docs allow the partition of `key` to
  // have lost writes of that period.
  void complain_unless_lost(std::string_view key, const ActivePeriod& period,
                            const std::string& violation);

  // The same for half a transaction within the partition of `key`. Only a loss that left nothing
  // but a partial replica excuses that.
  void complain_unless_partial(std::string_view key, const ActivePeriod& period,
                               const std::string& violation);

  // Runs both checks of the history. Returns false if it is invalid, excused or not.
  bool check_history(std::string_view key, const RecordedHistory& history);

  // The machine of the key's primary in the newest map, if it runs.
  [[nodiscard]] std::optional<size_t> primary_of(std::string_view key);

  // Returns since when no fault or fault point can have delayed a request, or a future time.
  [[nodiscard]] uint64_t undelayed_since_us() const;

  // Returns how long this run's healthy network and disks may take for a transaction.
  [[nodiscard]] uint64_t transaction_us_max() const;

  // Moves the client to another connection: often after an error, seldom otherwise.
  static void roam(ScriptedClient& client, const Replies& replies);

  // QUORUM, STRONG or ALL.
  [[nodiscard]] static std::string linearizable_level(SimRng& rng);

  // A CONSISTENCY command with two such levels.
  [[nodiscard]] static Words linearizable_levels(SimRng& rng);

 private:
  ScriptedClient auditor_;
  std::deque<ScriptedClient> clients_;
};

// "node 2, sent at 10 us, ended at 20 us: UNCERTAIN", for complaints.
[[nodiscard]] std::string describe(const Reply& reply);

}  // namespace quoris::sim
