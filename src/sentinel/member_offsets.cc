#include "sentinel/member_offsets.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/field_codec.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "sentinel/parts.h"
#include "sentinel/sentinel.h"
#include "sites/journal/journal_client.h"

namespace quoris::server {

namespace {

// Libraries ask for the replicas when they connect, so a silent master must not delay them long.
constexpr uint64_t kOffsetQueryTimeoutUs = 100'000;
// An answer serves the queries of this period, which limits the load on the master.
constexpr uint64_t kOffsetsValidNs = 100 * kNsPerMs;

struct OffsetReport {
  struct Entry {
    NodeNumber node{0};
    uint64_t offset = 0;

    static constexpr FieldList<&Entry::node, &Entry::offset> kFields{};
  };

  NodeNumber from{0};
  std::vector<Entry> entries = {};

  static constexpr FieldList<&OffsetReport::from, &OffsetReport::entries> kFields{};
};

}  // namespace

uint64_t own_member_offset(SentinelParts& node) {
  const store::JournalStatus journal = node.journal.last_status();
  if (journal.is_on() || node.shared_data == nullptr) return journal.end;
  uint64_t changes = 0;
  for (uint16_t i = 0; i < node.runtime.partitions(); ++i) {
    changes += node.shared_data->replication().position(PartitionIndex{i}).count;
  }
  return changes;
}

MemberOffsets member_offsets(SentinelParts& node) {
  const member::Member& cluster = *node.runtime.cluster();
  const uint64_t own = own_member_offset(node);
  MemberOffsets offsets;
  offsets[cluster.number()].offset = own;
  if (node.shared_data == nullptr) return offsets;
  const auto is_own = [&cluster](const topology::Partition& partition) {
    return partition.primary.node == cluster.number();
  };
  if (std::ranges::none_of(cluster.map().partitions, is_own)) return offsets;
  for (const topology::Member& one : cluster.map().members) offsets[one.number].offset = own;
  const bool counts_bytes = node.journal.last_status().is_on();
  for (const member::PeerProgress& peer : node.shared_data->replication().peer_progress()) {
    if (peer.lag == 0 && peer.in_sync == peer.replicas) continue;
    const uint64_t behind = std::max<uint64_t>({1, peer.lag, counts_bytes ? peer.lag_bytes : 0});
    offsets[peer.node] = {.offset = own - std::min(own, behind),
                          .lag_s = peer.lag_us / kUsPerSecond};
  }
  return offsets;
}

const MemberOffsets* MasterOffsets::find(const ClusterView& view) {
  const member::Member& cluster = *node_.runtime.cluster();
  const NodeNumber master =
      cluster.map().is_founded() ? node_.sentinel->handover.master() : cluster.number();
  if (master == cluster.number() || cluster.map().find(master) == nullptr) {
    offsets_ = member_offsets(node_);
    return &offsets_;
  }
  if (node_.runtime.env().clock.monotonic_ns() < valid_until_ns_ || seems_dead(view, master)) {
    return &offsets_;
  }
  if (std::exchange(is_asking_, true)) return nullptr;
  const auto on_answers = [this](const std::vector<std::string>& answers) {
    is_asking_ = false;
    valid_until_ns_ = node_.runtime.env().clock.monotonic_ns() + kOffsetsValidNs;
    const auto report = answers.empty() ? std::nullopt : decode_fields<OffsetReport>(answers[0]);
    if (!report) return;
    offsets_.clear();
    for (const OffsetReport::Entry& one : report->entries) offsets_[one.node].offset = one.offset;
  };
  node_.shared_data->node_queries().ask(member::Notification::Kind::offsets, {}, {master},
                                        on_answers, kOffsetQueryTimeoutUs);
  return nullptr;
}

void MasterOffsets::answer(const member::Notification& question) {
  OffsetReport report{.from = node_.runtime.cluster()->number()};
  for (const auto& [number, one] : member_offsets(node_)) {
    report.entries.push_back({.node = number, .offset = one.offset});
  }
  node_.shared_data->node_queries().answer(question, encode_fields(report));
}

}  // namespace quoris::server
