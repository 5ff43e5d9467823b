#include "server/routing/shared_data.h"

#include <limits>

#include "cluster/member/member.h"
#include "server/node/node.h"

namespace quoris::server {

SharedData::SharedData(Node& node, member::Member& cluster)
    : node_(node),
      cluster_(cluster),
      executor_(node),
      replication_({.env = node.env(),
                    .log = node.log(),
                    .member = cluster,
                    .store = node.store(),
                    .outbox = node.outbox(),
                    .journal = *this,
                    .executor = executor_,
                    .let_go_of_clients = [&node] { return node.clients().let_go(); }}),
      router_(node, cluster, replication_),
      news_(node, replication_),
      backpressure_(node.replies(), replication_),
      inquiries_(node, replication_),
      explainer_(node, replication_, inquiries_),
      handover_(node, cluster, replication_),
      master_switches_(node, cluster) {}

bool SharedData::is_wanted() const { return cluster_.is_member() && cluster_.map().shares_data(); }

void SharedData::begin() {
  const Durability& durability = node_.durability();
  replication_.begin({.directory = durability.directory(),
                      .recovered = durability.recovered(),
                      .is_logged = node_.values().appendonly,
                      .now_ms = node_.data_time_ms()});
}

void SharedData::receive() {
  replication_.note_disk(!node_.durability().refuses());
  replication_.receive();
  node_.memory_limit().serve_copies();
  news_.receive();
  master_switches_.look();
  master_queries_.check();
  isolation_.check();
  router_.transactions().run_waiting();
  backpressure_.begin_commands();
}

uint16_t SharedData::partitions() const {
  return static_cast<uint16_t>(cluster_.map().partitions.size());
}

// --- the log ------------------------------------------------------------------------------------

// Without a log everything is as safe as it will ever be.
uint64_t SharedData::appended() const { return raw(node_.durability().end_of_turn()); }

// What members hand over was safe where it comes from, and goes there once it is taken.
uint64_t SharedData::acknowledged() const {
  return node_.is_merging() ? synced() : raw(node_.durability().acknowledged());
}

uint64_t SharedData::synced() const {
  const persistence::AppendLog* log = node_.durability().log();
  const bool is_wanted = node_.values().appendonly && log != nullptr;
  return is_wanted ? raw(log->synced()) : std::numeric_limits<uint64_t>::max();
}

uint64_t SharedData::room() const {
  const persistence::AppendLog* log = node_.durability().log();
  const bool is_wanted = node_.values().appendonly && log != nullptr;
  return is_wanted ? log->room() : std::numeric_limits<uint64_t>::max();
}

void SharedData::request_sync() {
  if (node_.durability().log() != nullptr) node_.durability().log()->request_sync();
}

}  // namespace quoris::server
