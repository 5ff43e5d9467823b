#include "sites/followers/follower_reports.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/host_port.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

constexpr uint64_t kFollowerReportLifeNs = 3 * kNsPerSecond;

}  // namespace

std::string_view FollowerStatus::state_name() const {
  if (state == State::send_bulk) return "send_bulk";
  return is_online() ? "online" : "wait_bgsave";
}

std::string FollowerStatus::label() const {
  const std::string address = port == 0 ? host : format_host_port({.host = host, .port = port});
  return name.empty() ? address : quote_for_display(name) + " at " + address;
}

void FollowerReports::publish(std::vector<FollowerStatus> own) {
  if (own.empty() && sent_.followers.empty() && received_.empty()) return;
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  std::erase_if(received_, [now_ns](const auto& report) {
    return now_ns > report.second.time_ns + kFollowerReportLifeNs;
  });
  member::Replication* const replication = runtime_.replication();
  if (replication == nullptr) return;
  if (own == sent_.followers && (own.empty() || now_ns < sent_.time_ns + kNsPerSecond)) return;
  sent_ = {.followers = std::move(own), .time_ns = now_ns};
  const member::Member& cluster = *runtime_.cluster();
  member::Notification report{
      .kind = member::Notification::Kind::followers,
      .subject = {},
      .text = encode_fields(cluster.number()) + encode_fields(sent_.followers)};
  for (const FollowerStatus& follower : sent_.followers) {
    report.text += encode_fields(follower.name);
  }
  for (const FollowerStatus& follower : sent_.followers) {
    report.text += encode_fields(follower.remote_lag_s) + encode_fields(follower.awaits_upload);
  }
  for (const FollowerStatus& follower : sent_.followers) {
    report.text += encode_fields(follower.backup) + encode_fields(follower.local_lag_s);
  }
  for (const topology::Member& peer : cluster.map().members) {
    if (peer.number != cluster.number()) replication->notify(peer.number, report);
  }
}

void FollowerReports::receive(std::string_view report) {
  FieldReader reader(report);
  NodeNumber node{0};
  std::vector<FollowerStatus> followers;
  if (!reader.get(node) || !reader.get(followers)) return;
  for (FollowerStatus& follower : followers) {
    if (!reader.get(follower.name)) break;
  }
  for (FollowerStatus& follower : followers) {
    if (!reader.get(follower.remote_lag_s) || !reader.get(follower.awaits_upload)) break;
  }
  for (FollowerStatus& follower : followers) {
    if (!reader.get(follower.backup) || !reader.get(follower.local_lag_s)) break;
  }
  received_[node] = {.followers = std::move(followers),
                     .time_ns = runtime_.env().clock.monotonic_ns()};
}

std::vector<FollowerStatus> FollowerReports::merged_with(std::vector<FollowerStatus> own) const {
  for (const auto& [node, report] : received_) {
    own.insert(own.end(), report.followers.begin(), report.followers.end());
  }
  std::ranges::stable_sort(own, {}, &FollowerStatus::node);
  return own;
}

}  // namespace quoris::server
