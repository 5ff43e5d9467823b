#include "server/cluster/copy_counts.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/member/member.h"
#include "server/cluster/far_request.h"
#include "server/cluster/gathering.h"
#include "server/cluster/merging.h"
#include "server/cluster/router.h"
#include "server/cluster/shared_data.h"
#include "server/node.h"

namespace quoris::server {

void CopyCounts::wait(Session& session, int64_t wanted, int64_t timeout_ms) {
  const auto waiter = std::make_shared<Waiter>();
  waiter->slot = node_.replies().open_slot(session);
  waiter->wanted = wanted;
  node_.replies().hold(session);
  ask(waiter, Level::quorum);
  if (timeout_ms <= 0) {
    return node_.shared_data()->isolation().watch_wait(
        session, [this, waiter](std::string_view error) {
          if (!std::exchange(waiter->is_answered, true)) node_.replies().fill(waiter->slot, error);
        });
  }
  static_cast<void>(node_.env().timers.schedule(static_cast<uint64_t>(timeout_ms) * kUsPerMs,
                                                [this, waiter] { answer(*waiter); }));
}

void CopyCounts::ask(const std::shared_ptr<Waiter>& waiter, Level level) {
  Session* const session = node_.clients().find(waiter->slot.session);
  if (session == nullptr || waiter->is_answered) return;
  const std::vector<PartitionIndex> partitions = router_.asked_partitions(*session);
  if (partitions.empty()) return;
  const auto gathering = Gathering::of(
      partitions.size(), [this, waiter, level](const std::vector<Gathering::Part>& parts) {
        if (error_of(parts, false)) return ask(waiter, level);
        on_confirmed(waiter, level);
      });
  constexpr std::string_view kSize = "DBSIZE";
  FarRequestWriter request(FarKind::command, *session);
  request.words({&kSize, 1});
  const std::string content = request.take();
  for (size_t i = 0; i < partitions.size(); ++i) {
    router_.probe(*session, partitions[i], level, content, gathering->part(i));
  }
}

void CopyCounts::on_confirmed(const std::shared_ptr<Waiter>& waiter, Level level) {
  size_t copies = topology::kReplicationFactorMax;
  for (const topology::Partition& partition : node_.cluster()->map().partitions) {
    copies = std::min(copies, partition.replicas.size());
  }
  const size_t have_it = level == Level::all ? copies : copies / 2 + 1;
  waiter->known = static_cast<int64_t>(have_it) - 1;
  if (waiter->known >= waiter->wanted) return answer(*waiter);
  // More than there are: the time runs out.
  if (level != Level::all) ask(waiter, Level::all);
}

void CopyCounts::answer(Waiter& waiter) {
  if (std::exchange(waiter.is_answered, true)) return;
  node_.replies().fill(waiter.slot, ':' + std::to_string(waiter.known) + "\r\n");
}

}  // namespace quoris::server
