// MonitoringParts: the parts of a node on which the module `monitoring` reports.
#pragma once

#include "switchover/parts.h"

namespace quoris::server {

class DiskBacklog;
class Recorder;
class Tracer;
struct ClusterReports;

struct MonitoringParts : SwitchoverParts {
  Tracer& tracer;
  DiskBacklog* disk_backlog = nullptr;  // never null once the node is built
  const Recorder* recorder = nullptr;   // never null once the node is built
  ClusterReports* reports = nullptr;    // null on a standalone node
};

}  // namespace quoris::server
