#include "monitoring/cluster_keyspace.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/json_writer.h"
#include "cluster/member/member.h"
#include "monitoring/cluster_reports.h"
#include "monitoring/parts.h"
#include "routing/shared_data.h"
#include "view/members.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

struct PartitionCounts {
  PartitionIndex partition{0};
  std::vector<KeyCounts> databases;

  static constexpr FieldList<&PartitionCounts::partition, &PartitionCounts::databases> kFields{};
};

struct KeyspaceAnswer {
  NodeNumber node{0};
  std::vector<PartitionCounts> partitions;

  static constexpr FieldList<&KeyspaceAnswer::node, &KeyspaceAnswer::partitions> kFields{};
};

void write_key_counts(resp::ReplyWriter& reply, const std::vector<ShownDatabase>& databases,
                      bool is_complete) {
  std::string text;
  JsonWriter out(text);
  out.begin_object();
  out.boolean("complete", is_complete);
  out.name("databases");
  out.begin_array();
  for (const ShownDatabase& database : databases) {
    out.begin_object();
    out.number("number", database.number);
    out.number("keys", database.totals.keys);
    out.end_object();
  }
  out.end_array();
  out.end_object();
  reply.verbatim("txt", text);
}

}  // namespace

bool ClusterKeyspace::is_shown(ClientPort port) const {
  return node_.shared_data != nullptr &&
         (node_.runtime.partitions() == 1 ||
          node_.runtime.client_mode(port) == ClusterClientMode::single);
}

bool ClusterKeyspace::needs_refresh(ClientPort port) const {
  if (!is_shown(port)) return false;
  if (node_.runtime.client_mode(port) == ClusterClientMode::single) return true;
  // Like a replica of Redis, a node that has all keys counts them itself.
  return !node_.shared_data->replication().replica(PartitionIndex{0}).is_complete &&
         nodes_to_ask().size() > 1;
}

std::vector<NodeNumber> ClusterKeyspace::nodes_to_ask() const {
  const member::Member& cluster = *node_.runtime.cluster();
  std::vector<NodeNumber> nodes = node_.shared_data->node_queries().serving_nodes();
  std::erase_if(nodes, [&](NodeNumber node) {
    const auto is_led = [node](const topology::Partition& entry) {
      return entry.primary.node == node;
    };
    return node != cluster.number() && std::ranges::none_of(cluster.map().partitions, is_led);
  });
  return nodes;
}

void ClusterKeyspace::refresh(std::function<void()> done) {
  NodeQueries& queries = node_.shared_data->node_queries();
  queries.ask(member::Notification::Kind::keyspace, {}, nodes_to_ask(),
              [this, done = std::move(done)](const std::vector<std::string>& answers) {
                for (const std::string& bytes : answers) {
                  auto answer = decode_fields<KeyspaceAnswer>(bytes).value_or(KeyspaceAnswer());
                  for (PartitionCounts& counts : answer.partitions) {
                    reported_[counts.partition] = std::move(counts.databases);
                    just_reported_.insert(counts.partition);
                  }
                }
                done();
                just_reported_.clear();
              });
}

void ClusterKeyspace::answer(const member::Notification& query) {
  KeyspaceAnswer answer{.node = node_.runtime.cluster()->number(), .partitions = {}};
  for (uint16_t i = 0; i < node_.runtime.partitions(); ++i) {
    const PartitionIndex partition{i};
    if (!node_.shared_data->replication().is_led_here(partition)) continue;
    answer.partitions.push_back(
        {.partition = partition, .databases = key_counts(node_, partition)});
  }
  node_.shared_data->node_queries().answer(query, encode_fields(answer));
}

std::vector<ShownDatabase> ClusterKeyspace::databases() const {
  std::vector<KeyCounts> all;
  for (uint16_t i = 0; i < node_.runtime.partitions(); ++i) {
    const PartitionIndex partition{i};
    const auto reported = reported_.find(partition);
    const bool is_local = reported == reported_.end() ||
                          (!just_reported_.contains(partition) &&
                           node_.shared_data->replication().replica(partition).is_complete);
    const std::vector<KeyCounts> counts =
        is_local ? key_counts(node_, partition) : reported->second;
    all.insert(all.end(), counts.begin(), counts.end());
  }
  return sum_by_database(all, node_.runtime.now_ms());
}

bool ClusterKeyspace::is_complete() const {
  return just_reported_.size() == node_.runtime.partitions();
}

void reply_with_key_counts(ContextOf<MonitoringParts> context) {
  MonitoringParts& node = context.node();
  if (node.shared_data == nullptr) {
    const bool has_all_keys = node.runtime.cluster() == nullptr && !node.storage.is_loading();
    return write_key_counts(context.reply(), shown_databases(node), has_all_keys);
  }
  ClusterKeyspace& keyspace = node.reports->keyspace;
  if (!may_await_members(context))
    return write_key_counts(context.reply(), keyspace.databases(), false);
  keyspace.refresh([&keyspace, later = LaterReply::holding(context)] {
    later.write([&keyspace](resp::ReplyWriter& reply) {
      write_key_counts(reply, keyspace.databases(), keyspace.is_complete());
    });
  });
}

}  // namespace quoris::server
