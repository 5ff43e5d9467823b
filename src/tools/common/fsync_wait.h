// FsyncWait: waits until all that a site has acknowledged so far is on its disks.
//
// Quoris is asked with WAITAOF, for a majority of each partition's replicas. Redis's WAITAOF covers
// only the present connection, and starts no fsync. So under `everysec` this waits for Redis's next
// fsync, and under a policy without one it has the log rewritten. It skips a server without a log.
#pragma once

#include "tools/common/site.h"

namespace quoris::tools {

class FsyncWait {
 public:
  // `site` outlives this.
  explicit FsyncWait(Site& site) : site_(site) {}

  // Fails if a Quoris with a log denies this user what run() needs. It doesn't wait.
  [[nodiscard]] Status check_permission();
  // Fails if a master's disk doesn't take the writes, or if this user may not find out.
  [[nodiscard]] Status run();

 private:
  [[nodiscard]] Status begin_at(Client& master);
  [[nodiscard]] Status ask_for_fsync(Client& master, uint64_t replicas);
  [[nodiscard]] Status rewrite_log(Client& master);

  Site& site_;
  std::vector<Client*> awaited_;  // the masters whose next periodic fsync is needed
  uint64_t tick_us_ = 0;          // the longest period of their timers
};

}  // namespace quoris::tools
