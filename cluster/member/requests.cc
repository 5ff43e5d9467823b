#include "cluster/member/requests.h"

#include <utility>

#include "base/fault_point.h"
#include "cluster/data/replicator.h"

namespace quoris::member {

void Requests::submit(Command command, Ended ended) {
  replicator_.submit(std::move(command), std::move(ended));
}

void Requests::abandon_reads(uint64_t connection) { replicator_.abandon_reads(connection); }

bool Requests::has_open_command(PartitionIndex partition, uint64_t connection) const {
  return replicator_.has_open_command(partition, connection);
}

bool Requests::has_open_write(PartitionIndex partition, uint64_t connection) const {
  return replicator_.has_open_write(partition, connection);
}

void Requests::note_owed(PartitionIndex partition, uint64_t connection) {
  replicator_.note_owed(partition, connection);
}

bool Requests::is_silent(PartitionIndex partition) const {
  return replicator_.is_silent(partition);
}

// --- commands that run here at once -------------------------------------------------------------

std::optional<LocalRun> Requests::begin_run(PartitionIndex partition, uint64_t connection,
                                            Level read, Level write, bool is_read) {
  if (QUORIS_FAULT_POINT("member: a local command is forwarded")) return std::nullopt;
  if (!replicator_.may_run_here(partition, connection, write)) return std::nullopt;
  if (replicator_.is_blocked(partition, is_read ? read : write)) return std::nullopt;
  return replicator_.begin_run(partition, read, write, is_read);
}

bool Requests::is_settled(PartitionIndex partition, const LocalRun& run, uint64_t connection,
                          uint64_t now_us) {
  return replicator_.is_settled(partition, run, connection, now_us);
}

bool Requests::has_changed_nothing(PartitionIndex partition, const LocalRun& run) const {
  return replicator_.has_changed_nothing(partition, run);
}

void Requests::settle_later(PartitionIndex partition, const LocalRun& run, const Ticket& ticket,
                            std::string&& content) {
  replicator_.settle_later(partition, run, ticket, std::move(content));
}

// --- owed writes --------------------------------------------------------------------------------

bool Requests::may_owe() const { return replicator_.offers().may_take(); }

DbIndex Requests::owed_database() const { return replicator_.offers().database(); }

bool Requests::is_owed(std::string_view key) const { return replicator_.offers().owed().has(key); }

void Requests::owe_removal(std::string_view key, Removed ended) {
  replicator_.offers().remove(key, std::move(ended));
}

// --- values that clients keep -------------------------------------------------------------------

void Requests::follow_changes(bool is_on) { replicator_.kept_values().follow(is_on); }

bool Requests::is_told_by(NodeNumber node) const {
  return replicator_.kept_values().is_told_by(node);
}

bool Requests::is_told_by_all() const { return replicator_.kept_values().is_told_by_all(); }

}  // namespace quoris::member
