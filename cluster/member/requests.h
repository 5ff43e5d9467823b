// Requests: the way of this node's clients to the data of the cluster.
//
// A command that finds its partition led here runs at once, between begin_run() and is_settled();
// all others are submitted, and the Executor of the primary runs them. While a primary can't be
// reached, or isn't waited for, writes may be owed to it: they run on a database of their own.
// The answers are cluster/data's, which the server doesn't see.
// docs/protocol.md, "Replies" and "Owed writes".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "cluster/member/contract/request.h"

namespace quoris::data {
class Replicator;
}

namespace quoris::member {

class Requests {
 public:
  // `replicator` outlives this.
  explicit Requests(data::Replicator& replicator) : replicator_(replicator) {}

  void submit(Command command, Ended ended);
  // The connection has closed: its reads need not run any more.
  void abandon_reads(uint64_t connection);

  // The connection has requests under way that go to the partition's primary, probes aside.
  [[nodiscard]] bool has_open_command(PartitionIndex partition, uint64_t connection) const;
  // One of them may change something.
  [[nodiscard]] bool has_open_write(PartitionIndex partition, uint64_t connection) const;
  // A write of the connection is about to be owed. What it asked before is not asked of a primary
  // from now on, for it would stand behind the write. REQUIRES: !has_open_write().
  void note_hint(PartitionIndex partition, uint64_t connection);
  // The partition's primary can't be reached, or has not answered for a while.
  [[nodiscard]] bool is_silent(PartitionIndex partition) const;

  // --- commands that run in place ---------------------------------------------------------------
  // Returns nothing if the command has to be submitted: this node doesn't lead the partition, or
  // the command would have to wait. Otherwise the caller runs it now.
  [[nodiscard]] std::optional<LocalRun> begin_run(PartitionIndex partition, uint64_t connection,
                                                  Level read, Level write, bool is_read);

  // Call it after the command. Returns true if its reply may leave; otherwise settle_later() must
  // be the next call. `now_us`: any time since it ran.
  [[nodiscard]] bool is_settled(PartitionIndex partition, const LocalRun& run, uint64_t now_us);
  // Makes the command an open request. `ended` gets an empty reply if the one that the command has
  // given is valid, or a new one if it had to run again after a failover. A command without content
  // never runs again.
  void settle_later(Command command, const LocalRun& run, Ended ended);

  // --- owed writes ------------------------------------------------------------------------------
  [[nodiscard]] bool may_store_hints() const;
  // A command that writes to this database makes an owed write.
  [[nodiscard]] DbIndex hint_database() const;
  [[nodiscard]] bool has_hint(std::string_view key) const;

  // Whether there was something at the key; nothing: the primary has not answered yet.
  using Removed = std::function<void(std::optional<bool> was_there)>;

  // Owes the removal of a key. `ended`, if there is one, is called in a later turn. REQUIRES: a
  // batch of the outbox is open.
  void add_delete_hint(std::string_view key, Removed ended);

  // --- values that clients keep -----------------------------------------------------------------
  // Tells other nodes whether clients of this one keep values.
  void subscribe_to_invalidations(bool is_on);
  // The node tells what it changes. False: not all do, or it isn't known yet.
  [[nodiscard]] bool is_notified_by(NodeNumber node) const;
  [[nodiscard]] bool is_notified_by_all() const;

 private:
  data::Replicator& replicator_;
};

}  // namespace quoris::member
