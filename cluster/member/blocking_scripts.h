// BlockingScripts: tells the other members which script blocks this node, and finds out whether
// it may be ended because its caller has left.
//
// Only an explicit answer counts. So a frozen member, or a lost message, never ends a
// script whose caller waits. docs/internals/load.md, "Busy nodes".
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/env.h"
#include "cluster/member/busy_messages.h"

namespace quoris::bus {
class Links;
}

namespace quoris::control {
class Control;
}

namespace quoris::member {

// Returns the detail of the condition script-busy.
[[nodiscard]] std::string busy_script_detail(std::string_view description);

class BlockingScripts {
 public:
  // All arguments must outlive this object. `own` is the script that runs on this node.
  BlockingScripts(Clock& clock, bus::Links& links, control::Control& control, const LongScript& own)
      : clock_(clock), links_(links), control_(control), own_(own) {}

  // --- this node --------------------------------------------------------------------------------
  [[nodiscard]] bool is_notice_due() const;
  void announce(std::string description, std::string_view sought_caller);
  // Returns true if no other member has the sought caller. Members that are down don't count.
  [[nodiscard]] bool is_caller_absent_elsewhere() const;

  // --- other nodes ------------------------------------------------------------------------------
  // Returns the condition's detail for a node's script, or an empty string if it is not known.
  [[nodiscard]] std::string detail_of(NodeNumber node) const;
  // Answers the notices of the nodes that are still busy, and forgets the others.
  void answer(const std::function<bool(std::string_view address)>& has_client);

  void on_notice(NodeNumber from, const ScriptNotice& notice);
  void on_reply(NodeNumber from, const ScriptReply& reply);

 private:
  [[nodiscard]] ScriptReply reply_of(NodeNumber node) const;

  Clock& clock_;
  bus::Links& links_;
  control::Control& control_;
  const LongScript& own_;
  uint64_t announced_script_ = 0;
  uint64_t next_notice_ns_ = 0;
  std::map<NodeNumber, ScriptReply> replies_;  // about the announced script
  std::map<NodeNumber, ScriptNotice> notices_;
};

}  // namespace quoris::member
