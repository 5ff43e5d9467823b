#include "server/admin/cluster/explainer.h"

#include <string>
#include <utility>

#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "server/admin/modules.h"
#include "server/exec/watching.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

void Explainer::explain(Session& session, std::string_view key) {
  const topology::ClusterMap& map = node_.runtime.cluster()->map();
  const Slot slot = topology::slot_of(key);
  const PartitionIndex partition = map.partition_of(slot);
  const topology::Partition& entry = *map.find(partition);
  // Nodes that this node has not heard from yet are skipped, and shown as not answering.
  std::vector<NodeNumber> nodes = holders_of(entry);
  std::erase_if(nodes, [this](NodeNumber node) {
    return node != node_.runtime.cluster()->number() && !replication_.has_heard(node);
  });
  const Explanation known{.slot = slot,
                          .partition = partition,
                          .entry = entry,
                          .has_hint = replication_.requests().has_hint(key),
                          .reports = {}};
  const SlotId place = node_.connections.replies().open_slot(session);
  node_queries_.ask(
      member::Notification::Kind::question, key, nodes,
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

ReplicaReport Explainer::report_on(std::string_view key) {
  const DbIndex db = node_.shared_data->database_of(key);
  const member::LocalReplica replica = replication_.replica(PartitionIndex{raw(db)});
  return {.node = node_.runtime.cluster()->number(),
          .epoch = replica.entry.epoch,
          .is_serving = replica.is_led,
          .is_in_sync = replica.is_in_sync,
          .position = replica.position,
          .version = raw(version_now(node_.exec, db, node_.storage.store().db(db).hashed(key)))};
}

void Explainer::on_question(const member::Notification& notification) {
  node_queries_.answer(notification, encode_fields(report_on(notification.subject)));
}

}  // namespace quoris::server
