#include "view/cluster_replies.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/append_format.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/tls_ports.h"
#include "script/sha1.h"
#include "view/failures.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;
using topology::Member;
using topology::MemberState;
using topology::OwnedRange;
using topology::SlotRange;

bool is_host_name(const std::string& host) { return !host.empty() && !is_ip_address(host); }

// Returns, for each member in map order, the highest epoch of the partitions it is primary of.
std::vector<Epoch> epochs_by_member(const ClusterMap& map) {
  std::vector<Epoch> epochs(map.members.size(), Epoch{0});
  for (const topology::Partition& partition : map.partitions) {
    const Member* primary = map.find(partition.primary.node);
    if (primary == nullptr) continue;
    Epoch& epoch = epochs[static_cast<size_t>(primary - map.members.data())];
    epoch = std::max(epoch, partition.epoch);
  }
  return epochs;
}

constexpr SlotRange kAllSlots{.first = Slot{0}, .last = Slot{topology::kSlots - 1}};

// Returns the master if the view is shown as one shard, otherwise null.
const Member* shard_master(const ClusterView& view) {
  return view.master == topology::kNoNode ? nullptr : view.map().find(view.master);
}

std::string_view failure_flag(const Member& member, const member::MemberStatus& shown) {
  if (member.state == MemberState::down) return ",fail";
  return shown.state == member::DisplayState::suspect ? ",fail?" : "";
}

// --- SLOTS --------------------------------------------------------------------------------------

void write_slots_node(resp::ReplyWriter& reply, const ClusterView& view, const Member& member,
                      bool is_replica) {
  const std::string& host = topology::client_host(member);
  // To clients, a replica port is a node of its own.
  const bool is_replica_port = is_replica && view.slots_ports;
  reply.array(4);
  reply.bulk(host);
  reply.integer(is_replica_port ? directory_of(view).replica_port(member)
                                : told_port(view, member));
  reply.bulk(is_replica_port ? script::sha1_hex("replica " + member.identity) : member.identity);
  // The additional endpoint information: the IP address, if the endpoint is a host name.
  const bool has_address = is_host_name(host) && is_ip_address(member.addresses.host);
  const std::string zone = topology::rack_of(view.map(), member);
  reply.map((has_address ? 1U : 0U) + (zone.empty() ? 0U : 1U));
  if (has_address) {
    reply.bulk("ip");
    reply.bulk(member.addresses.host);
  }
  if (zone.empty()) return;
  reply.bulk("availability-zone");
  reply.bulk(zone);
}

// As in Redis, SLOTS omits replicas that are marked down.
std::vector<const Member*> listed_replicas(const ClusterMap& map, const OwnedRange& owned) {
  std::vector<const Member*> shown;
  for (const NodeNumber number : owned.replicas) {
    const Member* member = map.find(number);
    if (member != nullptr && member->state != MemberState::down) shown.push_back(member);
  }
  return shown;
}

void write_slots_row(resp::ReplyWriter& reply, const ClusterView& view, const SlotRange& slots,
                     const Member& primary, const std::vector<const Member*>& replicas) {
  reply.array(3 + replicas.size());
  reply.integer(raw(slots.first));
  reply.integer(raw(slots.last));
  write_slots_node(reply, view, primary, false);
  for (const Member* replica : replicas) write_slots_node(reply, view, *replica, true);
}

void write_primary_slots(resp::ReplyWriter& reply, const ClusterView& view) {
  struct Row {
    SlotRange slots;
    const Member* primary;
  };

  const ClusterMap& map = view.map();
  std::vector<Row> rows;
  const std::vector<std::vector<SlotRange>> slots = slots_by_member(map);
  for (size_t i = 0; i < map.members.size(); ++i) {
    for (const SlotRange& range : slots[i]) {
      rows.push_back({.slots = range, .primary = &map.members[i]});
    }
  }
  std::ranges::sort(rows, {}, [](const Row& row) { return raw(row.slots.first); });
  reply.array(rows.size());
  for (const Row& row : rows) write_slots_row(reply, view, row.slots, *row.primary, {});
}

void write_one_shard_slots(resp::ReplyWriter& reply, const ClusterView& view,
                           const Member& master) {
  std::vector<const Member*> replicas;
  for (const Member& member : view.map().members) {
    if (member.state == MemberState::up && &member != &master) replicas.push_back(&member);
  }
  reply.array(1);
  write_slots_row(reply, view, kAllSlots, master, replicas);
}

// --- SHARDS -------------------------------------------------------------------------------------

std::string_view health_of(const Member& member) {
  switch (member.state) {
    case MemberState::down:
      return "fail";
    case MemberState::joining:
      return "loading";
    default:
      return "online";
  }
}

// Returns the member's plain port and TLS port, of the kind that the client uses. 0 means none.
std::pair<uint16_t, uint16_t> shards_ports(const ClusterView& view, const Member& member) {
  const auto port = [&](bool is_tls) {
    return topology::ClientDirectory(view.map(), view.self, is_tls, view.slots_ports)
        .master_port(member);
  };
  if (view.slots_ports) return {port(false), port(true)};
  const uint16_t tls_port = topology::tls_port_of(view.map(), member.number);
  return {port(false) != tls_port ? port(false) : uint16_t{0}, tls_port};
}

