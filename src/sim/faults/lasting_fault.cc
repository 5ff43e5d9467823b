#include "sim/faults/lasting_fault.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/units.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

LinkQuality with_wrong_mtu(LinkQuality quality) {
  quality.packet_bytes_max = LastingFault::kMtuBytes;
  return quality;
}

}  // namespace

LastingFault::Kind LastingFault::draw_kind(SimRng& rng) {
  using enum Kind;
  constexpr std::array kUrn = {links, links, mtu,  mtu,  slow, slow,
                               slow,  slow,  flap, rack, disk, pairs};
  return kUrn[rng.below(kUrn.size())];
}

void LastingFault::begin(Kind kind, uint64_t delay_us) {
  const bool is_matrix = kind == Kind::links && rng_.chance(700);
  disturbances_.add_network(world_.now_us(), until_us_, {});
  if (kind == Kind::pairs) return break_pairs(delay_us);
  choose_sick(kind == Kind::rack || rng_.chance(300), !is_matrix);
  for (const size_t node : sick_) disturbances_.add(node, world_.now_us(), until_us_);
  if (is_matrix) return break_matrix();
  constexpr std::array kOutages = {FaultKind::kill, FaultKind::pause, FaultKind::partition};
  const FaultKind how = kOutages[rng_.below(kOutages.size())];
  for (const size_t node : sick_) {
    switch (kind) {
      case Kind::links:
        break_most_links(node);
        break;
      case Kind::mtu:
        report(FaultKind::lossy_link, node, "loses large packets");
        set_links(node, with_wrong_mtu(world_.options().link));
        if (rng_.chance(600))
          propose_large_entry(rng_.chance(700) ? node : world_.random_node(rng_));
        break;
      case Kind::slow:
        slow_down(node, rng_.between(delay_us, 2 * delay_us));
        break;
      case Kind::flap:
        report(how, node, fmt::format("flaps ({})", name_of(how)));
        break;
      case Kind::rack:
        report(how, node, fmt::format("is lost ({})", name_of(how)));
        break;
      case Kind::disk:
        slow_down_disk(node, delay_us + rng_.below(2 * kUsPerSecond));
        break;
      case Kind::pairs:
        break;
    }
  }
  if (kind == Kind::flap) flap(how);
  if (kind == Kind::rack) take_out(how, until_us_);
}

bool LastingFault::may_need_relay(size_t node) const {
  return std::ranges::any_of(
      matrix_, [node](const auto& link) { return link.first == node || link.second == node; });
}

bool LastingFault::waits_for_slow_link(size_t node) const {
  return delays_map_ || (has_slow_link_ && may_need_relay(node));
}

// --- the core ------------------------------------------------------------------------------------

LastingFault::Nodes LastingFault::machines_of(const std::vector<NodeNumber>& numbers) {
  Nodes nodes;
  for (const NodeNumber number : numbers) nodes.insert(machine_of(world_, number)->index());
  return nodes;
}

bool LastingFault::leaves_core(const Nodes& sick, bool counts_replicas) {
  const auto keeps_majority = [&](const std::vector<NodeNumber>& numbers) {
    size_t lost = 0;
    for (const size_t node : machines_of(numbers)) lost += sick.count(node);
    return 2 * lost < numbers.size();
  };
  return 2 * sick.size() < world_.nodes() && keeps_majority(newest_configuration(world_)->voters) &&
         (!counts_replicas || std::ranges::all_of(newest_map(world_)->partitions, keeps_majority,
                                                  &topology::Partition::replicas));
}

bool LastingFault::has_linked_majorities() {
  return std::ranges::all_of(newest_map(world_)->partitions, [&](const auto& partition) {
    const Nodes replicas = machines_of(partition.replicas);
    return std::ranges::any_of(replicas, [&](size_t primary) {
      size_t broken = 0;
      for (const size_t other : replicas) broken += matrix_.count(std::minmax(primary, other));
      return 2 * broken < replicas.size();
    });
  });
}

std::vector<size_t> LastingFault::shuffled_nodes() {
  std::vector<size_t> nodes;
  for (size_t node = 0; node < world_.nodes(); ++node) {
    nodes.push_back(node);
    std::swap(nodes.back(), nodes[rng_.below(nodes.size())]);
  }
  return nodes;
}

