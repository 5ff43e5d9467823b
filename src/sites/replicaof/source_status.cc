#include "sites/replicaof/source_status.h"

#include <utility>

#include "base/field_codec.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"
#include "server/stats/info_writer.h"

namespace quoris::server {

namespace {

constexpr uint64_t kSourceHeartbeatNs = kNsPerSecond / 2;
// Outlasts a lost report even with `hz 1`.
constexpr uint64_t kSourceReportLifeNs = 3 * kNsPerSecond;

}  // namespace

std::string_view SourceStatus::phase_name() const {
  if (phase == Phase::connecting) return "connecting";
  if (phase == Phase::syncing) return "sync";
  return is_up() ? "connected" : "connect";
}

void SourceStatus::write_info(InfoWriter& out) const {
  out.add("master_link_status", is_up() ? "up" : "down");
  out.add("master_last_io_seconds_ago", is_up() ? silent_s : -1);
  out.add("master_sync_in_progress", phase == Phase::syncing ? 1 : 0);
  out.add("slave_read_repl_offset", read_offset);
  out.add("slave_repl_offset", applied_offset);
  if (phase == Phase::syncing) {
    const double share = snapshot_total == 0 ? 0
                                             : static_cast<double>(snapshot_read) /
                                                   static_cast<double>(snapshot_total);
    out.add("master_sync_total_bytes", snapshot_total);
    out.add("master_sync_read_bytes", snapshot_read);
    out.add("master_sync_left_bytes", snapshot_total == 0 ? 0 : snapshot_total - snapshot_read);
    out.add_decimal("master_sync_perc", share * 100);
    out.add("master_sync_last_io_seconds_ago", silent_s);
  }
  if (!is_up()) out.add("master_link_down_since_seconds", down_s);
}

void SourceReports::publish(SourceStatus status) {
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  if (!are_expected() || (status == last_ && now_ns < last_ns_ + kSourceHeartbeatNs)) return;
  last_ = std::move(status);
  last_ns_ = now_ns;
  const member::Notification report{
      .kind = member::Notification::Kind::link_status,
      .subject = {},
      .text = encode_fields(last_) + encode_fields(last_.missing_data) + encode_fields(last_.peer)};
  const member::Member& cluster = *runtime_.cluster();
  for (const topology::Member& peer : cluster.map().members) {
    if (peer.number == cluster.number() || peer.state == topology::MemberState::down) continue;
    runtime_.replication()->notify(peer.number, report);
  }
}

void SourceReports::receive(std::string_view report) {
  SourceStatus status;
  FieldReader reader(report);
  if (!reader.get(status) || !reader.get(status.missing_data) || !reader.get(status.peer)) return;
  if (status.generation < runtime_.upstream().generation()) return;
  last_ = std::move(status);
  last_ns_ = runtime_.env().clock.monotonic_ns();
}

bool SourceReports::are_expected() const {
  return runtime_.upstream().generation() != 0 && runtime_.replication() != nullptr;
}

SourceStatus SourceReports::status() const {
  if (!are_expected()) return {.problem = "the link has not started yet"};
  const uint64_t age_ns = runtime_.env().clock.monotonic_ns() - last_ns_;
  const Upstream& upstream = runtime_.upstream();
  if (last_.generation == upstream.generation() && age_ns < kSourceReportLifeNs) return last_;
  SourceStatus status;
  if (upstream.source && last_.generation >= upstream.source->origin) status = last_;
  if (status.is_up()) status.down_s = 0;
  if (status.down_s >= 0) status.down_s += static_cast<int64_t>(age_ns / kNsPerSecond);
  status.phase = SourceStatus::Phase::down;
  status.problem = "no report from the node that holds the link";
  return status;
}

}  // namespace quoris::server
