// Bundles: forwards the consecutive commands of a pipeline in one slot as one request.
//
// At most one bundle is *growing*. Its commands have their reply slots, but the coordinator doesn't
// know them yet. Replies closes it like a segment: before another connection runs, before output is
// sent, and before its connection opens another slot. docs/internals/requests.md, "Bundles".
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cluster/member/contract/segment.h"
#include "command/table.h"
#include "routing/bundles/bundled_pops.h"
#include "routing/in_place/journal.h"
#include "routing/pipeline/planner.h"
#include "server/connection/replies.h"
#include "server/exec/planned_key.h"

namespace quoris::server {

class Driver;
class Exec;
class SharedData;

class Bundles final : private Replies::GrowingSlot {
 public:
  struct Parts {
    Runtime& runtime;
    Storage& storage;
    Connections& connections;
    Exec& exec;
    Driver& driver;
    SharedData& shared;  // the constructor only stores it, so it may be built later
    const FactTable& facts;
  };

  struct Stats {
    uint64_t bundles = 0;
    uint64_t commands = 0;
    uint64_t expanded = 0;
    uint64_t appended_reads = 0;
  };

  explicit Bundles(const Parts& parts);

  // Begins the planned bundle with its first command. Declines, and returns false, if that command
  // would have to wait for the session's earlier work, or is a pop that may find nothing.
  [[nodiscard]] bool begin(Session& session, const Facts& first, const PipelineStep& step);

  // Returns true if the command may follow the growing bundle without waiting. Otherwise sends that
  // bundle. Must be called first for each command of a session that has open slots.
  [[nodiscard]] bool continues(const command::Command* command) {
    return is_growing() && keeps_growing(command);
  }

  [[nodiscard]] bool is_growing() const { return session_ != nullptr; }

  // Adds the command to the growing bundle. Otherwise sends that bundle, and returns false.
  // REQUIRES: is_growing().
  [[nodiscard]] bool append(const Facts& next);

  [[nodiscard]] const Stats& stats() const { return stats_; }

 private:
  struct Sent;
  // Shared by the callbacks of the request, or of its commands after an expansion.
  using SentPtr = std::shared_ptr<Sent>;

  // Returns true if the command, sent by itself, would not wait for the session's earlier work.
  [[nodiscard]] bool may_start(const Session& session, const command::Command& command);
  // Notes the command among `commands_`. Returns false if it is a pop that may have to block.
  [[nodiscard]] bool admit(Session& session, const Facts& facts);
  [[nodiscard]] bool is_sharded() const;
  [[nodiscard]] bool keeps_growing(const command::Command* command);
  void add(const Facts& facts);

  void on_close() override;
  void on_ended(Sent& bundle, member::Outcome outcome, std::string&& answer);
  [[nodiscard]] std::vector<member::SegmentEntry> expand(const SentPtr& bundle);
  [[nodiscard]] member::Ended callback_of(const SentPtr& bundle, size_t index);
  void run_pop_apart(const SentPtr& bundle, size_t index);
  void end_command(Sent& bundle, size_t index, member::Outcome outcome, std::string&& reply);
  void fill_slot(Sent& bundle, size_t index, std::string&& reply);
  void release(Sent& bundle);

  Parts parts_;
  Replies& replies_;
  Stats stats_;

  // --- the growing bundle
  Session* session_ = nullptr;
  SegmentJournal journal_;
  PartitionIndex partition_{0};
  Slot key_slot_ = PlannedKey::kUnknownSlot;       // known only in a sharded cluster
  std::bitset<raw(WriteRank::message)> admitted_;  // the ranks for which may_start() holds
  SlotId first_slot_;
  PipelineStep step_;
  std::vector<BundledCommand> commands_;
  bool has_pops_ = false;
  uint64_t began_ns_ = 0;
  uint64_t last_command_ = 0;  // as Session::next_command() numbers it
};

}  // namespace quoris::server
