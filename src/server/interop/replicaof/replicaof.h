// Replicaof: this node, or its whole cluster, as a copy of a Redis or Valkey (REPLICAOF): the way
// to move in while the old server goes on.
//
// A node alone copies what the setting `replicaof` says. In a cluster the map says it, and which
// node keeps the link; that one writes through the cluster like any client. Meanwhile clients only
// read (`replica-read-only`), on all nodes, and no key expires by itself: the source says when one
// does.
//
// A link that ends is made again after a while, and goes on where it stood if the source still has
// what was missed; else all is copied anew, in place of what is here. In a cluster the
// primaries fence the link and record how far they are (link_sequencer.h), so that another node can
// take it over and continue the stream.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/host_port.h"
#include "base/ids.h"
#include "base/left_out.h"
#include "resp/reply_writer.h"
#include "server/interop/replicaof/applier.h"
#include "server/interop/replicaof/command_feed.h"
#include "server/interop/replicaof/link_sequencer.h"
#include "server/interop/replicaof/loading_flag.h"
#include "server/interop/replicaof/source_link.h"
#include "server/interop/replicaof/source_status.h"
#include "server/runtime/caller.h"
#include "server/runtime/runtime.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {

class Connections;
class InfoWriter;
class Storage;

inline constexpr std::string_view kAlreadyConnectedReply =
    "+OK Already connected to specified master\r\n";
inline constexpr std::string_view kPromotionWhileLoading =
    "LOADING a full sync has loaded only a part of the source's keys. Wait for "
    "master_link_status:up, or accept the loss with REPLICAOF NO ONE FORCE";

// The node's cluster can use a fenced link: it replicates its data.
[[nodiscard]] bool can_fence_links(Runtime& runtime);

class Replicaof final : private SourceLink::Taker {
 public:
  Replicaof(Runtime& runtime, Storage& storage, Connections& connections)
      : runtime_(runtime),
        storage_(storage),
        connections_(connections),
        upstream_(runtime.upstream()) {}

  ~Replicaof() override;
  Replicaof(const Replicaof&) = delete;
  Replicaof& operator=(const Replicaof&) = delete;

  // Another server says what the data is.
  [[nodiscard]] bool is_active() const { return source_.has_value(); }

  // The server; REQUIRES: is_active().
  [[nodiscard]] const HostPort& source() const { return source_->address; }

  // The generation of the cluster's link; 0: there is none, or it is unfenced.
  [[nodiscard]] uint64_t generation() const { return upstream_.generation(); }

  // Looks at what the settings or the map say now. REQUIRES: no command on data runs.
  void look();

  // In a cluster: called before the data path enters the newest map, so that both go by the same.
  void begin_turn();

  // Runs `work` in the next begin_turn(): requests that it submits carry the newest map.
  void at_next_turn(std::function<void()> work) { deferred_.push_back(std::move(work)); }

  // Called when the data has been loaded from disk.
  void on_recovered();

  // Some times a second.
  void tick();

  // This node holds the link to the source.
  [[nodiscard]] bool keeps_link() const;

  // The link's status, whichever node holds it.
  [[nodiscard]] SourceStatus status() const;

  [[nodiscard]] bool knows_status() const { return keeps_link() || reports_.are_expected(); }

  void on_report(std::string_view report) { reports_.receive(report); }

  // REQUIRES: is_active().
  [[nodiscard]] const HostPort& source_address() const { return source_->address; }

  // The fields that Redis has between `role` and `connected_slaves`.
  void write_info(InfoWriter& out) const;
  // Ours, behind Redis's.
  void write_more_info(InfoWriter& out) const;
  // ROLE.
  void write_role(resp::ReplyWriter& reply) const;

 private:
  // --- SourceLink::Taker
  [[nodiscard]] bool has_room() override { return applier_->has_room(); }

  [[nodiscard]] bool is_through() override { return applier_->is_through(); }

  [[nodiscard]] uint64_t applied_offset() override { return applier_->offset(); }

  void note_major_version(uint64_t version) override { feed_->set_major_version(version); }

  [[nodiscard]] bool has_data_to_keep() override;
  [[nodiscard]] bool prepare_to_load() override;
  void begin_snapshot(uint64_t major_version) override;
  void take_key(const rdb::FileKey& key) override;
  void begin_stream(const StreamPlace& place, const rdb::FileStream* snapshot) override;
  void take_command(std::span<const std::string_view> words) override;
  void note_offset(uint64_t offset) override;

  void end_share() override { applier_->flush(); }

  void on_ended(const std::string& why) override;

  [[nodiscard]] std::optional<SourceSetting> wanted() const;
  void claim_if_due();
  void begin(bool may_resume);
  void resume();
  // A full sync has begun to replace the data, and has not finished.
  [[nodiscard]] bool is_incomplete() const;
  void update_loading_flag();
  [[nodiscard]] SourceStatus::Phase phase() const;
  void add_to_snapshot(Parcel parcel);
  void add_probe(const LinkMarker& marker);
  void add_checkpoint();
  [[nodiscard]] LinkPosition position_at(uint64_t offset) const;
  void end();
  void connect();
  void copy_anew(const std::string& why);
  void leave_out(const std::string& kind, std::string_view name);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Upstream& upstream_;
  std::optional<SourceSetting>& source_ = upstream_.source;
  LogIndex map_version_{0};  // that source_ is from
  std::vector<std::function<void()>> deferred_;
  bool is_claiming_ = false;
  SourceReports reports_{runtime_};
  LoadingFlag loading_flag_{runtime_};

  // Of the node that keeps the link.
  std::unique_ptr<LinkSequencer> sequencer_;  // null: the link is unfenced
  std::unique_ptr<Applier> applier_;
  std::unique_ptr<CommandFeed> feed_;
  std::unique_ptr<SourceLink> link_;  // null: the next one is made at retry_ns_
  StreamPlace place_;                 // where the next link goes on
  std::optional<Parcel> parcel_;      // of the command at hand
  bool is_gathered_ = false;          // that command went into a batch instead
  LinkPosition replayed_until_;       // earlier links may have applied the commands up to here
  FullCopyId copy_;
  uint64_t snapshot_parcels_ = 0;
  LinkCheckpoint checkpoint_;  // the last one that was sent
  bool is_resuming_ = false;   // the partitions are being asked how far they are
  bool may_resume_ = false;
  LeftOut left_out_;
  uint64_t keys_ = 0;  // of the last snapshot
  uint64_t full_copies_ = 0;
  uint64_t retry_ns_ = 0;
  uint64_t pause_ns_ = 0;
  uint64_t told_ns_ = 0;        // when the source last heard of us
  uint64_t down_since_ns_ = 0;  // 0: it was never up
  bool was_up_ = false;
  bool is_lost_ = false;  // all is to be copied anew
  std::string problem_;   // why there is no link
};

}  // namespace quoris::server
