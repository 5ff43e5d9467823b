#include "routing/unconfirmed_writes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/remote_request.h"
#include "server/connection/clients.h"
#include "server/runtime/runtime.h"

namespace quoris::server {
namespace {

// A primary remembers fewer epochs, so the oldest of this many writes can't be confirmed anyway.
constexpr ptrdiff_t kEpochsPerPartitionMax = 20;

void remember_write(Session& session, PartitionIndex partition, const member::Position& position) {
  if (!session.unconfirmed_writes) {
    session.unconfirmed_writes = std::make_unique<Session::WritePositions>();
  }
  Session::WritePositions& writes = *session.unconfirmed_writes;
  const auto [write, is_new] = writes.try_emplace({partition, position.synced}, position.count);
  write->second = std::max(write->second, position.count);
  if (!is_new) return;
  const auto oldest = writes.lower_bound({partition, Epoch{0}});
  if (std::distance(oldest, write) >= kEpochsPerPartitionMax) writes.erase(std::next(oldest));
}

}  // namespace

void note_unconfirmed_write(Session& session) {
  if (!QUORIS_PLANTED("wait: a write at ONE counts"))
    session.acknowledged_writes.needs_probe = true;
}

void record_write_position(Clients& clients, const Session& session, member::Command& command,
                           member::Ended& ended) {
  if (command.is_read || command.write != Level::one) [[likely]]
    return;
  if (session.policy.ignores_replies) return;
  ask_for_position(command.content);
  ended = [&clients, id = session.id(), partition = command.partition, inner = std::move(ended)](
              member::Outcome outcome, std::string&& reply) {
    const std::optional<member::Position> position = take_position(reply);
    Session* const owner = position ? clients.find(id) : nullptr;
    if (position && owner != nullptr) remember_write(*owner, partition, *position);
    inner(outcome, std::move(reply));
  };
}

void record_local_write(Runtime& runtime, Session& session, PartitionIndex partition,
                        const member::LocalRun& run) {
  if (run.is_read || run.write != Level::one) [[likely]]
    return;
  note_unconfirmed_write(session);
  const member::Position position = runtime.replication()->position(partition);
  if (position.count != run.before && !session.policy.ignores_replies) {
    remember_write(session, partition, position);
  }
}

std::vector<Request> probe_earlier_epochs(const Session& session, const topology::ClusterMap& map) {
  std::vector<Request> probes;
  if (!session.unconfirmed_writes) return probes;
  for (const auto& [where, count] : *session.unconfirmed_writes) {
    const auto& [partition, epoch] = where;
    if (map.partitions[raw(partition)].epoch == epoch) continue;
    probes.push_back(probe_position(session, partition, {.synced = epoch, .count = count}));
  }
  return probes;
}

Request probe_position(const Caller& caller, PartitionIndex partition,
                       const member::Position& position) {
  RemoteRequestWriter content(RemoteRequestKind::has_position, caller);
  content.number(raw(position.synced));
  content.number(position.count);
  return Request::probe(Level::quorum, partition, content.take());
}

}  // namespace quoris::server
