#include "cluster/data/coordinator/agreement.h"

#include <algorithm>
#include <vector>

#include "base/planted.h"

namespace quoris::data {

namespace {

bool have_same_writes(const ReplicaReadReply& one, const ReplicaReadReply& other) {
  return one.version == other.version && (one.version != 0 || one.position == other.position ||
                                          QUORIS_PLANTED("data: absent keys agree anywhere"));
}

bool say_the_same(const ReplicaReadReply& one, const ReplicaReadReply& other) {
  // Without a value hash, only the versions can be compared.
  const bool do_values_differ =
      one.value_hash && other.value_hash && one.value_hash != other.value_hash;
  return have_same_writes(one, other) && !do_values_differ;
}

}  // namespace

const std::string* Agreement::add(NodeNumber from, ReplicaReadReply answer,
                                  const topology::Partition& entry) {
  const ReplicaReadReply& last = answers_.insert_or_assign(from, std::move(answer)).first->second;
  for (const auto& [node, other] : answers_) {
    if (have_same_writes(other, last) && !say_the_same(other, last)) has_seen_difference_ = true;
  }
  const auto agrees = [&](NodeNumber node) {
    const auto found = answers_.find(node);
    return found != answers_.end() && say_the_same(found->second, last);
  };
  const auto is_majority = [&](const std::vector<NodeNumber>& nodes) {
    return 2 * static_cast<size_t>(std::ranges::count_if(nodes, agrees)) > nodes.size();
  };
  const bool have_newcomers = entry.future.empty() || is_majority(entry.future) ||
                              QUORIS_PLANTED("data: newcomers are not asked for a read");
  const bool is_enough = is_majority(entry.replicas) && have_newcomers;
  return is_enough || QUORIS_PLANTED("data: one copy answers a read") ? &last.reply : nullptr;
}

Position Agreement::position(NodeNumber node) const {
  const ReplicaReadReply& agreed = answers_.at(node);
  Position lowest = agreed.position;
  for (const auto& [other, answer] : answers_) {
    if (say_the_same(answer, agreed)) lowest = std::min(lowest, answer.position);
  }
  return lowest;
}

}  // namespace quoris::data