// The leader and the sequencer are chosen more often than the other nodes.
void LastingFault::choose_sick(bool prefers_rack, bool counts_replicas) {
  const topology::ClusterMap& map = *newest_map(world_);
  const std::array candidates = {leader_of(world_)->index(),
                                 machine_of(world_, map.partitions[0].primary.node)->index(),
                                 world_.random_node(rng_)};
  const size_t first = candidates[rng_.below(candidates.size())];
  const auto rack_of = [&](size_t node) {
    return domain_of(world_, map, *member_of(world_.machine(node), map));
  };
  sick_ = {first};
  for (const size_t node : shuffled_nodes()) {
    if (prefers_rack ? rack_of(node) != rack_of(first) : rng_.chance(600)) continue;
    Nodes more = sick_;
    more.insert(node);
    if (leaves_core(more, counts_replicas)) sick_ = std::move(more);
  }
}

// --- broken links --------------------------------------------------------------------------------

void LastingFault::break_matrix() {
  const Nodes voters = machines_of(newest_configuration(world_)->voters);
  const std::vector<size_t> order = shuffled_nodes();
  const size_t spared = *std::ranges::find_if(
      order, [&](size_t node) { return is_in_core(node) && voters.contains(node); });
  const bool spares_voter = !leaves_core(sick_, true);
  const uint64_t permille = rng_.between(0, 1'000);
  for (const size_t node : sick_) {
    for (const size_t other : shuffled_nodes()) {
      if (other == node || (spares_voter && other == spared)) continue;
      if (may_need_relay(node) && !rng_.chance(permille)) continue;
      const auto [link, is_new] = matrix_.insert(std::minmax(node, other));
      if (!has_linked_majorities()) {
        matrix_.erase(link);
      } else if (is_new) {
        break_link(node, other);
      }
    }
  }
}

void LastingFault::break_pairs(uint64_t delay_us) {
  const std::vector<size_t> order = shuffled_nodes();
  if (order.size() < 4 || rng_.chance(500)) {
    const bool is_slow = rng_.chance(500);
    LinkQuality quality = world_.options().link;
    if (is_slow) quality.latency_us += delay_us;
    matrix_.insert(std::minmax(order[0], order[1]));
    has_slow_link_ = is_slow;
    delays_map_ = is_slow && order[0] == leader_of(world_)->index();
    report(FaultKind::slow_link, order[0],
           fmt::format("{} node {}", is_slow ? "has a slow link to" : "loses large packets to",
                       order[1] + 1));
    return set_link(order[0], order[1], is_slow ? quality : with_wrong_mtu(quality));
  }
  for (size_t i = 0; i < order.size(); i += 2) {
    const size_t other = order[(i + 1) % order.size()];
    matrix_.insert(std::minmax(order[i], other));
    break_link(order[i], other);
  }
}

void LastingFault::break_most_links(size_t node) {
  std::vector<size_t> others = shuffled_nodes();
  std::erase(others, node);
  others.resize(rng_.between(others.size() / 2 + 1, others.size()));
  for (const size_t other : others) break_link(node, other);
}

void LastingFault::break_link(size_t a, size_t b) {
  if (rng_.chance(500)) std::swap(a, b);
  const bool is_both_ways = rng_.chance(600);
  const bool is_cut = rng_.chance(800);
  report(FaultKind::cut_pair, a,
         fmt::format("loses {} packets to {}node {}", is_cut ? "all" : "large",
                     is_both_ways ? "and from " : "", b + 1));
  const auto spoil = [&](size_t from, size_t to) {
    if (is_cut) return cut(from, to, until_us_);
    set_link(from, to, with_wrong_mtu(world_.options().link));
  };
  spoil(a, b);
  if (is_both_ways) spoil(b, a);
}

// The entry blocks control links too, before the sick node has been judged.
void LastingFault::propose_large_entry(size_t node) {
  const uint64_t delay_us = rng_.chance(500) ? 0 : rng_.below(2 * kUsPerSecond);
  schedule(world_.now_us() + delay_us, [&machine = world_.machine(node)] {
    if (machine.control() == nullptr) return;
    machine.post([](control::Control& control) {
      control.propose(
          topology::SetSetting{.name = "sim-large", .value = std::string(2 * kMtuBytes, '.')},
          [](const control::ProposalResult& /*result*/) {});
    });
  });
}

// --- slow and flapping nodes ---------------------------------------------------------------------

void LastingFault::slow_down(size_t node, uint64_t delay_us) {
  LinkQuality quality = world_.options().link;
  switch (rng_.below(4)) {
    case 0:
      report(FaultKind::pause, node, fmt::format("stalls for {} us at a time", delay_us));
      return throttle(node, delay_us);
    case 1:
      quality.bytes_per_second = 4 * kMtuBytes * kUsPerSecond / delay_us;
      report(FaultKind::slow_link, node, fmt::format("has {} bytes/s", quality.bytes_per_second));
      // Packets that are in flight when the fault ends still arrive at the low rate.
      disturbances_.add(node, until_us_, until_us_ + 5 * kUsPerSecond);
      break;
    case 2:
      quality.loss_permille = rng_.between(100, 300);
      report(FaultKind::lossy_link, node,
             fmt::format("loses {} of 1000 packets", quality.loss_permille));
      break;
    default:
      quality.latency_us += delay_us;
      report(FaultKind::slow_link, node, fmt::format("is delayed by {} us", delay_us));
  }
  set_links(node, quality);
}

void LastingFault::slow_down_disk(size_t node, uint64_t delay_us) {
  report(FaultKind::slow_disk, node, fmt::format("needs {} us for each disk job", delay_us));
  world_.machine(node).slow_disk_down(delay_us);
  schedule(until_us_, [this, node] { world_.machine(node).slow_disk_down(0); });
}

// The process runs for a tenth of the time, as under a CPU quota.
void LastingFault::throttle(size_t node, uint64_t stall_us) {
  const uint64_t now_us = world_.now_us();
  if (now_us >= until_us_) return;
  world_.machine(node).pause();
  schedule(now_us + stall_us, [this, node] { world_.machine(node).resume(); });
  schedule(now_us + stall_us * 10 / 9, [this, node, stall_us] { throttle(node, stall_us); });
}

void LastingFault::flap(FaultKind how) {
  if (world_.now_us() >= until_us_) return;
  const uint64_t back_us = world_.now_us() + rng_.between(1'000, 2'000) * kUsPerMs;
  take_out(how, back_us);
  schedule(back_us + rng_.between(500, 2'500) * kUsPerMs, [this, how] { flap(how); });
}

void LastingFault::take_out(FaultKind how, uint64_t to_us) {
  for (const size_t node : sick_) {
    Machine& machine = world_.machine(node);
    if (how == FaultKind::kill) {
      machine.keep_down();
      machine.kill();
      schedule(to_us, [&machine] { machine.let_start(); });
    } else if (how == FaultKind::pause) {
      machine.pause();
      schedule(to_us, [&machine] { machine.resume(); });
    } else {
      for (size_t other = 0; other < world_.nodes(); ++other) {
        if (!is_in_core(other)) continue;
        cut(node, other, to_us);
        cut(other, node, to_us);
      }
    }
  }
}

// --- helpers -------------------------------------------------------------------------------------

void LastingFault::cut(size_t from, size_t to, uint64_t to_us) {
  const HostId sender = world_.machine(from).host();
  const HostId receiver = world_.machine(to).host();
  world_.network().cut(sender, receiver);
  schedule(to_us, [this, sender, receiver] { world_.network().mend(sender, receiver); });
}

void LastingFault::set_link(size_t from, size_t to, const LinkQuality& quality) {
  const HostId sender = world_.machine(from).host();
  const HostId receiver = world_.machine(to).host();
  world_.network().set_quality(sender, receiver, quality);
  schedule(until_us_, [this, sender, receiver] {
    world_.network().set_quality(sender, receiver, world_.options().link);
  });
}

// Affects the node's outgoing packets, its incoming ones, or both.
void LastingFault::set_links(size_t node, const LinkQuality& quality) {
  const bool is_outbound = rng_.chance(750);
  const bool is_inbound = !is_outbound || rng_.chance(667);
  if (is_inbound != is_outbound) description_ += is_inbound ? " (inbound)" : " (outbound)";
  for (size_t other = 0; other < world_.nodes(); ++other) {
    if (other == node) continue;
    if (is_outbound) set_link(node, other, quality);
    if (is_inbound) set_link(other, node, quality);
  }
}

void LastingFault::schedule(uint64_t at_us, std::function<void()> action) {
  world_.queue().schedule_at(std::min(at_us, until_us_), std::move(action));
}

void LastingFault::report(FaultKind kind, size_t node, const std::string& detail) {
  description_ += fmt::format("{}node {} {}", description_.empty() ? "" : ", ", node + 1, detail);
  world_.note_fault({.kind = kind, .node = node, .detail = "from now on it " + detail});
}

}  // namespace quoris::sim
