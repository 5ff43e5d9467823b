// BatchableWrites: the writes that may share a request, in a bundle or in a batch of the REPLICAOF
// link.
//
// Every release has them, and they add little more data than their arguments. So the request's
// change stays small, and none of them has to make room while it runs. Pure.
#pragma once

#include <vector>

#include "command/table.h"

namespace quoris::server {

class BatchableWrites {
 public:
  explicit BatchableWrites(const command::CommandTable& commands);

  [[nodiscard]] bool contains(const command::Command& command) const {
    return command.index < by_index_.size() && by_index_[command.index];
  }

 private:
  std::vector<bool> by_index_;
};

}  // namespace quoris::server
