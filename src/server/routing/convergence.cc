#include "server/routing/convergence.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/units.h"
#include "server/connection/connections.h"
#include "server/routing/gathering.h"
#include "server/routing/remote_request.h"
#include "server/routing/router.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// Until a partition is asked again. Shorter: the answer comes sooner, and costs more.
constexpr uint64_t kAskReplicasAgainUs = 20'000;

constexpr std::string_view kCannotTell =
    "-ERR a primary runs an earlier version of Quoris and can't tell whether its copies have "
    "everything\r\n";

// The question made no sense to a primary that has answered it.
bool cannot_tell(const Gathering::Part& part) {
  return part.outcome == member::Outcome::done && part.is_error();
}

}  // namespace

void Convergence::wait(Session& session, int64_t timeout_ms) {
  const auto waiter = std::make_shared<Waiter>();
  waiter->slot = connections_.replies().open_slot(session);
  const auto partitions = static_cast<uint16_t>(router_.partitions());
  for (uint16_t i = 0; i < partitions; ++i) waiter->left.push_back(PartitionIndex{i});
  connections_.replies().hold(session);
  ask(waiter, waiter->left.size());
  if (timeout_ms <= 0) {
    return shared_.isolation().watch_wait(
        session, [this, waiter](std::string_view error) { answer(*waiter, error); });
  }
  static_cast<void>(runtime_.env().timers.schedule(static_cast<uint64_t>(timeout_ms) * kUsPerMs,
                                                   [this, waiter] { answer(*waiter, ":0\r\n"); }));
}

void Convergence::ask(const Shared& waiter, size_t count) {
  Session* const session = connections_.clients().find(waiter->slot.session);
  if (session == nullptr || waiter->is_answered) return;
  const auto gathering =
      Gathering::of(count, [this, waiter](const std::vector<Gathering::Part>& parts) {
        if (std::ranges::any_of(parts, cannot_tell)) return answer(*waiter, kCannotTell);
        std::vector<PartitionIndex> left;
        for (size_t i = 0; i < waiter->left.size(); ++i) {
          const bool has_converged = i < parts.size() && parts[i].reply == kInSyncReply;
          if (!has_converged) left.push_back(waiter->left[i]);
        }
        const bool were_well = left.size() + parts.size() == waiter->left.size();
        waiter->left = std::move(left);
        if (waiter->left.empty()) return answer(*waiter, ":1\r\n");
        if (were_well) return ask(waiter, waiter->left.size());
        static_cast<void>(runtime_.env().timers.schedule(kAskReplicasAgainUs,
                                                         [this, waiter] { ask(waiter, 1); }));
      });
  const std::string content = RemoteRequestWriter(RemoteRequestKind::in_sync, *session).take();
  for (size_t i = 0; i < count; ++i) {
    router_.probe(*session, waiter->left[i], Level::all, content, gathering->part(i));
  }
}

void Convergence::answer(Waiter& waiter, std::string_view reply) {
  if (std::exchange(waiter.is_answered, true)) return;
  connections_.replies().fill(waiter.slot, reply);
}

}  // namespace quoris::server
