// LinkSequencer: stamps the requests that a cluster's REPLICAOF link sends to the primaries, and
// learns from the answers how far each partition is.
//
// The requests to a partition form a chain: each names its predecessor. A primary skips one that it
// has run and refuses one whose predecessor it lacks (link_gate.h). So the link may resend any
// command whose fate is uncertain, and another node may replay the stream from a checkpoint.
// A transaction across partitions is in the chain of each partition that it uses.
//
// Invariant: the front of the expected commands is the one that the link's session executes next.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/key_layout.h"
#include "cluster/member/contract/request.h"
#include "routing/footprint_finder.h"
#include "server/exec/link_protocol.h"
#include "server/runtime/upstream.h"
#include "sites/replicaof/parcel.h"

namespace quoris::server {

class LinkSequencer final : public LinkHooks {
 public:
  // After a transaction, so many commands on one slot follow it to the sequencer. Each change of
  // route costs some round trips, during which the sequencer could run about this many.
  // More: one node does work that all could share. Fewer: more such changes.
  static constexpr unsigned kJoinsMax = 128;

  LinkSequencer(const command::CommandTable& commands, uint64_t generation, size_t partitions,
                KeyLayout keys = {});

  [[nodiscard]] const KeyLayout& key_layout() const { return key_layout_; }

  [[nodiscard]] uint32_t partitions() const { return static_cast<uint32_t>(previous_.size()); }

  // --- told by the applier
  // The session is gone, and none of its commands runs any more.
  void end_session() { expected_.clear(); }

  // The parcel is given to the session.
  void expect(const Parcel& parcel);

  // A SELECT of the applier's own is given to the session. It sends no request.
  void expect_select() { expected_.emplace_back(); }

  // The session has not begun all commands that it was given.
  [[nodiscard]] bool expects_commands() const { return !expected_.empty(); }

  // Failed parcels are about to be resent. REQUIRES: all commands that were sent are answered.
  void restart_chains();

  // --- LinkHooks
  [[nodiscard]] member::Ended stamp(member::Command& request, member::Ended ended) override;

  [[nodiscard]] bool may_run_whole() const override { return !expected_.front().is_split; }

  [[nodiscard]] bool joins_transactions() override;
  void end_command(const resp::ReplyWriter& reply) override;

  void break_chains() override { is_broken_ = true; }

  void fence(const topology::ClusterMap& map, topology::MapChange& change) const override;

  // --- what the primaries have answered
  // A partition no longer has what it acknowledged.
  [[nodiscard]] bool has_lost_writes() const { return known_->has_lost_writes; }

  // Returns the newest full copy in which a marker records a failed command, or the default id.
  [[nodiscard]] FullCopyId failed_copy() const { return known_->failed_copy; }

  [[nodiscard]] bool has_loading_partition() const;
  [[nodiscard]] LinkPosition lowest_position() const;
  [[nodiscard]] LinkPosition highest_position() const;
  // No partition is past this, even with the requests that have no answer.
  [[nodiscard]] LinkPosition highest_sent() const;
  // Returns the newest checkpoint that all partitions have reached, if all are of one full copy.
  [[nodiscard]] std::optional<LinkCheckpoint> common_checkpoint() const;

 private:
  struct Known {
    std::vector<LinkMarker> markers;  // by partition
    bool has_lost_writes = false;
    FullCopyId failed_copy{};
    size_t open_transactions = 0;

    // `acknowledged`: the partition's position when the request was sent.
    void learn(PartitionIndex partition, const LinkPosition& acknowledged, LinkMarker marker);
  };

  struct Expected {
    LinkMarker marker{};
    LinkPosition first{};  // see LinkTransactionStamp
    bool is_split = false;
    bool has_joined = false;  // joins_transactions() has sent it to the sequencer
    std::string batch{};      // see Parcel
  };

  // Appends the current command to the partition's chain, and returns its predecessor.
  [[nodiscard]] LinkPosition extend_chain(PartitionIndex partition);
  [[nodiscard]] std::vector<PartitionIndex> partitions_of(std::string_view content);
  [[nodiscard]] member::Ended unpack_batch_answer(member::Ended ended) const;
  [[nodiscard]] member::Ended stamp_transaction(member::Command& request, member::Ended ended);

  KeyLayout key_layout_;  // from the same map as the number of partitions
  FootprintFinder footprints_;
  member::Footprint footprint_;
  uint64_t generation_;
  std::deque<Expected> expected_;
  std::vector<LinkPosition> previous_;  // by partition
  LinkPosition highest_stamp_{};
  bool is_broken_ = false;
  unsigned joins_left_ = 0;
  std::shared_ptr<Known> known_;  // shared with requests, which may outlive the link
};

}  // namespace quoris::server
