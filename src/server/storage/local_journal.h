// LocalJournal: this node's replica of the journal, and all that the journal's owner does.
//
// The owner is a standalone node, or the primary of partition 0. All calls are synchronous, and
// show changes that may not be committed yet. JournalClient (sites/journal) reaches the owner
// from any node. A change joins the outbox's open batch, or is a batch of its own.
//
// Invariant: an id and an offset never name two different bytes. docs/internals/journal.md, "Ids".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/table_sizes.h"
#include "base/weak_self.h"
#include "cluster/member/contract/executor.h"
#include "cluster/member/contract/stats.h"
#include "server/storage/journal_protocol.h"
#include "server/storage/journal_trimming.h"
#include "store/journal/stored_journal.h"
#include "store/spool/spools.h"

namespace quoris::server {

class Runtime;
class Storage;

[[nodiscard]] bool is_journal_ping(std::string_view text);

class LocalJournal final : private store::TextListener {
 public:
  LocalJournal(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Is off on a node without a replica of partition 0. The content changes with the journal.
  [[nodiscard]] const store::JournalStatus& status();

  // Returns what this replica knows to be missing of the source's data, or an empty string.
  [[nodiscard]] std::string missing_data() const;

  [[nodiscard]] bool is_owner() const;

  // Returns true if there is a journal, according to the local replica or the cluster map.
  [[nodiscard]] bool is_on() { return status().is_on() || is_on_in_map_; }

  // Returns JournalHeader::generation as this turn's cluster map has it, or 0 if nothing is to be
  // rendered. The map never returns to an earlier generation.
  [[nodiscard]] uint64_t map_generation() const { return map_generation_; }

  // With many partitions, text goes here first.
  [[nodiscard]] store::Spools& spools();

  // Returns true if the owner may add commands of its own now.
  [[nodiscard]] bool may_insert();

  // Returns this replica's bytes for a read, and describes them in the request. They may be a
  // deposed primary's, so they count only if the answer confirms them.
  [[nodiscard]] std::string read_unconfirmed(JournalRequest& request);

  // Returns true if the owner should add no more bytes until a disk backlog has caught up.
  [[nodiscard]] bool is_ahead_of_disks();

  // --- at the owner. All REQUIRE: is_owner() -----------------------------------------------------
  [[nodiscard]] JournalAnswer serve(const JournalRequest& request);

  // Trims the bytes before `offset`, although they would fit into the backlog.
  void erase_before(uint64_t offset);

  // The following also REQUIRE a journal that is not following.
  // Appends a unit, after a SELECT if it needs one. `outlives_batch` spares a copy of its text.
  void append(const store::TextUnit& unit, bool outlives_batch = false);
  // Journals commands that need no database, in order with the writes of partition 0.
  void insert(std::string_view commands);
  // The same for the commands that bring followers to the libraries with this hash.
  void insert_functions(std::string_view commands, uint64_t hash);
  // Drops all bytes and leaves a gap in the offsets, so that all followers need a full copy.
  void skip();
  // Drops all bytes and takes a new id without former ones, because writes may have been lost.
  void renew();

  // --- for the node ------------------------------------------------------------------------------
  void on_recovered();
  void on_takeover(PartitionIndex partition, member::Continuity continuity);
  // Turns rendering on or off. Called before a turn's commands, and when a source is given up.
  void refresh();
  void on_second();
  void report_tables(TableSizes& tables);

 private:
  class Change;

  void on_text(const store::TextUnit& unit) override;

  [[nodiscard]] JournalOutcome run(const JournalRequest& request, JournalAnswer& answer);
  [[nodiscard]] JournalOutcome read(const JournalRequest& request, JournalAnswer& answer);
  [[nodiscard]] JournalOutcome follow(const JournalRequest& request);
  [[nodiscard]] JournalOutcome store_received(const JournalRequest& request);
  void append_bytes(std::string_view bytes, bool outlives_batch);
  void trim();
  void reset(const store::JournalHeader& header, uint64_t offset);
  void resume(member::Continuity continuity);
  void promote(bool keeps_history);
  void promote_if_orphaned();
  [[nodiscard]] bool has_source() const;
  void stop();
  void note_unportable(const store::TextUnit& unit);
  [[nodiscard]] JournalOutcome note_full_sync(const JournalRequest& request);
  void replace_id(store::JournalHeader& header, std::string id);
  void begin_generation(store::JournalHeader& header);
  void read_map();
  [[nodiscard]] bool is_stop_committed();
  void update_map();
  void update_rendering();
  [[nodiscard]] store::JournalHeader new_header();
  [[nodiscard]] std::string new_id();
  [[nodiscard]] std::string cluster_id() const;
  [[nodiscard]] JournalTrimming::Limits limits() const;

  Runtime& runtime_;
  Storage& storage_;
  std::optional<store::StoredJournal> stored_;  // exists once the data is loaded
  std::optional<store::Spools> spools_;
  JournalTrimming trimming_;
  int64_t idle_seconds_ = 0;  // without a follower
  bool is_rendering_ = false;

  LogIndex map_version_{0};
  std::string map_setting_;
  uint64_t map_generation_ = 0;
  bool is_on_in_map_ = false;
  bool is_proposing_ = false;
  member::Position stopped_at_;  // of partition 0, at or after the end of the last generation
  WeakSelf<LocalJournal> self_{*this};
};

}  // namespace quoris::server
