// Failover: every node's part in changing roles with another site.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "switchover/diverged_tail.h"
#include "switchover/foreign_sentinels.h"
#include "switchover/role_file.h"
#include "switchover/stranded_clients.h"
#include "switchover/switchover_attempt.h"

namespace quoris::server {

class InfoWriter;
struct SwitchoverParts;

inline constexpr std::string_view kReplicaofDuringFailover =
    "ERR REPLICAOF not allowed while failing over.";

class Failover {
 public:
  explicit Failover(SwitchoverParts& node);

  // Restores a standalone node's role. Called before the data is loaded.
  [[nodiscard]] Status restore_role();

  // In a cluster: applies the map's phase, before the data path enters that map.
  void begin_turn();

  void tick();

  // Returns true from FAILOVER until the demotion or the abort.
  [[nodiscard]] bool is_waiting() const;
  // Returns true from the demotion until the target has taken over.
  [[nodiscard]] bool is_handing_over() const;

  // REQUIRES: !is_waiting().
  void begin(const FailoverRequest& request, SwitchoverAttempt::Begun begun = {});
  // Destroys this node's attempt. Unless the site is demoted, writes resume.
  void end_attempt(std::string problem);
  // Keeps the error with which this node has refused to hand over or to take over, for INFO.
  void note_refusal(std::string_view error);

  // Demotes or promotes a standalone node durably. After an error its role is unchanged.
  [[nodiscard]] Status set_role(const std::optional<SourceSetting>& source);
  // Records REPLICAOF on a standalone node, so that a restart keeps the role.
  [[nodiscard]] Status note_replicaof(const std::optional<SourceSetting>& source);

  // Releases the waiting clients if the site has begun to follow since the last call.
  void notice_demotion();

  // Returns true if a standalone node's stored role is more than that of a follower of Redis.
  [[nodiscard]] bool guards_role() const;

  [[nodiscard]] bool has_followed() const { return has_followed_ || role_file_.exists(); }

  [[nodiscard]] ForeignSentinels& sentinels() { return sentinels_; }

  [[nodiscard]] StrandedClients& stranded_clients() { return stranded_; }

  void note_config_rewrite() { role_file_.note_config_rewrite(); }

  void write_state(InfoWriter& out) const;
  // Writes the fields that Redis lacks.
  void write_more_info(InfoWriter& out) const;

 private:
  // Returns true if a standalone node's role survives a restart.
  [[nodiscard]] bool keeps_role() const;
  void apply(Switchover phase);
  void abort_if_abandoned();
  [[nodiscard]] HistoryVerdict may_discard_history(const HistoryQuestion& question);

  SwitchoverParts& node_;
  RoleFile role_file_;
  ForeignSentinels sentinels_{node_};
  StrandedClients stranded_{node_};
  std::unique_ptr<SwitchoverAttempt> attempt_;
  std::unique_ptr<DivergedTail> tail_;
  std::string problem_;  // why this node has last refused or aborted a switchover
  LogIndex seen_{0};
  bool is_aborting_ = false;
  bool is_following_ = false;
  bool has_followed_ = false;
};

}  // namespace quoris::server
