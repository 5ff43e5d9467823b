// RoomReporter: tells the cluster how much room this member has.
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quoris::server {

struct MonitoringParts;

class RoomReporter {
 public:
  // Called `hz` times a second. REQUIRES: the node is in cluster mode.
  void tick(MonitoringParts& node);

  // Reports at once if the map is new and the data has grown, because the leader may be about to
  // plan moves. Same requirement.
  void begin_turn(MonitoringParts& node);

 private:
  void report(MonitoringParts& node);

  uint64_t due_ns_ = 0;
  uint64_t recent_until_ns_ = 0;  // see RoomReport::has_joined_recently
  bool was_newcomer_ = false;
  LogIndex measured_{0};  // the map version of the last report
};

}  // namespace quoris::server
