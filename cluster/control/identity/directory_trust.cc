#include "cluster/control/identity/directory_trust.h"

#include "persistence/end_mark.h"
#include "persistence/paths.h"

namespace quoris::control {

bool is_doubtful_directory(Disk& disk, const persistence::DataDirectory& directory) {
  const persistence::Identity& last_run = directory.identity();
  if (!directory.has_served() || last_run.clean_end) return false;
  if (!directory.is_same_boot()) return last_run.awaited != persistence::Awaited::synced;
  if (disk.is_lost(persistence::join(directory.path(), persistence::kEndMarkName), 1)) return false;
  persistence::EndMark mark;
  return mark.open(disk, directory.path()) && mark.compare({}) == persistence::LogTail::copied;
}

}  // namespace quoris::control
