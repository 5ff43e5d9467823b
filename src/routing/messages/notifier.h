// Notifier: handles notifications between nodes: Pub/Sub messages, wake-ups for blocked clients,
// node queries and trace reports.
//
// Each is sent once, to reachable nodes only, and may be lost if a link fails. This is the same
// at-most-once guarantee that Redis gives for PUBLISH.
#pragma once

#include "cluster/member/replication.h"

namespace quoris::server {

class Exec;
class Runtime;
class SharedData;
class Storage;

// Answers the queries that other nodes send for admin commands. The admin module implements it.
class ClusterObserver {
 public:
  virtual ~ClusterObserver() = default;

  virtual void on_explain(const member::Notification& question) = 0;
  virtual void on_hot_keys(const member::Notification& question) = 0;
  // Handles the notifications of the commands that act on all nodes.
  virtual void on_cluster_wide(const member::Notification& notification) = 0;

  // Called in each turn, after the messages from other nodes have been handled.
  virtual void refresh() = 0;
};

class Notifier {
 public:
  Notifier(Runtime& runtime, Storage& storage, Exec& exec, SharedData& shared,
           member::Replication& replication)
      : runtime_(runtime),
        storage_(storage),
        exec_(exec),
        shared_(shared),
        replication_(replication) {}

  // Handles the notifications received since the last turn. REQUIRES: no command runs.
  void receive(ClusterObserver& observer);

 private:
  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  SharedData& shared_;
  member::Replication& replication_;
};

}  // namespace quoris::server
