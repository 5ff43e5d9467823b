// DecliningBlocker: notes that a blocking command has found nothing, although it was expected to
// find data. Its key may just have been evicted, for example.
#pragma once

#include "command/data_context.h"
#include "server/runtime/caller.h"

namespace quoris::server {

class DecliningBlocker final : public command::Blocker {
 public:
  explicit DecliningBlocker(Caller& caller) : caller_(caller) {}

  void wait(const command::WaitRequest& /*request*/) override { caller_.is_unfinished = true; }

 private:
  Caller& caller_;
};

}  // namespace quoris::server
