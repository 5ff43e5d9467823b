#include "admin/cluster/cluster_admin.h"

#include "admin/cluster_wide/cluster_slowlog.h"
#include "admin/cluster_wide/remote_clients.h"
#include "admin/modules.h"
#include "monitoring/disk_report.h"
#include "sites/followers/followers.h"
#include "sites/journal/disk_backlog.h"
#include "sites/replicaof/replicaof.h"
#include "view/barrier.h"

namespace quoris::server {

void ClusterAdmin::on_cluster_wide(const member::Notification& notification) {
  using Kind = member::Notification::Kind;
  if (notification.kind == Kind::barrier) return answer_barrier(node_, notification);
  if (notification.kind == Kind::followers) return node_.followers->on_report(notification.text);
  if (notification.kind == Kind::backlog_read) return node_.disk_backlog->answer(notification);
  if (notification.kind == Kind::disk_query) return answer_disk_query(node_, notification);
  if (notification.kind == Kind::slowlog) return answer_slowlog_query(node_, notification);
  if (notification.kind == Kind::monitor) return monitor_.on_subscription(notification);
  if (notification.kind == Kind::keyspace) return keyspace_.answer(notification);
  if (notification.kind == Kind::client_action) return answer_client_action(node_, notification);
  if (notification.kind == Kind::dismissal) return master_handover_.answer(notification);
  if (notification.kind == Kind::offsets) return master_offsets_.answer(notification);
  if (notification.kind == Kind::split_preview) return split_preview_.answer(notification);
  if (notification.kind == Kind::link_hold) return node_.replicaof.on_hold();
  if (notification.kind == Kind::link_status) return node_.replicaof.on_report(notification.text);
  monitor_.on_line(notification);
}

}  // namespace quoris::server
