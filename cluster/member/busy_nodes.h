// BusyNodes: notifies the other members while a long command blocks this node's loop, and tracks
// their notices. This distinguishes a busy node from a failed one.
//
// A node is busy when its loop has run only breaths (member.h) and no turn for a while. A frozen
// node runs neither, so it sends nothing. Any message may be lost: notices repeat, and expire.
// docs/protocol.md, "Busy nodes".
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/result.h"
#include "cluster/member/contract/busy.h"

namespace quoris::bus {
class Links;
struct Sender;
}  // namespace quoris::bus

namespace quoris::control {
class Control;
}

namespace quoris::member {

class BusyNodes final : public BusyPeers {
 public:
  struct RemoteScript {
    NodeNumber node{0};
    BootNumber boot{0};
    LongScript script;
  };

  // Decides whether to grant a coordinator's withdrawal. It is also called during breaths.
  using Grant = std::function<std::optional<Withdrawal>(NodeNumber, const Withdrawal&)>;

  // All arguments outlive this.
  BusyNodes(Clock& clock, bus::Links& links, control::Control& control)
      : clock_(clock), links_(links), control_(control) {}

  // --- this node --------------------------------------------------------------------------------
  // Called when a turn of the node's loop begins or ends. The node is never busy before the first.
  void note_turn();
  void note_breath();

  // Describes the running script, before each of its breaths. `script.number` is assigned here.
  void note_script(const LongScript& script);
  // Lets other nodes take over this node's partitions until the script ends. Returns false if the
  // failover has already begun, or if the partitions have too few replicas for one.
  bool fail_over();
  // Returns true if another node has killed the script, which must end now.
  [[nodiscard]] bool take_kill();
  void end_script();

  // --- other nodes ------------------------------------------------------------------------------
  [[nodiscard]] std::vector<RemoteScript> scripts() const;
  // Sends the request once. It may be lost.
  void kill(const RemoteScript& target, bool is_forced);
  [[nodiscard]] bool was_killed(const RemoteScript& target) const;

  void set_grant(Grant grant) { grant_ = std::move(grant); }

  // Returns the withdrawals that primaries have granted since the last call, the latest of each.
  [[nodiscard]] std::map<NodeNumber, Withdrawal> take_granted() {
    return std::exchange(granted_, {});
  }

  // --- BusyPeers --------------------------------------------------------------------------------
  [[nodiscard]] uint64_t working_us() const override { return now_us() - busy_us_; }

  [[nodiscard]] bool is_any_busy() const override { return !busy_.empty(); }

  [[nodiscard]] Activity activity_of(NodeNumber node) const override;
  void withdraw(NodeNumber primary, const Withdrawal& withdrawal) override;

  // --- the bus ----------------------------------------------------------------------------------
  [[nodiscard]] static bool takes(std::span<const std::string_view> words);
  [[nodiscard]] Status on_message(const bus::Sender& from, std::span<const std::string_view> words);

 private:
  struct Heard {
    uint64_t at_us = 0;
    RemoteScript running;
  };

  [[nodiscard]] uint64_t now_us() const;
  void send_notices();

  Clock& clock_;
  bus::Links& links_;
  control::Control& control_;
  Grant grant_;

  bool is_turning_ = false;     // the node's loop has turned since the last breath
  uint64_t held_since_us_ = 0;  // the first breath since then; 0: none
  bool is_busy_ = false;
  uint64_t busy_us_ = 0;     // total time spent busy
  uint64_t counted_us_ = 0;  // busy_us_ covers the time until then
  uint64_t noticed_us_ = 0;

  LongScript script_;
  uint64_t scripts_ = 0;
  uint64_t to_kill_ = 0;
  bool is_kill_forced_ = false;
  uint64_t killed_ = 0;
  bool is_failing_over_ = false;

  std::map<NodeNumber, Heard> busy_;
  std::map<NodeNumber, std::pair<BootNumber, uint64_t>> killed_at_;
  std::map<NodeNumber, Withdrawal> granted_;
};

}  // namespace quoris::member
