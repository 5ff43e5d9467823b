// Notifier: what the nodes of a cluster tell each other in passing: messages of channels, that a
// key was filled for which somebody waits, and what they have of a key.
//
// Each is sent once, to whoever can be reached, and may be lost with a link: as Redis promises of
// PUBLISH.
#pragma once

#include <string_view>

#include "cluster/member/replication.h"

namespace quoris::server {

class Exec;
class Runtime;
class SharedData;
class Storage;

// Answers the questions of other nodes that serve commands for operators. The admin module
// implements it.
class ClusterObserver {
 public:
  virtual ~ClusterObserver() = default;

  virtual void on_explain(const member::Notification& question) = 0;
  virtual void on_hot_keys(const member::Notification& question) = 0;

  // Called each turn, after what other nodes have sent was taken in.
  virtual void look() = 0;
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

  // The key was filled, says its primary. `node` may be this one.
  void notify_key_ready(NodeNumber node, std::string_view key);

  // Takes what has come since the last turn. REQUIRES: no command runs.
  void receive(ClusterObserver& observer);

 private:
  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  SharedData& shared_;
  member::Replication& replication_;
};

}  // namespace quoris::server
