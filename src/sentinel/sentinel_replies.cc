#include "sentinel/sentinel_replies.h"

#include <fmt/format.h>

#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "cluster/topology/sentinel_ports.h"
#include "command/help.h"
#include "command/sentinel_errors.h"
#include "server/stats/info_writer.h"

namespace quoris::server {
namespace {

using topology::Member;

// The approximate times until all nodes mark a dead node as down, and until its partitions have
// failed over.
constexpr std::string_view kDownAfterMs = "2000";
constexpr std::string_view kFailoverMs = "4000";

using InstanceFields = std::vector<std::pair<std::string_view, std::string>>;

struct SentinelInstance {
  HostPort address{};
  std::string id{};
  NodeNumber number = topology::kNoNode;  // of a member
  bool is_down = false;
};

SentinelInstance instance_of(const ClusterView& view, const Member& member) {
  return {.address = {.host = topology::client_host(member), .port = told_port(view, member)},
          .id = member.identity,
          .number = member.number,
          .is_down = member.state == topology::MemberState::down};
}

SentinelInstance named_master(const SentinelView& view) {
  if (view.source) return {.address = *view.source, .is_down = !view.knows_master};
  const ClusterView& cluster = view.cluster;
  const Member* member =
      cluster.map().find(cluster.master != topology::kNoNode ? cluster.master : cluster.self);
  QUORIS_ASSERT(member != nullptr);
  SentinelInstance master = instance_of(cluster, *member);
  master.is_down = master.is_down || !view.knows_master;
  return master;
}

// A member without `sentinel-port` is no sentinel, and fails a library's check of a replica's role.
std::vector<const Member*> listed_except(const SentinelView& view, NodeNumber excluded) {
  std::vector<const Member*> members = living_except(view.cluster, excluded);
  if (view.channel == SentinelChannel::data_port) return members;
  std::erase_if(members, [&view](const Member* member) {
    return topology::sentinel_port_of(view.cluster.map(), *member) == 0;
  });
  return members;
}

std::vector<const Member*> listed_replicas(const SentinelView& view) {
  if (!view.offers_replicas) return {};
  return listed_except(view, named_master(view).number);
}

std::vector<const Member*> listed_sentinels(const SentinelView& view) {
  return listed_except(view, view.cluster.self);
}

size_t majority_of(const ClusterView& view) { return view.map().members.size() / 2 + 1; }

// Returns the leading fields that masters, replicas and sentinels have in common.
InstanceFields fields_of(const SentinelInstance& instance, std::string name,
                         std::string_view flags) {
  return {{"name", std::move(name)},
          {"ip", instance.address.host},
          {"port", fmt::to_string(instance.address.port)},
          {"runid", instance.id},
          {"flags", std::string(flags)},
          {"link-pending-commands", "0"},
          {"link-refcount", "1"},
          {"last-ping-sent", "0"},
          {"last-ok-ping-reply", "0"},
          {"last-ping-reply", "0"},
          {"down-after-milliseconds", std::string(kDownAfterMs)}};
}

void add_role(InstanceFields& fields, std::string_view role) {
  fields.emplace_back("info-refresh", "0");
  fields.emplace_back("role-reported", role);
  fields.emplace_back("role-reported-time", "0");
}

void write_fields(resp::ReplyWriter& reply, const InstanceFields& fields) {
  reply.map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

// Returns a member that is probably on the majority's side: the last known master, unless it is on
// this node's side. Any member serves a client, and libraries that check its role ask elsewhere.
const Member* member_beyond_partition(const ClusterView& view) {
  const std::vector<Member>& members = view.map().members;
  const Member* found = nullptr;
  for (size_t i = 0; i < members.size(); ++i) {
    if (view.statuses[i].is_linked || members[i].state != topology::MemberState::up) continue;
    if (found == nullptr || members[i].number == view.master) found = &members[i];
  }
  return found != nullptr || view.master == view.self ? found : view.map().find(view.master);
}

// Lettuce and Redisson take a nil from the first sentinel that they reach as final.
std::optional<HostPort> master_address(const SentinelView& view) {
  if (view.knows_master) return named_master(view).address;
  if (!view.is_cut_off || view.source || view.channel != SentinelChannel::sentinel_port) return {};
  const Member* const member = member_beyond_partition(view.cluster);
  if (member == nullptr) return {};
  return instance_of(view.cluster, *member).address;
}

}  // namespace

bool names_a_master(const SentinelView& view) {
  return !view.names.empty() && master_address(view).has_value();
}

void write_master_address(resp::ReplyWriter& reply, const SentinelView& view,
                          std::string_view name) {
  const std::optional<HostPort> master = view.has_name(name) ? master_address(view) : std::nullopt;
  if (!master) return reply.null_array();
  reply.array(2);
  reply.bulk(master->host);
  reply.bulk_integer(master->port);
}

void write_master(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name) {
  if (!view.has_name(name)) return reply.error(command::errors::kNoSuchMaster);
  const SentinelInstance master = named_master(view);
  InstanceFields fields =
      fields_of(master, std::string(name), master.is_down ? "master,s_down,o_down" : "master");
  add_role(fields, "master");
  fields.emplace_back("config-epoch", "0");
  fields.emplace_back("num-slaves", fmt::to_string(listed_replicas(view).size()));
  fields.emplace_back("num-other-sentinels", fmt::to_string(listed_sentinels(view).size()));
  fields.emplace_back("quorum", fmt::to_string(majority_of(view.cluster)));
  fields.emplace_back("failover-timeout", kFailoverMs);
  fields.emplace_back("parallel-syncs", "1");
  write_fields(reply, fields);
}

void write_masters(resp::ReplyWriter& reply, const SentinelView& view, std::string_view /*name*/) {
  reply.array(view.names.size());
  for (const std::string& name : view.names) write_master(reply, view, name);
}

void write_sentinels(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name) {
  if (!view.has_name(name)) return reply.error(command::errors::kNoSuchMaster);
  const std::vector<const Member*> members = listed_sentinels(view);
  reply.array(members.size());
  for (const Member* member : members) {
    SentinelInstance sentinel = instance_of(view.cluster, *member);
    if (view.channel == SentinelChannel::sentinel_port) {
      sentinel.address.port = topology::sentinel_port_of(view.cluster.map(), *member);
    }
    InstanceFields fields = fields_of(sentinel, sentinel.id, "sentinel");
    fields.emplace_back("last-hello-message", "0");
    fields.emplace_back("voted-leader", "?");
    fields.emplace_back("voted-leader-epoch", "0");
    write_fields(reply, fields);
  }
}

void write_replicas(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name) {
  if (!view.has_name(name)) return reply.error(command::errors::kNoSuchMaster);
  const HostPort master = named_master(view).address;
  const std::vector<const Member*> members = listed_replicas(view);
  reply.array(members.size());
  for (const Member* member : members) {
    const SentinelInstance replica = instance_of(view.cluster, *member);
    InstanceFields fields = fields_of(replica, format_host_port(replica.address), "slave");
    add_role(fields, "slave");
    fields.emplace_back("master-link-down-time", "0");
    fields.emplace_back("master-link-status", "ok");
    fields.emplace_back("master-host", master.host);
    fields.emplace_back("master-port", fmt::to_string(master.port));
    fields.emplace_back("slave-priority", "100");
    const auto known = view.offsets.find(member->number);
    fields.emplace_back("slave-repl-offset",
                        fmt::to_string(known == view.offsets.end() ? 0 : known->second.offset));
    fields.emplace_back("replica-announced", "1");
    write_fields(reply, fields);
  }
}

void write_quorum(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name) {
  if (!view.has_name(name)) return reply.error(command::errors::kNoSuchMaster);
  const size_t usable = living_except(view.cluster, view.cluster.self).size() + 1;
  if (usable < majority_of(view.cluster)) return reply.error(command::errors::no_quorum(usable));
  reply.simple(fmt::format(
      "OK {} usable Sentinels. Quorum and failover authorization can be reached", usable));
}

void write_sentinel_section(InfoWriter& out, const SentinelView& view) {
  out.add("sentinel_masters", view.names.size());
  out.add("sentinel_tilt", 0);
  out.add("sentinel_tilt_since_seconds", -1);
  out.add_zeros({"sentinel_running_scripts", "sentinel_scripts_queue_length",
                 "sentinel_simulate_failure_flags"});
  for (size_t i = 0; i < view.names.size(); ++i) {
    const SentinelInstance master = named_master(view);
    out.line("master{}:name={},status={},address={}:{},slaves={},sentinels={}", i, view.names[i],
             master.is_down ? "odown" : "ok", master.address.host, master.address.port,
             listed_replicas(view).size(), listed_sentinels(view).size() + 1);
  }
}

void write_sentinel_help(resp::ReplyWriter& reply) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CKQUORUM <master-name>",
      "    Whether a majority of the nodes is up.",
      "FAILOVER <master-name>",
      "    Make another node the master, and disconnect the clients of the old one.",
      "GET-MASTER-ADDR-BY-NAME <master-name>",
      "    Host and port of the master. Any other node serves all data, too.",
      "MASTER <master-name>",
      "    The master. Its name is mymaster, unless sentinel-master-name is set.",
      "MASTERS",
      "    The master, listed under each of its names. Only on sentinel-port.",
      "MYID",
      "    This node's id.",
      "REPLICAS <master-name>",
      "    The live nodes other than the master, as replicas.",
      "SENTINELS <master-name>",
      "    The other live nodes, as sentinels.",
  });
  command::reply_help(reply, "SENTINEL", kLines);
}

}  // namespace quoris::server
