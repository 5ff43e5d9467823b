// KeptFiles: decides what becomes of the data that a node has put aside.
//
// `diverged-*.aof` and `damaged-<n>` may hold the only copy of acknowledged writes. They never
// expire, and the notice `writes-set-aside` names them. Other files expire with
// `restore-retention`, but only while the cluster has all its data (see member::ExpiringFiles).
// While a loss is open, the notice also names `cut-*.qlog`, which may hold the lost writes.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "cluster/member/expiring_files.h"

namespace quoris::server {

struct MonitoringParts;

class KeptFiles {
 public:
  // Called once a second.
  void tick(MonitoringParts& node);

 private:
  void update_notice(MonitoringParts& node, const std::string& directory);
  void expire(MonitoringParts& node, const std::string& directory);

  // Each name in the notice, with the path of a file that goes when it is deleted.
  std::map<std::string, std::string> named_;
  std::optional<bool> listed_with_loss_;  // empty before the first listing
  std::optional<member::ExpiringFiles> expiring_;
};

}  // namespace quoris::server
