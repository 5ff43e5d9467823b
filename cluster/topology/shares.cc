#include "cluster/topology/shares.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/assert.h"

namespace quoris::topology {

namespace {

// Fractions of a unit per weight, so that weights of thousands don't round to nothing.
constexpr uint32_t kLevelBits = 16;

uint64_t at_level(const Claim& claim, uint64_t level) {
  return std::clamp((level * claim.weight) >> kLevelBits, claim.low, claim.high);
}

uint64_t sum(std::span<const uint64_t> values) {
  return std::accumulate(values.begin(), values.end(), uint64_t{0});
}

// Indexes of holders.
using HolderGroup = std::vector<size_t>;

// Divides replicas among racks, then among the hosts of each rack, then among each host's nodes.
class DomainDivider {
 public:
  DomainDivider(std::span<const ShareHolder> holders, uint64_t once, bool is_even)
      : holders_(holders),
        once_(once),
        is_even_(is_even),
        tops_(holders.size(), once),
        shares_(holders.size()) {}

  [[nodiscard]] std::vector<uint64_t> run(uint64_t total) {
    HolderGroup all(holders_.size());
    std::iota(all.begin(), all.end(), size_t{0});
    divide_among_nodes(total, all);
    for (const size_t i : all)
      tops_[i] = std::min(once_, shares_[i] + shares_[i] * kRackExcess / 100);
    const std::vector<HolderGroup> racks = split(all, &ShareHolder::rack);
    const std::vector<uint64_t> rack_shares = divide_among_domains(total, racks);
    for (size_t i = 0; i < racks.size(); ++i) divide_within_rack(rack_shares[i], racks[i]);
    return shares_;
  }

 private:
  [[nodiscard]] std::vector<HolderGroup> split(const HolderGroup& group,
                                               uint32_t ShareHolder::*domain) const {
    std::vector<HolderGroup> parts;
    for (const size_t i : group) {
      parts.resize(std::max<size_t>(parts.size(), holders_[i].*domain + 1));
      parts[holders_[i].*domain].push_back(i);
    }
    std::erase_if(parts, [](const HolderGroup& part) { return part.empty(); });
    return parts;
  }

  void divide_within_rack(uint64_t total, const HolderGroup& rack) {
    const std::vector<HolderGroup> hosts = split(rack, &ShareHolder::host);
    if (!is_even_ || hosts.size() == rack.size()) return divide_among_nodes(total, rack);
    const std::vector<uint64_t> host_shares = divide_among_domains(total, hosts);
    for (size_t i = 0; i < hosts.size(); ++i) divide_among_nodes(host_shares[i], hosts[i]);
  }

  void divide_among_nodes(uint64_t total, const HolderGroup& group) {
    std::vector<Claim> claims;
    claims.reserve(group.size());
    for (const size_t i : group) {
      claims.push_back({.weight = holders_[i].weight, .low = 0, .high = tops_[i]});
    }
    const std::vector<uint64_t> divided = divide(total, claims);
    for (size_t i = 0; i < group.size(); ++i) shares_[group[i]] = divided[i];
  }

  // The most replicas of one partition that one of `domains` domains should hold.
  [[nodiscard]] uint64_t replicas_per_domain(uint64_t total, size_t domains) const {
    const uint64_t replicas = (total + once_ - 1) / once_;
    if (replicas <= domains) return 1;
    return is_even_ ? (replicas + domains - 1) / domains : replicas - domains + 1;
  }

  [[nodiscard]] std::vector<uint64_t> divide_among_domains(
      uint64_t total, const std::vector<HolderGroup>& domains) const {
    if (domains.size() <= 1) return {total};
    const uint64_t most = replicas_per_domain(total, domains.size()) * once_;
    const uint64_t least = domains.size() * once_ <= total ? once_ : 0;
    std::vector<Claim> claims(domains.size(), Claim{.weight = 0});
    std::vector<uint64_t> capacities(domains.size());
    uint64_t spread = 0;
    for (size_t domain = 0; domain < domains.size(); ++domain) {
      for (const size_t i : domains[domain]) {
        claims[domain].weight += holders_[i].weight;
        capacities[domain] += tops_[i];
      }
      claims[domain].low = std::min(capacities[domain], least);
      claims[domain].high = std::min(capacities[domain], most);
      spread += claims[domain].high;
    }
    if (spread < total) {
      // Not all replicas can be spread: the domains with spare capacity take the rest.
      for (size_t domain = 0; domain < domains.size(); ++domain) {
        claims[domain].low = std::exchange(claims[domain].high, capacities[domain]);
      }
    }
    return divide(total, claims);
  }

  std::span<const ShareHolder> holders_;
  uint64_t once_;  // one replica of every partition
  bool is_even_;
  std::vector<uint64_t> tops_;  // the most that each holder may get
  std::vector<uint64_t> shares_;
};

}  // namespace

std::vector<uint64_t> divide(uint64_t total, std::span<const Claim> claims) {
  const auto shares_at = [claims](uint64_t level) {
    std::vector<uint64_t> shares;
    shares.reserve(claims.size());
    for (const Claim& claim : claims) shares.push_back(at_level(claim, level));
    return shares;
  };
  // The highest level whose shares don't exceed the total.
  uint64_t low = 0;
  uint64_t high = total << kLevelBits;
  while (low < high) {
    const uint64_t middle = low + (high - low + 1) / 2;
    if (sum(shares_at(middle)) <= total) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  return shares_at(low);
}

std::vector<uint64_t> replica_shares(std::span<const ShareHolder> holders, uint32_t partitions,
                                     uint32_t copies, bool is_even) {
  QUORIS_ASSERT(copies <= holders.size());
  const uint64_t once = partitions * kShareUnit;
  return DomainDivider(holders, once, is_even).run(once * copies);
}

Bounds bounds_of(uint64_t share, uint32_t slack_percent) {
  const uint64_t slack = share * slack_percent / 100;
  const auto whole = [](uint64_t units) { return static_cast<uint32_t>(units / kShareUnit); };
  const auto whole_up = [](uint64_t units) {
    return static_cast<uint32_t>((units + kShareUnit - 1) / kShareUnit);
  };
  return {.low = std::min(whole(share), whole_up(share - slack)),
          .high = std::max(whole_up(share), whole(share + slack))};
}

}  // namespace quoris::topology
