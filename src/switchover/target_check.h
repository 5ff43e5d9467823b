// TargetCheck: finds out whether a target of FAILOVER has dropped writes.
//
// Redis skips a command that it lacks, with its whole transaction, and still acknowledges the
// offset. So this asks it about the unportable commands since its last full sync. No answer counts
// as lacking them. Quoris needs no check, because it refuses to take over with missing data.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/weak_self.h"
#include "switchover/peer_probe.h"

namespace quoris::server {

struct JournalAnswer;
struct SwitchoverParts;

class TargetCheck {
 public:
  TargetCheck(SwitchoverParts& node, HostPort target);

  [[nodiscard]] const HostPort& target() const { return target_; }

  // Returns nothing while the check runs, and then the objection, or an empty string.
  [[nodiscard]] std::optional<std::string> result() const;

 private:
  void ask_target(const JournalAnswer& journal);

  SwitchoverParts& node_;
  HostPort target_;
  std::vector<std::string> names_;
  std::optional<PeerProbe> probe_;
  std::optional<std::string> result_;  // if it needs no probe
  WeakSelf<TargetCheck> self_{*this};
};

}  // namespace quoris::server
