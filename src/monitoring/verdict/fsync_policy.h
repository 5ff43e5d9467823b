// Reports that acknowledged writes are not on disk, and that a standalone node may have lost some.
//
// A cache is exempt from both. A cluster records its losses in the map (loss_conditions.h).
#pragma once

#include <optional>
#include <string>

namespace quoris::server {

struct NodeView;

class FsyncPolicyWatch {
 public:
  // Called `hz` times a second, and before a standalone node serves. Raises and logs the
  // conditions.
  void tick(NodeView& node);

 private:
  std::optional<bool> is_in_memory_;  // the data directory's file system; asked once
  std::string logged_policy_;
};

}  // namespace quoris::server
