// DeclaredSettings: reports where this node's declaration is not in force. On the leader it also
// proposes the adoptions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "config/declared/adoption.h"
#include "config/declared/differences.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

class Runtime;
struct NodeView;

class DeclaredSettings {
 public:
  // Both must outlive this object. REQUIRES: no map has been applied to the settings yet.
  DeclaredSettings(NodeView& node, member::Member& cluster);

  // Updates the conditions and the log for a newer map.
  void refresh();

  // Called periodically.
  void tick();

 private:
  void report_passwords();
  void announce_changed_password();
  void propose(size_t step);

  Runtime& runtime_;
  member::Member& cluster_;
  const topology::Declaration declaration_;
  const topology::Declaration announced_;
  const access::UserConfiguration users_;
  std::string password_;  // `requirepass`, as last announced
  std::vector<SettingDifference> differences_;
  std::string differing_passwords_;
  uint64_t passwords_differ_since_ns_ = 0;
  LogIndex compared_{0};
  LogIndex decided_{0};  // the last map in which no adoption was due
  Adoption adoption_;    // has changes while they are being proposed
  uint64_t retry_due_ns_ = 0;
};

}  // namespace quoris::server
