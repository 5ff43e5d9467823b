#include "server/exec/disk_refusal.h"

#include "base/text.h"
#include "cluster/member/contract/disk_errors.h"
#include "server/exec/flush_log.h"
#include "server/storage/disk_space.h"
#include "server/storage/storage.h"

namespace quoris::server {

std::string_view unless_spared(std::string_view error, const command::Command& command,
                               uint32_t flags) {
  const bool is_spared = (flags & command::write) == 0 ||
                         (error == member::kDiskFull && (flags & command::denyoom) == 0) ||
                         (error == member::kDiskExhausted && is_flush(command));
  return is_spared ? std::string_view() : error;
}

std::string_view disk_refusal(Storage& storage, DbIndex db, const DiskDemand& demand) {
  if ((demand.flags & command::write) == 0) return {};
  const DiskSpace& space = storage.durability().space();
  const uint64_t bytes = demand.queued_bytes + total_length(demand.arguments);
  const std::string_view error = unless_spared(space.refusal(db), demand.command, demand.flags);
  return error.empty() && !space.fits(bytes) ? member::kDiskFull : error;
}

}  // namespace quoris::server
