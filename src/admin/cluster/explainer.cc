#include "admin/cluster/explainer.h"

#include <string>
#include <utility>

#include "admin/modules.h"
#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "cluster/topology/key_groups.h"
#include "routing/shared_data.h"
#include "server/exec/watching.h"

namespace quoris::server {

void Explainer::explain(Session& session, std::string_view key) {
  const topology::ClusterMap& map = node_.runtime.cluster()->map();
  const Slot slot = topology::key_layout_in(map).slot_of(key);
  const PartitionIndex partition = map.partition_of(slot);
  const topology::Partition& entry = *map.find(partition);
  // Nodes that this node has not heard from yet are skipped, and shown as not answering.
  std::vector<NodeNumber> nodes = holders_of(entry);
  std::erase_if(nodes, [this](NodeNumber node) {
    return node != node_.runtime.cluster()->number() && !replication_.has_heard(node);
  });
  const KeyLayout planned = topology::planned_key_layout(map);
  const Explanation known{.slot = slot,
                          .partition = partition,
                          .entry = entry,
                          .has_hint = replication_.requests().has_hint(session.db, key),
                          .reports = {},
                          .group = std::string(planned.group_of(key).value_or(""))};
  const SlotId place = node_.connections.replies().open_slot(session);
  // A database that is not available holds no keys, and some nodes may not know the question.
  const bool is_numbered = session.db != DbIndex{0};
  if (is_numbered && !node_.runtime.cluster_databases().is_available()) {
    nodes = {node_.runtime.cluster()->number()};
  }
  using Kind = member::Notification::Kind;
  const std::string prefix(is_numbered ? 1 : 0, static_cast<char>(raw(session.db)));
  node_queries_.ask(
      is_numbered ? Kind::question_in_database : Kind::question, prefix + std::string(key), nodes,
      [this, place, known, protocol = session.protocol](const std::vector<std::string>& answers) {
        Explanation explanation = known;
        for (const std::string& answer : answers) {
          const auto report = decode_fields<ReplicaReport>(answer);
          if (report) explanation.reports.push_back(*report);
        }
        ByteChain bytes;
        resp::ReplyWriter reply(bytes, protocol);
        write_explanation(reply, node_.runtime.cluster()->map(), explanation,
                          node_.runtime.now_ms());
        node_.connections.replies().fill(place, std::move(bytes));
      });
}

ReplicaReport Explainer::report_on(DbIndex database, std::string_view key) {
  const DbIndex db = node_.shared_data->database_of(key, database);
  const member::LocalReplica replica = replication_.replica(replication_.partition_of(db));
  return {.node = node_.runtime.cluster()->number(),
          .epoch = replica.entry.epoch,
          .is_serving = replica.is_led && !replication_.is_cut_off(),
          .is_in_sync = replica.is_in_sync,
          .position = replica.position,
          .version = raw(version_now(node_.exec, db, node_.storage.store().db(db).hashed(key)))};
}

void Explainer::on_question(const member::Notification& notification) {
  std::string_view key = notification.subject;
  DbIndex database{0};
  if (notification.kind == member::Notification::Kind::question_in_database) {
    if (key.empty()) return;
    database = DbIndex{static_cast<uint8_t>(key.front())};
    key.remove_prefix(1);
  }
  if (raw(database) >= node_.runtime.layout().databases()) return;
  node_queries_.answer(notification, encode_fields(report_on(database, key)));
}

}  // namespace quoris::server
