// Modules: what handlers of node commands and reports see of their node.
#pragma once

#include <functional>
#include <optional>

#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

class ClusterAdmin;
class ClusterReplies;
class DiskBacklog;
class Failover;
class Followers;
class Jobs;
class JournalClient;
class Recorder;
class Replicaof;
class SharedData;
class Tracer;
struct MapWatch;

// What commands do to the node as a whole. The assembly implements it.
class NodeControl {
 public:
  struct Shutdown {
    std::optional<bool> save;  // a last snapshot; unset: if there are `save` points
    bool force = false;        // also if the disk fails
    bool now = false;          // clients and other nodes are not waited for
  };

  virtual ~NodeControl() = default;

  // SHUTDOWN, SIGTERM: a last snapshot if wanted, then the cluster is left: other nodes take over
  // what this one leads, clients get the answers to what they have sent and are dismissed, and the
  // cluster is told. What was acknowledged is made durable, and the process ends. `failed` is
  // called instead if the disk fails or the stop is called off, and all goes on: so all that may
  // fail stands before clients are dismissed. While a stop is under way another request joins it.
  virtual void shutdown(const Shutdown& how, std::function<void()> failed) = 0;

  // SHUTDOWN ABORT: false if there is nothing to abort.
  virtual bool abort_shutdown() = 0;

  // Takes over what a changed setting means for the modules (log level, access mode ...);
  // called at the start and by CONFIG SET.
  virtual void settings_changed() = 0;

  // CONFIG RESETSTAT.
  virtual void reset_stats() = 0;
};

struct Modules {
  Runtime& runtime;
  Storage& storage;
  Connections& connections;
  Exec& exec;
  Tracer& tracer;
  JournalClient& journal;
  Replicaof& replicaof;
  Jobs& jobs;
  ClusterReplies& cluster_replies;
  NodeControl& control;
  const Recorder* recorder = nullptr;     // never null once the node is built
  Failover* failover = nullptr;           // the same
  Followers* followers = nullptr;         // the same
  DiskBacklog* disk_backlog = nullptr;    // the same
  MapWatch* map_watch = nullptr;          // null: the node runs alone
  ClusterAdmin* cluster_admin = nullptr;  // the same
  SharedData* shared_data = nullptr;      // null until the node serves replicated data
};

}  // namespace quoris::server
