// SwitchoverAttempt: FAILOVER on the node that received it, up to the demotion.
//
// It pauses and drains writes, seals the journal, and demotes the site when a target has
// applied all of it. Meanwhile it probes the targets, because after the demotion there is no safe
// way back.
// It never undoes anything: once it is over, Failover aborts whatever phase it has left behind.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/weak_self.h"
#include "server/runtime/runtime.h"
#include "switchover/peer_probe.h"
#include "switchover/target_check.h"

namespace quoris::server {

struct SwitchoverParts;

struct FailoverRequest {
  std::vector<HostPort> targets{};  // the first one that catches up takes over
  uint64_t timeout_ms = 0;          // 0: none
  bool is_forced = false;           // at the timeout, the only target takes over as it is
};

// Returns why a switchover could lose writes now, or an empty string.
[[nodiscard]] std::string switchover_obstacle(SwitchoverParts& node, bool is_forced);

class SwitchoverAttempt {
 public:
  // In a cluster, receives the reason if the pause could not be committed, or an empty string.
  using Begun = std::function<void(const std::string& error)>;

  SwitchoverAttempt(SwitchoverParts& node, const FailoverRequest& request, Begun begun);

  [[nodiscard]] uint64_t number() const { return number_; }

 private:
  enum class Stage : uint8_t { awaiting, pausing, drained, sealing, catching_up, demoting };

  struct Target {
    HostPort address;
    std::unique_ptr<PeerProbe> probe{};
    std::optional<PeerState> state{};  // set once it is known to accept PSYNC FAILOVER
    uint64_t next_probe_ms = 0;
    std::unique_ptr<TargetCheck> check{};  // begins once the journal is sealed
  };

  [[nodiscard]] uint64_t elapsed_ms() const;
  [[nodiscard]] bool is_overdue() const;
  void schedule();
  void advance();
  void check();
  void enter(Switchover phase, Stage next, Begun done = {});
  void drain();
  void read_end();
  // Returns why the target can't take over, or an empty string.
  [[nodiscard]] std::string probe(Target& target);
  // Returns TargetCheck::result() for the sealed journal.
  [[nodiscard]] std::optional<std::string> objection_to(Target& target);
  [[nodiscard]] bool has_caught_up(const Target& target) const;
  void demote(const Target& target);

  SwitchoverParts& node_;
  uint64_t timeout_ms_;
  bool is_forced_;
  uint64_t number_;
  uint64_t began_ns_;
  std::vector<Target> targets_;
  Stage stage_ = Stage::awaiting;
  bool is_in_map_ = false;
  std::string id_;  // the sealed journal's id and end
  uint64_t end_ = 0;
  std::optional<std::string> outcome_;  // set when it is over: the reason for an abort, if any
  WeakSelf<SwitchoverAttempt> self_{*this};
};

}  // namespace quoris::server
