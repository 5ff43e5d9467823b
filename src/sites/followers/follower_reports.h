// FollowerReports: tells the other nodes about this node's followers, and keeps their reports.
//
// A report is sent when it changes, and each second while it isn't empty. It expires, so the
// followers of a dead node disappear.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::server {

class Runtime;

struct FollowerStatus {
  enum class State : uint8_t { wait_bgsave, send_bulk, online };

  std::string host = {};
  uint16_t port = 0;  // 0 for a tool, which doesn't listen
  State state = State::wait_bgsave;
  uint64_t acknowledged = 0;
  uint64_t silent_s = 0;
  NodeNumber node{0};  // serves the follower
  // A standby's name or a backup's directory, as arbitrary bytes. Only Quoris declares one.
  std::string name = {};
  // The age of the newest state in a backup's remote, as of its last acknowledgement.
  std::optional<uint64_t> remote_lag_s = std::nullopt;
  // The backup knows of no state in its remote. The lag is then the age of its oldest base.
  bool awaits_upload = false;
  std::string backup = {};   // a continuous backup's remote, or else its directory
  uint64_t local_lag_s = 0;  // the age of the newest state of a backup without a remote

  [[nodiscard]] bool is_online() const { return state == State::online; }

  [[nodiscard]] std::string_view state_name() const;
  // Returns the quoted name and the address, for events and conditions.
  [[nodiscard]] std::string label() const;

  bool operator==(const FollowerStatus&) const = default;
  // The other fields end a report, in the order of their releases. An older release skips them.
  static constexpr FieldList<&FollowerStatus::host, &FollowerStatus::port, &FollowerStatus::state,
                             &FollowerStatus::acknowledged, &FollowerStatus::silent_s,
                             &FollowerStatus::node>
      kFields{};
};

class FollowerReports {
 public:
  explicit FollowerReports(Runtime& runtime) : runtime_(runtime) {}

  // Also drops the reports that have expired.
  void publish(std::vector<FollowerStatus> own);
  void receive(std::string_view report);

  // Adds the other nodes' followers. The order is the same on every node.
  [[nodiscard]] std::vector<FollowerStatus> merged_with(std::vector<FollowerStatus> own) const;

 private:
  struct Report {
    std::vector<FollowerStatus> followers;
    uint64_t time_ns = 0;
  };

  Runtime& runtime_;
  Report sent_;
  std::map<NodeNumber, Report> received_;
};

}  // namespace quoris::server
