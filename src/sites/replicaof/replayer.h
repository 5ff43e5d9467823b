// Replayer: writes a source's snapshot and its stored stream into the data, and knows how far the
// data is. It serves one partition count, so the split replaces it.
//
// REQUIRES, unless a function says otherwise: no turn runs.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "resp/request_reader.h"
#include "server/exec/pubsub.h"
#include "sites/replicaof/applier.h"
#include "sites/replicaof/command_feed.h"
#include "sites/replicaof/link_sequencer.h"
#include "sites/replicaof/local_applier.h"
#include "sites/replicaof/stored_stream.h"

namespace quoris::server {

class Replayer {
 public:
  // In a cluster it begins by asking all partitions for their markers, with the next play().
  // May be called within a turn.
  Replayer(const LinkParts& parts, const SourceSetting& source, StoredStream& stream,
           const Applier::Events& events, const CommandFeed::OnLeftOut& on_left_out);

  // --- how far the data is
  // Returns false if the cluster has split since the constructor.
  [[nodiscard]] bool fits_map() const;

  [[nodiscard]] bool has_room() const { return applier_.has_room(); }

  // Nothing is in flight.
  [[nodiscard]] bool is_idle() const { return applier_.is_through(); }

  // Nothing is in flight, and nothing more of the stored stream will be applied.
  [[nodiscard]] bool is_drained() const;

  [[nodiscard]] bool is_streaming() const { return is_streaming_; }

  [[nodiscard]] uint64_t offset() const { return local_ ? local_->offset() : applier_.offset(); }

  // Some partition has a command from beyond this offset.
  [[nodiscard]] bool has_passed(uint64_t offset) const;

  // These two are for a cluster. No partition is past highest_sent().
  [[nodiscard]] LinkPosition highest_sent() const { return sequencer_->highest_sent(); }

  // Returns true if no partition has a write up to `position` while another lacks an earlier one.
  // Without a stream there is nothing to wait for, so that counts too.
  [[nodiscard]] bool has_no_hole_before(const LinkPosition& position) const;
  // A full sync has begun to replace the data, and has not finished.
  [[nodiscard]] bool is_incomplete() const;
  // The partitions may be at different offsets, and the stored stream can't align them.
  [[nodiscard]] bool may_have_holes() const;
  // There may be complete data, which a failed transfer must not destroy.
  [[nodiscard]] bool has_data_to_keep() const;

  [[nodiscard]] bool has_lost_writes() const { return sequencer_ && sequencer_->has_lost_writes(); }

  // Returns true if a partition has recorded a failed command since the current full copy began.
  [[nodiscard]] bool has_failed_command() const {
    return sequencer_ && is_streaming_ && sequencer_->failed_copy() == copy_;
  }

  [[nodiscard]] const std::string& problem() const {
    return local_ ? local_->problem() : applier_.problem();
  }

  // --- the start. REQUIRES: is_idle().
  // Returns the checkpoint that all partitions have reached since the generation `origin`.
  [[nodiscard]] std::optional<LinkCheckpoint> common_checkpoint(uint64_t origin) const;
  // Continues the copy that this checkpoint belongs to.
  void resume(const LinkCheckpoint& checkpoint);
  // Declares the present data a new copy, which is complete up to `start`.
  void adopt(const FullCopyId& copy, const LinkCheckpoint& start);

  // --- a snapshot
  void end_stream();
  void begin_snapshot(const FullCopyId& copy);
  void add_to_snapshot(Parcel parcel);

  // Reports the key as left out if this site lacks its database.
  [[nodiscard]] bool takes_key(DbIndex db, std::string_view key) {
    return feed_.takes_database(raw(db), key);
  }

  // --- the stream
  // REQUIRES: is_idle(), and the stored stream continues at `start`.
  void begin_stream(const LinkCheckpoint& start);

  void set_major_version(uint64_t version) { feed_.set_major_version(version); }

  void set_older_json(bool is_older) { feed_.set_older_json(is_older); }

  // Sends what is stored, as far as there is room.
  void play();
  // Writes the current place into all markers, unless they have it.
  void add_checkpoint();

  // Takes no further command, nor the current one if this is called from a callback.
  void halt() { is_halted_ = true; }

  // A standalone node applies the stream within its turns.
  [[nodiscard]] bool wants_turn() const { return local_ && local_->has_work(); }

  void run_turn() { local_->run(applier_.session()); }

 private:
  // A message outside MULTI, which waits in a cluster until the writes before it are applied.
  struct HeldMessage {
    uint64_t offset = 0;
    PubSub::Message message;
  };

  void play_command();
  [[nodiscard]] bool hold_message(CommandFeed::Words words);
  void release_messages();
  void add_probe(const LinkMarker& marker);
  [[nodiscard]] LinkPosition position_at(uint64_t offset) const;

  LinkParts parts_;
  StoredStream& stream_;
  Applier::Events events_;
  std::unique_ptr<LinkSequencer> sequencer_;  // null on a standalone node
  Applier applier_;
  CommandFeed feed_;
  std::unique_ptr<LocalApplier> local_;
  std::unique_ptr<resp::RequestReader> reader_;
  std::deque<HeldMessage> messages_;
  size_t message_bytes_ = 0;
  bool is_streaming_ = false;
  bool is_halted_ = false;
  uint64_t played_ = 0;          // the end of the last whole command or transaction that was sent
  LinkPosition replayed_until_;  // earlier links may have applied the commands up to here
  FullCopyId copy_;
  uint64_t snapshot_commands_ = 0;
  LinkCheckpoint checkpoint_;  // the last one that was sent
};

}  // namespace quoris::server
