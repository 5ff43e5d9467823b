// LinkHolder: the work of the one process that follows the source for its site.
//
//   SourceLink -> StoredStream -> Replayer
//
// It finds out where earlier holders have stopped, reconnects, decides whether a full sync may
// replace the data, and carries out a cluster's promotion.
// docs/internals/following.md, "Following a source".
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/left_out.h"
#include "base/weak_self.h"
#include "sites/replicaof/history_check.h"
#include "sites/replicaof/loading_flag.h"
#include "sites/replicaof/replayer.h"
#include "sites/replicaof/source_link.h"
#include "sites/replicaof/source_status.h"
#include "sites/replicaof/stored_stream.h"

namespace quoris::server {

// What a process keeps from one holder to the next.
struct HolderMemory {
  const LinkUsers& users;
  LoadingFlag loading_flag;
  const HistoryCheck& may_discard_history;
  const std::function<void()>& keep_role;
  const std::function<bool()>& store_role;
  uint64_t full_syncs = 0;
  uint64_t copies = 0;                          // for FullCopyId
  int64_t source_time_ms = 0;                   // see SourceStatus
  std::string missing_data{};                   // the same
  std::optional<uint64_t> sentinel_hello_ns{};  // when the stream last had one
};

class LinkHolder final : private SourceLink::Taker {
 public:
  // `source` is the node's current setting, and outlives this.
  LinkHolder(const LinkParts& parts, SourceSetting& source, HolderMemory& memory, bool may_resume);

  // Called several times a second, and after a change of the setting. REQUIRES: no turn runs.
  void tick();

  // Called before any command runs under a new map.
  void on_map();

  // A holder that has ended does nothing more, and must be replaced.
  enum class End : uint8_t { none, may_resume, needs_full_sync };

  [[nodiscard]] End end() const { return end_; }

  [[nodiscard]] Replayer& replayer() { return *replayer_; }

  // Returns true once it has read how far the partitions are.
  [[nodiscard]] bool knows_markers() const {
    return stage_ != Stage::opening && stage_ != Stage::reopening && replayer_->fits_map();
  }

  void hold_stream();

  [[nodiscard]] SourceStatus status() const;

 private:
  enum class Stage : uint8_t {
    opening,    // reading the markers and the journal's status
    merging,    // a former source: moving its last writes from the spools to the journal
    adopting,   // a former source: writing its first checkpoint
    reopening,  // after the split: reading the markers
    following,
    promoted,  // the journal is taking its new id; then the map drops the source
  };

  // --- SourceLink::Taker
  [[nodiscard]] bool has_room() override { return replayer_->has_room(); }

  [[nodiscard]] bool has_room_for_stream() override { return stream_.has_room(); }

  [[nodiscard]] bool is_through() override { return replayer_->is_idle() && !stream_.is_noting(); }

  void note_version(uint64_t major_version, bool has_older_json) override;
  [[nodiscard]] std::string objection_to(const StreamPlace& offer, bool is_full) override;

  [[nodiscard]] bool has_data_to_keep() override { return replayer_->has_data_to_keep(); }

  [[nodiscard]] bool prepare_to_load() override;
  [[nodiscard]] std::optional<KeySample> keys_to_find() override;
  [[nodiscard]] bool accepts(const KeySample& searched) override;
  void begin_snapshot(uint64_t major_version) override;
  [[nodiscard]] bool takes_key(DbIndex db, std::string_view key) override;
  void take_parcel(Parcel parcel) override;
  void on_unsupported(const std::string& kind, std::string_view key) override;

  void end_share() override { replayer_->play(); }

  void begin_stream(const StreamPlace& place, const rdb::FileReader* snapshot) override;
  void take_piece(StreamPiece&& piece) override;

  void take_users(resp::SourceUsers users) override { memory_.users.take(std::move(users)); }

  [[nodiscard]] bool is_applying_users() override { return memory_.users.is_applying(); }

  void on_unreadable_snapshot(const std::string& why) override { stop(why); }

  void on_ended(const std::string& why) override;

  // --- link_holder.cc
  void make_replayer();
  void advance();
  void relieve_memory_shortage();
  void connect();
  void end_snapshot(const StreamPlace& place, const rdb::FileReader& snapshot);
  void note_applied();
  void acknowledge();
  void copy_anew(const std::string& why);
  void leave_out(const std::string& kind, std::string_view name, bool has_run);
  void note_missing(const std::string& what);
  void stop(std::string_view why);
  void update_loading_flag();
  [[nodiscard]] bool is_flagged() const;
  [[nodiscard]] bool is_streaming() const;
  [[nodiscard]] SourceStatus::Phase phase() const;
  [[nodiscard]] uint64_t now_ns() const;

  // --- link_holder_roles.cc
  void advance_stage();
  void open();
  void open_own_journal();
  void reopen();
  void promote();
  void update_setting();
  void change_setting(const SourceSetting& wanted);
  void propose_setting(std::string value);
  [[nodiscard]] bool has_own_journal() const;

  // --- link_holder_consent.cc
  // Returns nothing while that is uncertain.
  [[nodiscard]] std::optional<bool> has_keys();
  // Returns false if the full sync must wait, or has stopped the link.
  [[nodiscard]] bool may_discard_data();

  LinkParts parts_;
  Runtime& runtime_;
  SourceSetting& source_;
  HolderMemory& memory_;
  bool may_resume_;
  Stage stage_ = Stage::opening;
  End end_ = End::none;
  bool is_merged_ = false;  // Stage::merging has succeeded
  bool is_proposing_ = false;
  StoredStream stream_;
  std::unique_ptr<Replayer> replayer_;
  uint64_t checkpoint_ns_ = 0;
  unsigned shortage_seconds_ = 0;  // for which the link has awaited memory for one write

  // The connection.
  std::unique_ptr<SourceLink> link_;  // null: the next one is made at retry_ns_
  HostPort address_;
  size_t attempts_ = 0;  // selects the address
  size_t failures_ = 0;  // since the link was up
  uint64_t retry_ns_ = 0;
  uint64_t pause_ns_ = 0;
  uint64_t down_since_ns_ = 0;  // 0: it was never up
  bool was_up_ = false;
  bool may_load_ = false;        // its snapshot waits only for the loading flag
  std::string offered_id_;       // of the last full sync
  bool is_new_history_ = false;  // that id is not the one of this site's data
  std::string accepted_id_;      // of the last new history that had the keys of this site
  bool has_refused_history_ = false;
  std::optional<uint64_t> keys_doubted_ns_;
  std::string problem_;

  // The source.
  SourceLink::Peer peer_;
  uint64_t major_version_ = 0;  // if HELLO has told it
  bool has_older_json_ = false;
  uint64_t acknowledged_ = 0;
  std::optional<uint64_t> asked_at_;                // the source waits for the ACK of this offset
  std::optional<uint64_t> lost_messages_at_;        // the last such offset that is not applied yet
  std::deque<std::pair<uint64_t, int64_t>> pings_;  // offsets and times that are not applied yet

  LeftOut left_out_;
  uint64_t left_out_before_ = 0;  // its total when the last snapshot began
  uint64_t keys_ = 0;             // of the last snapshot
  bool has_diverged_;             // a command or key from Quoris has failed
  std::string stop_reason_;       // not empty: the link waits for the operator
  LinkTimer ack_timer_;
  WeakSelf<LinkHolder> self_{*this};
};

}  // namespace quoris::server
