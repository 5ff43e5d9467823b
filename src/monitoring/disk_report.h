// Disk use in STATUS: this node's, and for STATUS DISKS that of the members, which it queries.
#pragma once

#include "base/json_writer.h"
#include "cluster/member/notification.h"
#include "server/exec/node_context.h"

namespace quoris::server {

struct MonitoringParts;

// Writes the field "disk", which is null until the free space has been measured.
void write_disk_use(MonitoringParts& node, JsonWriter& out);

// Leaves out members that don't answer in time. If the reply can't wait, as in MULTI, it lists
// only this node.
void reply_with_disks(ContextOf<MonitoringParts> context);

void answer_disk_query(MonitoringParts& node, const member::Notification& question);

}  // namespace quoris::server
