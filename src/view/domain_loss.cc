#include "view/domain_loss.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/join_strings.h"
#include "cluster/topology/failure_domains.h"
#include "view/failures.h"

namespace quoris::server {
namespace {

// Sets of nodes that each need a majority.
using QuorumGroups = std::set<std::vector<NodeNumber>>;

// `failed` is sorted.
DomainLoss loss_of_domain(const topology::ClusterMap& map, topology::DomainKind kind,
                          const QuorumGroups& groups, const std::vector<NodeNumber>& failed) {
  const topology::FailureDomains domains = topology::failure_domains(map, kind);
  std::set<uint32_t> fatal;
  for (const std::vector<NodeNumber>& group : groups) {
    std::vector<uint32_t> live;  // the domain of each live node
    for (const NodeNumber node : group) {
      if (topology::contains(failed, node)) continue;
      live.push_back(domains.of_member[static_cast<size_t>(map.find(node) - map.members.data())]);
    }
    for (const uint32_t domain : live) {
      const size_t left = live.size() - static_cast<size_t>(std::ranges::count(live, domain));
      if (left <= group.size() / 2) fatal.insert(domain);
    }
  }
  std::set<uint32_t> staying;
  for (size_t i = 0; i < map.members.size(); ++i) {
    if (!map.members[i].departs) staying.insert(domains.of_member[i]);
  }
  DomainLoss loss{.domains = staying.size(),
                  .is_survived = fatal.empty() && domains.is_known,
                  .is_unknown = fatal.empty() && !domains.is_known};
  for (const uint32_t domain : fatal) loss.fatal.push_back(domains.names[domain]);
  return loss;
}

DomainLosses losses_of_domains(const topology::ClusterMap& map, const QuorumGroups& groups,
                               const std::vector<NodeNumber>& failed) {
  return {.rack = loss_of_domain(map, topology::DomainKind::rack, groups, failed),
          .host = loss_of_domain(map, topology::DomainKind::machine, groups, failed)};
}

std::string domain_remedy(const topology::ClusterMap& map, const DomainLoss& loss,
                          std::string_view kind) {
  // With an even factor, a domain that holds half of the replicas is already too large.
  const size_t minority = (size_t{map.replication_wanted} - 1) / 2;
  const size_t needed = (map.replication_wanted + minority - 1) / minority;
  if (loss.domains < needed) return fmt::format("use at least {} {}s", needed, kind);
  if (!topology::spreads_replicas(map)) {
    return "use CONFIG SET spread-replicas yes";
  }
  using topology::DomainKind;
  if (kind == "host" && failure_domains(map, DomainKind::host).of_member !=
                            failure_domains(map, DomainKind::machine).of_member) {
    return "nodes with different addresses share a machine, so set host-id on every node";
  }
  return fmt::format("give the {}s similar total weights", kind);
}

}  // namespace

DomainLosses domain_losses(const member::ClusterView& view,
                           const std::vector<member::MemberDetails>& details) {
  const topology::ClusterMap& map = view.map();
  std::vector<NodeNumber> voters;
  std::vector<NodeNumber> failed;
  for (size_t i = 0; i < map.members.size(); ++i) {
    if (is_voter(details[i])) voters.push_back(map.members[i].number);
    if (!is_in_service(view.statuses[i])) failed.push_back(map.members[i].number);
  }
  QuorumGroups groups{voters};
  for (const topology::Partition& partition : map.partitions) groups.insert(partition.replicas);
  DomainLosses losses = losses_of_domains(map, groups, failed);
  // This also covers replicas that are up but out of sync.
  if (failures_tolerated(view, details) == 0) {
    losses.rack.is_survived = false;
    losses.host.is_survived = false;
    losses.host.is_unknown = false;
  }
  return losses;
}

// Voters are never the limit: they can be spread wherever the replicas can
// (control/leader/voters.h).
DomainLosses domain_losses_after(const topology::ClusterMap& map, const topology::Plan& plan) {
  QuorumGroups groups;
  std::vector<bool> moves(map.partitions.size());
  for (const topology::PlaceStep& move : plan.moves) {
    moves[raw(move.partition)] = true;
    groups.insert(move.replicas);
  }
  for (size_t i = 0; i < moves.size(); ++i) {
    if (!moves[i]) groups.insert(map.partitions[i].settled());
  }
  return losses_of_domains(map, groups, {});
}

void warn_of_domain_loss(const topology::ClusterMap& map, const topology::Plan& plan,
                         std::vector<std::string>& warnings) {
  // The plan leaves out further moves of partitions that are moving already.
  if (failures_tolerated_then(map) == 0 || plan.moving > 0) return;
  const auto warn = [&](const DomainLoss& loss, std::string_view kind) {
    if (loss.fatal.empty() || loss.domains < 2) return;
    warnings.push_back(fmt::format("the loss of {} '{}' would make keys unavailable: {}", kind,
                                   join_strings(loss.fatal, "' or '"),
                                   domain_remedy(map, loss, kind)));
  };
  const DomainLosses losses = domain_losses_after(map, plan);
  warn(losses.rack, "rack");
  warn(losses.host, "host");
}

}  // namespace quoris::server