// Lists both the plain port and the TLS port, whichever the client uses. Valkey's
// `availability-zone` is left out, because go-redis rejects a reply with an unknown field.
void write_shards_node(resp::ReplyWriter& reply, const ClusterView& view, const Member& member,
                       std::string_view role) {
  const std::string& host = topology::client_host(member);
  const bool has_name = is_host_name(host);
  const auto [plain_port, tls_port] = shards_ports(view, member);
  const bool has_plain_port = plain_port != 0;
  const auto field = [&reply](std::string_view name, std::string_view value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  const auto port = [&reply](std::string_view name, uint16_t number) {
    reply.bulk(name);
    reply.integer(number);
  };
  reply.map(6U + (has_name ? 1U : 0U) + (has_plain_port ? 1U : 0U) + (tls_port != 0 ? 1U : 0U));
  field("id", member.identity);
  if (has_plain_port) port("port", plain_port);
  if (tls_port != 0) port("tls-port", tls_port);
  field("ip", has_name && is_ip_address(member.addresses.host) ? member.addresses.host : host);
  field("endpoint", host);
  if (has_name) field("hostname", host);
  field("role", role);
  reply.bulk("replication-offset");
  reply.integer(0);
  field("health", health_of(member));
}

// The caller adds the array of the shard's nodes.
void begin_shard(resp::ReplyWriter& reply, const std::vector<SlotRange>& slots) {
  reply.map(2);
  reply.bulk("slots");
  reply.array(2 * slots.size());
  for (const SlotRange& range : slots) {
    reply.integer(raw(range.first));
    reply.integer(raw(range.last));
  }
  reply.bulk("nodes");
}

void write_one_shard(resp::ReplyWriter& reply, const ClusterView& view, const Member& master) {
  const ClusterMap& map = view.map();
  reply.array(1);
  begin_shard(reply, {kAllSlots});
  reply.array(map.members.size());
  write_shards_node(reply, view, master, "master");
  for (const Member& member : map.members) {
    if (&member != &master) write_shards_node(reply, view, member, "replica");
  }
}

// Without a majority of the voters, nobody can declare a node down, and it stays suspect.
bool is_majority_responding(const ClusterView& view, const topology::Partition& partition) {
  const auto responding = std::ranges::count_if(partition.replicas, [&view](NodeNumber node) {
    const Member* const holder = view.map().find(node);
    if (holder == nullptr || holder->state == MemberState::down) return false;
    const auto index = static_cast<size_t>(holder - view.map().members.data());
    return view.statuses[index].state != member::DisplayState::suspect;
  });
  return 2 * static_cast<size_t>(responding) > partition.replicas.size();
}

}  // namespace

// --- NODES --------------------------------------------------------------------------------------

std::vector<std::string> cluster_nodes_lines(const ClusterView& view) {
  const ClusterMap& map = view.map();
  const Member* const master = shard_master(view);
  std::vector<std::vector<SlotRange>> slots = slots_by_member(map);
  std::vector<Epoch> epochs = epochs_by_member(map);
  if (master != nullptr) {
    std::ranges::fill(epochs, std::ranges::max(epochs));
    std::ranges::fill(slots, std::vector<SlotRange>());
    slots[static_cast<size_t>(master - map.members.data())] = {kAllSlots};
  }
  std::vector<std::string> lines(map.members.size());
  for (size_t i = 0; i < map.members.size(); ++i) {
    const Member& member = map.members[i];
    const std::string& host = topology::client_host(member);
    const bool is_replica = master != nullptr && master != &member;
    append_format(lines[i], "{} {}:{}@{}", member.identity, host, told_port(view, member),
                  member.addresses.cluster_port);
    if (is_host_name(host)) append_format(lines[i], ",{}", host);
    append_format(lines[i], " {}{}{} {} 0 0 {} {}", member.number == view.self ? "myself," : "",
                  is_replica ? "slave" : "master", failure_flag(member, view.statuses[i]),
                  is_replica ? master->identity : "-", raw(epochs[i]),
                  view.statuses[i].is_linked ? "connected" : "disconnected");
    if (!slots[i].empty()) append_format(lines[i], " {}", topology::format_ranges(slots[i]));
  }
  return lines;
}

std::string cluster_nodes_text(const ClusterView& view) {
  std::string text;
  for (const std::string& line : cluster_nodes_lines(view)) text += line + '\n';
  return text;
}

void write_cluster_slots(resp::ReplyWriter& reply, const ClusterView& view, bool with_replicas) {
  const ClusterMap& map = view.map();
  if (const Member* master = shard_master(view)) return write_one_shard_slots(reply, view, *master);
  if (!with_replicas) return write_primary_slots(reply, view);
  const auto deferred = reply.open();
  size_t rows = 0;
  for (const OwnedRange& owned : topology::owned_ranges(map)) {
    const Member* primary = map.find(owned.primary);
    if (primary == nullptr) continue;
    write_slots_row(reply, view, owned.slots, *primary, listed_replicas(map, owned));
    ++rows;
  }
  reply.close_array(deferred, rows);
}

