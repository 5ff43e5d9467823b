// Lets WAIT detect that a failover has lost a write at ONE.
//
// The primary returns the position of such a write with its reply, and the session keeps it until a
// WAIT. If the partition's epoch has changed by then, WAIT asks the new primary whether its history
// includes that position.
#pragma once

#include <vector>

#include "cluster/member/contract/stats.h"
#include "routing/plan.h"

namespace quoris::server {

class Clients;
class Runtime;

// Makes the session's next WAIT probe, because a quorum may lack this write.
void note_unconfirmed_write(Session& session);

// If the command is a write at ONE, asks for its position, and makes `ended` record it.
void record_write_position(Clients& clients, const Session& session, member::Command& command,
                           member::Ended& ended);

// The same for a command that has just run in place.
void record_local_write(Runtime& runtime, Session& session, PartitionIndex partition,
                        const member::LocalRun& run);

// Returns the probes for the session's writes of earlier epochs. The primary answers kInSyncReply
// once a quorum has the write.
[[nodiscard]] std::vector<Request> probe_earlier_epochs(const Session& session,
                                                        const topology::ClusterMap& map);

// Returns a probe whose reply is empty unless the partition's history includes the position.
[[nodiscard]] Request probe_position(const Caller& caller, PartitionIndex partition,
                                     const member::Position& position);

}  // namespace quoris::server
