#include "server/routing/replica_waits.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/member/member.h"
#include "server/connection/connections.h"
#include "server/routing/gathering.h"
#include "server/routing/merging.h"
#include "server/routing/remote_request.h"
#include "server/routing/router.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

void ReplicaWait::write_reply(resp::ReplyWriter& reply, const AckCount& count) const {
  if (needs_fsync) {
    reply.array(2);
    reply.integer(count.primaries);
  }
  reply.integer(count.replicas);
}

void ReplicaWaits::wait(Session& session, const ReplicaWait& request) {
  const int64_t timeout_ms = request.timeout_ms;
  const auto waiter = std::make_shared<Waiter>();
  waiter->slot = connections_.replies().open_slot(session);
  waiter->request = request;
  connections_.replies().hold(session);
  ask(waiter, Level::quorum);
  if (timeout_ms <= 0) {
    return shared_.isolation().watch_wait(session, [this, waiter](std::string_view error) {
      if (!std::exchange(waiter->is_answered, true))
        connections_.replies().fill(waiter->slot, error);
    });
  }
  static_cast<void>(runtime_.env().timers.schedule(static_cast<uint64_t>(timeout_ms) * kUsPerMs,
                                                   [this, waiter] { answer(*waiter); }));
}

void ReplicaWaits::ask(const std::shared_ptr<Waiter>& waiter, Level level) {
  Session* const session = connections_.clients().find(waiter->slot.session);
  if (session == nullptr || waiter->is_answered) return;
  const std::vector<PartitionIndex> partitions = router_.asked_partitions(*session);
  if (partitions.empty()) return;
  const auto gathering =
      Gathering::of(partitions.size(),
                    [this, waiter, level, partitions](const std::vector<Gathering::Part>& parts) {
                      if (error_of(parts, false)) return ask(waiter, level);
                      if (!waiter->request.needs_fsync) return on_confirmed(waiter, level);
                      waiter->tally.emplace(runtime_.cluster()->map(), partitions);
                      ask_for_fsync(waiter);
                    });
  constexpr std::string_view kSize = "DBSIZE";
  RemoteRequestWriter request(RemoteRequestKind::command, *session);
  request.words({&kSize, 1});
  const std::string content = request.take();
  for (size_t i = 0; i < partitions.size(); ++i) {
    router_.probe(*session, partitions[i], level, content, gathering->part(i));
  }
}

void ReplicaWaits::on_confirmed(const std::shared_ptr<Waiter>& waiter, Level level) {
  size_t replicas = topology::kReplicationFactorMax;
  for (const topology::Partition& partition : runtime_.cluster()->map().partitions) {
    replicas = std::min(replicas, partition.replicas.size());
  }
  const size_t have_it = level == Level::all ? replicas : replicas / 2 + 1;
  waiter->known.replicas = static_cast<int64_t>(have_it) - 1;
  if (waiter->request.is_met_by(waiter->known)) return answer(*waiter);
  // More than there are: the time runs out.
  if (level != Level::all) ask(waiter, Level::all);
}

// Each round doubles the time for an answer, so that a slow disk counts eventually, and the pause
// before the next round, so that a wait for more replicas than there are costs little.
void ReplicaWaits::ask_for_fsync(const std::shared_ptr<Waiter>& waiter) {
  constexpr unsigned kDoublingsMax = 5;
  constexpr uint64_t kFirstPauseUs = 10 * kUsPerMs;
  if (connections_.clients().find(waiter->slot.session) == nullptr || waiter->is_answered) return;
  const unsigned doublings = std::min(waiter->fsync_rounds++, kDoublingsMax);
  const auto on_reports = [this, waiter, doublings](const std::vector<std::string>& answers) {
    QUORIS_ASSERT(waiter->tally.has_value());
    waiter->known = waiter->tally->count(answers);
    if (waiter->request.is_met_by(waiter->known)) return answer(*waiter);
    static_cast<void>(runtime_.env().timers.schedule(kFirstPauseUs << doublings,
                                                     [this, waiter] { ask_for_fsync(waiter); }));
  };
  NodeQueries& node_queries = shared_.node_queries();
  // Release 0.1.0 treats this question as a malformed message and closes the link.
  std::vector<NodeNumber> nodes = node_queries.answering_nodes();
  for (const NodeNumber older : runtime_.cluster()->members_of_first_release()) {
    std::erase(nodes, older);
  }
  node_queries.ask(member::Notification::Kind::fsync, {}, nodes, on_reports,
                   NodeQueries::kAnswerTimeUs << doublings);
}

void ReplicaWaits::answer(Waiter& waiter) {
  if (std::exchange(waiter.is_answered, true)) return;
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, resp::Protocol::resp2);  // integers and arrays are alike in RESP3
  waiter.request.write_reply(reply, waiter.known);
  connections_.replies().fill(waiter.slot, std::move(bytes));
}

}  // namespace quoris::server