void write_cluster_shards(resp::ReplyWriter& reply, const ClusterView& view) {
  const ClusterMap& map = view.map();
  if (const Member* master = shard_master(view)) return write_one_shard(reply, view, *master);
  const std::vector<std::vector<SlotRange>> slots = slots_by_member(map);
  reply.array(map.members.size());
  for (size_t i = 0; i < map.members.size(); ++i) {
    begin_shard(reply, slots[i]);
    reply.array(1);
    write_shards_node(reply, view, map.members[i], "master");
  }
}

// --- INFO ---------------------------------------------------------------------------------------

ClusterStats cluster_stats(const ClusterView& view) {
  const ClusterMap& map = view.map();
  ClusterStats stats;
  const std::vector<topology::Holding> holdings = topology::holdings(map);
  const std::vector<Epoch> epochs = epochs_by_member(map);
  stats.known_nodes = map.members.size();
  for (size_t i = 0; i < map.members.size(); ++i) {
    stats.nodes_with_slots += holdings[i].primary > 0 ? 1 : 0;
    stats.current_epoch = std::max(stats.current_epoch, epochs[i]);
    if (map.members[i].number == view.self) stats.own_epoch = epochs[i];
  }
  if (shard_master(view) != nullptr) {
    stats.nodes_with_slots = 1;
    stats.own_epoch = stats.current_epoch;
  }
  for (const topology::Partition& partition : map.partitions) {
    const Member* const primary = map.find(partition.primary.node);
    if (primary == nullptr) continue;
    const uint32_t count = topology::kSlots / static_cast<uint32_t>(map.partitions.size());
    const auto index = static_cast<size_t>(primary - map.members.data());
    const bool lacks_replicas = map.shares_data() && !has_majority(map, partition);
    stats.slots_assigned += count;
    if (primary->state == MemberState::down || lacks_replicas) {
      stats.slots_down += count;
    } else if (view.statuses[index].state == member::DisplayState::suspect ||
               (map.shares_data() && !is_majority_responding(view, partition))) {
      stats.slots_suspect += count;
    } else {
      stats.slots_ok += count;
    }
  }
  const bool awaits_members =
      topology::is_lone_founding(view.map()) ||
      (topology::is_forming(view.map()) && topology::expected_members(view.map()) > 1);
  stats.is_ok = !awaits_members && view.leader != topology::kNoNode && stats.slots_down == 0 &&
                stats.slots_assigned == topology::kSlots;
  return stats;
}

std::string cluster_info_text(const ClusterStats& stats, const member::BusStats& channel) {
  return fmt::format(
      "cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
      "cluster_slots_pfail:{}\r\ncluster_slots_fail:{}\r\ncluster_known_nodes:{}\r\n"
      "cluster_size:{}\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n"
      "cluster_stats_messages_sent:{}\r\ncluster_stats_messages_received:{}\r\n"
      "total_cluster_links_buffer_limit_exceeded:{}\r\n",
      stats.is_ok ? "ok" : "fail", stats.slots_assigned, stats.slots_ok, stats.slots_suspect,
      stats.slots_down, stats.known_nodes, stats.nodes_with_slots, raw(stats.current_epoch),
      raw(stats.own_epoch), channel.sent, channel.received, channel.queue_full);
}

// --- cached replies -----------------------------------------------------------------------------

void ClusterReplies::write(Kind kind, const ClusterView& view, resp::ReplyWriter& reply) {
  const size_t protocol = reply.protocol() == resp::Protocol::resp2 ? 0 : 1;
  const size_t port = (view.slots_ports ? 2U : 0U) + (view.is_for_tls ? 1U : 0U);
  Kept& kept = kept_[static_cast<size_t>(kind)][protocol][port];
  const std::vector<Member>& members = view.map().members;
  Key key{.version = view.map().version,
          .self = view.self,
          .master = view.master,
          .host = members.empty() ? std::string() : members[0].addresses.host,
          .shown = view.statuses};
  if (kept.bytes.empty() || kept.key != key) {
    ByteChain bytes;
    resp::ReplyWriter writer(bytes, reply.protocol());
    const ClusterView shown = view.slots_ports ? slots_port_view(view) : view;
    switch (kind) {
      case Kind::nodes:
        writer.verbatim("txt", cluster_nodes_text(shown));
        break;
      case Kind::slots:
        write_cluster_slots(writer, shown, true);
        break;
      case Kind::slots_of_primaries:
        write_cluster_slots(writer, shown, false);
        break;
      case Kind::shards:
        write_cluster_shards(writer, shown);
        break;
    }
    std::vector<std::string_view> pieces;
    bytes.pieces(pieces, SIZE_MAX);
    kept.bytes.clear();
    for (const std::string_view piece : pieces) kept.bytes += piece;
    kept.key = std::move(key);
    ++made_;
  }
  reply.raw(kept.bytes);
}

}  // namespace quoris::server
