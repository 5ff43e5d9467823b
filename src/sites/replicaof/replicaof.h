// Replicaof: this node, or its whole cluster, as a standby of Redis, Valkey or Quoris.
//
// A node alone copies what the setting `replicaof` says. In a cluster the map says it, and which
// node keeps the link; that one writes through the cluster like any client. Meanwhile clients only
// read (`replica-read-only`), on all nodes, and no key expires by itself: the source says when one
// does.
//
// This class decides which process holds the link, and shows the status. LinkHolder does the work.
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
#include "resp/reply_writer.h"
#include "server/runtime/caller.h"
#include "server/runtime/runtime.h"
#include "server/runtime/source_setting.h"
#include "sites/replicaof/history_check.h"
#include "sites/replicaof/link_parts.h"
#include "sites/replicaof/link_timer.h"
#include "sites/replicaof/loading_flag.h"
#include "sites/replicaof/source_status.h"
#include "sites/replicaof/standby_order.h"

namespace quoris::server {

class CopyCut;
class InfoWriter;
class LinkHolder;
struct HolderMemory;

inline constexpr std::string_view kAlreadyConnectedReply =
    "+OK Already connected to specified master\r\n";
inline constexpr std::string_view kPromotionBeforeSync =
    "ERR this standby is empty, and has not synced with its source. Wait for "
    "master_link_status:up, or start without data with REPLICAOF NO ONE FORCE";

inline constexpr std::string_view kPromotionWhileLoading =
    "LOADING a full sync has loaded only a part of the source's keys. Wait for "
    "master_link_status:up, or accept the loss with REPLICAOF NO ONE FORCE";

class Replicaof {
 public:
  explicit Replicaof(const LinkParts& parts);
  ~Replicaof();
  Replicaof(const Replicaof&) = delete;
  Replicaof& operator=(const Replicaof&) = delete;

  // Another server says what the data is.
  [[nodiscard]] bool is_active() const { return source_.has_value(); }

  // The server; REQUIRES: is_active().
  [[nodiscard]] const HostPort& source() const { return source_->address; }

  // The generation of the cluster's link; 0: there is none, or no node has claimed it.
  [[nodiscard]] uint64_t generation() const { return upstream_.generation(); }

  // Looks at what the settings or the map say now. REQUIRES: no command on data runs.
  void look();

  // Tells the write gate whether a source is followed, and whether the data may be served.
  void update_gate();

  // In a cluster: called before the data path enters the newest map, so that both go by the same.
  void begin_turn();

  // Runs `work` in the next begin_turn(): requests that it submits carry the newest map.
  void at_next_turn(std::function<void()> work) { deferred_.push_back(std::move(work)); }

  // There is deferred work, a standalone node has commands of the source to run, or a round of a
  // sharded standby can go on.
  [[nodiscard]] bool wants_turn() const {
    return !deferred_.empty() || (holder_ && has_commands()) ||
           order_.wants_turn(holder_ ? ordering_replayer() : nullptr);
  }

  [[nodiscard]] StandbyOrder& order() { return order_; }

  // Returns what makes an export of a sharded standby one moment of its source, or else null.
  [[nodiscard]] std::unique_ptr<CopyCut> make_export_pause();

  // REQUIRES: a turn runs, but no command.
  void run_turn();

  // Demotes a standalone node whose journal has this id, and asks `target` to take over.
  void hand_over(const HostPort& target, std::string id, bool is_forced);

  // A standalone node got REPLICAOF for its present source. Returns false if that changes nothing.
  [[nodiscard]] bool repeat(bool is_forced);

  // Gives a standalone node's link the consent of `chosen` to a full sync. REQUIRES: is_active().
  void set_consent(const SourceSetting& chosen);

  // Keeps a cluster's journal at its end for a second, so that the data catches up with it.
  void hold_stream();
  void on_hold();

  LinkUsers users;
  // If set, this is polled before a full sync drops a journal that the source may lack.
  HistoryCheck may_discard_history;
  // If set, a standalone node calls this before its link to Quoris shows as up, and when it refuses
  // a source that has lost its data. The role then outlasts a restart.
  std::function<void()> keep_role;
  // If set, this brings a stored role up to date before a full sync. Returns false if that fails.
  std::function<bool()> store_role;

  // Called when the data has been loaded from disk.
  void on_recovered();

  // Some times a second.
  void tick();

  // This node holds the link to the source.
  [[nodiscard]] bool keeps_link() const;

  // The link's status, whichever node holds it.
  [[nodiscard]] SourceStatus status() const;

  // Returns the error for a promotion without FORCE if data is missing, or an empty string.
  [[nodiscard]] std::string missing_data_error() const;

  // Returns true if the site lacks its source's data, and no full sync is loading it.
  [[nodiscard]] bool awaits_full_sync() const;

  // Returns true if nothing shows that the site has ever synced. Its keys, if any, are its own.
  [[nodiscard]] bool lacks_first_sync() const;

  // Returns true if this node's link has had a Sentinel's hello message within five seconds.
  [[nodiscard]] bool is_source_monitored() const;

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
  [[nodiscard]] std::optional<SourceSetting> wanted() const;
  [[nodiscard]] bool has_commands() const;
  [[nodiscard]] const Replayer* ordering_replayer() const;
  [[nodiscard]] bool has_never_synced() const;
  void claim_if_due();
  void log_start();

  LinkParts parts_;
  Runtime& runtime_ = parts_.runtime;
  Storage& storage_ = parts_.storage;
  Upstream& upstream_ = runtime_.upstream();
  std::optional<SourceSetting>& source_ = upstream_.source;
  LogIndex map_version_{0};  // that source_ is from
  std::vector<std::function<void()>> deferred_;
  bool is_claiming_ = false;
  SourceReports reports_{runtime_};
  StandbyOrder order_;
  std::unique_ptr<HolderMemory> memory_;
  std::unique_ptr<LinkHolder> holder_;
  bool has_consent_ = false;  // from set_consent(), rather than from the data
  bool may_resume_ = true;    // for the next holder
  LinkTimer soon_;
};

}  // namespace quoris::server
