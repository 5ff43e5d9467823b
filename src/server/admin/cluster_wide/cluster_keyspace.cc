#include "server/admin/cluster_wide/cluster_keyspace.h"

#include <utility>

#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "server/admin/modules.h"
#include "server/routing/shared_data.h"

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

}  // namespace

bool ClusterKeyspace::is_shown(ClientPort port) const {
  return node_.runtime.client_mode(port) == ClusterClientMode::single &&
         node_.shared_data != nullptr;
}

void ClusterKeyspace::refresh(std::function<void()> done) {
  NodeQueries& queries = node_.shared_data->node_queries();
  queries.ask(member::Notification::Kind::keyspace, {}, queries.serving_nodes(),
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

}  // namespace quoris::server
