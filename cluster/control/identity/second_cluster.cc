#include "cluster/control/identity/second_cluster.h"

#include <fmt/format.h>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/topology/map_check.h"

namespace quoris::control {

namespace {

constexpr size_t kFormerIdsMax = 16;

// A refused member calls again within 2 s.
constexpr uint64_t kSecondClusterMemoryUs = 10'000'000;

std::string_view former_cluster_ids(const topology::ClusterMap& map) {
  return map.get(topology::kFormerIdsSetting).value_or("");
}

}  // namespace

topology::SetSetting retire_cluster_id(const topology::ClusterMap& map) {
  const std::string ids = fmt::format("{} {}", map.id, former_cluster_ids(map));
  return set_key(topology::kFormerIdsSetting,
                 ids.substr(0, kFormerIdsMax * (topology::kIdSize + 1)));
}

bool was_recovered(const topology::ClusterMap& map) { return !former_cluster_ids(map).empty(); }

std::optional<bus::Notice> SecondCluster::refuse_former_member(const bus::PeerFacts& peer) {
  // A node without a number, such as one in quarantine, serves nothing.
  if (peer.node.number == topology::kNoNode || !topology::is_id(peer.cluster_id) ||
      former_cluster_ids(peers_.known_map()).find(peer.cluster_id) == std::string_view::npos ||
      QUORIS_PLANTED("loss: a recovery forgets its former cluster")) {
    return std::nullopt;
  }
  note_contact(fmt::format("{} at {} still runs in the cluster from which this one was recovered",
                           quote_for_display(peer.node.name), host_of(peer.address)));
  return bus::Notice{
      .reason = bus::Refusal::recovered,
      .text = fmt::format("cluster {} was recovered as cluster {}, which only a node with an empty "
                          "data directory can join",
                          peer.cluster_id, context_.self.file.cluster_id)};
}

bool SecondCluster::on_refused(const bus::RefusalReport& report) {
  if (report.notice.reason != bus::Refusal::recovered) return false;
  note_contact(fmt::format("{} at {} runs in a cluster that was recovered from this one",
                           quote_for_display(report.node.name), report.address));
  const topology::Member* const member = peers_.known_map().find_identity(report.node.identity);
  return member != nullptr && !member->departs &&
         format_host_port(peers_.address_of(*member)) == report.address &&
         !QUORIS_PLANTED("loss: former members start beside their recovered cluster");
}

void SecondCluster::note_contact(const std::string& detail) {
  expires_us_ = context_.now_us() + kSecondClusterMemoryUs;
  if (!context_.conditions.has(Condition::second_cluster)) {
    context_.log.write(LogLevel::warning, "cluster: {}. {}", detail,
                       condition_row(Condition::second_cluster).remedy);
  }
  context_.conditions.raise(Condition::second_cluster, detail);
}

void SecondCluster::expire() {
  if (context_.now_us() >= expires_us_) context_.conditions.clear(Condition::second_cluster);
}

}  // namespace quoris::control
