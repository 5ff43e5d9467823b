// InPlaceRunner: runs a client's command at once, because this node is the primary of its keys.
//
// A reply that has to wait for replicas begins a segment (segments.h). The connection's next data
// commands, scripts and MULTI blocks in that partition are appended to it, without being routed.
// docs/internals/requests.md, "Segments".
#pragma once

#include <bitset>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "command/table.h"
#include "routing/in_place/segments.h"
#include "routing/pipeline/facts.h"
#include "server/exec/planned_key.h"

namespace quoris::member {
class Replication;
}

namespace quoris::server {

class Exec;

// All methods write the command's reply to the session's output, unless they take a writer.
class InPlaceRunner {
 public:
  using Arguments = std::span<const std::string_view>;

  struct Parts {
    Runtime& runtime;
    Storage& storage;
    Replies& replies;
    Exec& exec;
    member::Replication& replication;
    Driver& driver;
    SharedData& shared;
    const FactTable& facts;
  };

  struct Call {
    Session& session;
    const command::Command& command;
    Arguments arguments = {};
    PlannedKey key = {};
  };

  // Encodes a command that can't be part of a segment, for a retry.
  using RequestOf = std::function<Request(const Call&, const member::OrderedWork&)>;

  InPlaceRunner(const Parts& parts, RequestOf request_of);

  // Returns true if the command may follow the growing segment without waiting. Otherwise closes
  // that segment. Must be called first for each command of a session that has open slots.
  [[nodiscard]] bool continues_segment(Session& session, const command::Command* command) {
    return segments_.is_growing() && keeps_growing(session, command);
  }

  // Returns true if the data command may join the growing segment. Otherwise closes that segment.
  [[nodiscard]] bool accepts(const Call& call);
  // Runs an accepted command as a part of the segment. Returns false if it has to be routed.
  [[nodiscard]] bool append(const Call& call);

  // Runs a routed command if it can run at once. Otherwise does nothing and returns false. `script`
  // identifies a script that may be redirected, and is otherwise 0.
  [[nodiscard]] bool run(const Call& call, const member::OrderedWork& work, uint64_t script,
                         resp::ReplyWriter& reply);

  // Returns true if the blocking command may run like one that can't block: it would find data, and
  // overtake no blocked client. REQUIRES: this node is the partition's primary.
  [[nodiscard]] bool finds_data(const Call& call, PartitionIndex partition) const;

  // Like run(), for an EXEC whose keys are all in `partition`. Running it ends the transaction.
  // REQUIRES: this node is the partition's primary.
  [[nodiscard]] bool run_exec(const Call& call, PartitionIndex partition);

  // The same for a WATCH outside MULTI. Its reply waits until the versions that it has taken are
  // committed, but not for a confirmation of the epoch.
  [[nodiscard]] bool run_watch(const Call& call);

  [[nodiscard]] const Segments& segments() const { return segments_; }

  [[nodiscard]] uint64_t appended_reads() const { return appended_reads_; }

 private:
  // For a command outside MULTI.
  [[nodiscard]] bool may_be_single_entry(const Session& session,
                                         const command::Command& command) const;
  [[nodiscard]] bool may_follow_segment(Session& session, const command::Command& command) const;
  [[nodiscard]] bool keeps_growing(Session& session, const command::Command* command);
  [[nodiscard]] bool may_run_queue(Session& session) const;

  [[nodiscard]] std::optional<member::LocalRun> admit(Session& session,
                                                      const member::OrderedWork& work, Level write);
  // Like admit(), behind the growing segment. Closes that segment if the work is not admitted.
  [[nodiscard]] std::optional<member::LocalRun> admit_next(Session& session,
                                                           const member::OrderedWork& work,
                                                           Level write);

  // Runs an admitted command or EXEC. Unless its reply may leave, it becomes a segment's entry.
  // Both return false, and write no reply, if a blocking command finds nothing after all.
  [[nodiscard]] bool run_entry(const Call& call, const member::OrderedWork& work,
                               const member::LocalRun& run);
  [[nodiscard]] bool execute(const Call& call, PartitionIndex partition, ByteChain& out);
  // Lowers what the reply of a command that changed nothing waits for, if its keys allow that.
  void await_only_keys(const Call& call, PartitionIndex partition, member::RunResult& result);
  void begin_segment(const Call& call, const member::OrderedWork& work, uint64_t began_ns);
  [[nodiscard]] SegmentJournal::Script retry_of_script(const Call& call);
  [[nodiscard]] bool run_alone(const Call& call, const member::OrderedWork& work,
                               const member::LocalRun& run, uint64_t script, ByteChain& out);
  // Returns true, and counts the command that has just run, if its reply may leave at once.
  [[nodiscard]] bool settle_now(const Session& session, PartitionIndex partition,
                                const member::LocalRun& run, uint64_t began_ns);
  [[nodiscard]] bool has_blocked(uint64_t began_ns) const;

  Parts parts_;
  RequestOf request_of_;
  Segments segments_;
  uint64_t appended_reads_ = 0;
  Attachments attached_;  // empty between commands; kept for its memory

  // --- the growing segment
  std::bitset<size_t{2} * raw(WriteRank::message)> admitted_;  // work that is admitted already
  bool is_order_checked_ = false;  // the connection's next commands may be routed
};

}  // namespace quoris::server
