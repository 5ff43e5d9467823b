#include "server/admin/sentinel/sentinel_replies.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "command/sentinel_errors.h"

namespace quoris::server {
namespace {

using topology::Member;

constexpr std::string_view kUsualName = "mymaster";

// The approximate times until all nodes mark a dead node as down, and until its partitions have
// failed over.
constexpr std::string_view kDownAfterMs = "2000";
constexpr std::string_view kFailoverMs = "4000";

using InstanceFields = std::vector<std::pair<std::string_view, std::string>>;

const Member& named_master(const ClusterView& view) {
  const Member* master =
      view.map().find(view.master != topology::kNoNode ? view.master : view.self);
  QUORIS_ASSERT(master != nullptr);
  return *master;
}

// Returns the members in state `alive` (not down or suspect, for example), except `excluded`.
std::vector<const Member*> living_except(const ClusterView& view, NodeNumber excluded) {
  std::vector<const Member*> living;
  const std::vector<Member>& members = view.map().members;
  for (size_t i = 0; i < members.size(); ++i) {
    const bool is_alive = view.statuses[i].state == member::DisplayState::alive;
    if (is_alive && members[i].number != excluded) living.push_back(&members[i]);
  }
  return living;
}

size_t majority_of(const ClusterView& view) { return view.map().members.size() / 2 + 1; }

// Returns the leading fields that masters, replicas and sentinels have in common.
InstanceFields fields_of(const ClusterView& view, const Member& member, std::string name,
                         std::string_view flags) {
  return {{"name", std::move(name)},
          {"ip", topology::client_host(member)},
          {"port", fmt::to_string(told_port(view, member))},
          {"runid", member.identity},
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

}  // namespace

std::vector<std::string> master_names(const topology::ClusterMap& map) {
  std::vector<std::string> names = {std::string(kUsualName)};
  if (map.name != kUsualName) names.push_back(map.name);
  return names;
}

bool is_master_name(const ClusterView& view, std::string_view name) {
  return name == view.map().name || name == kUsualName;
}

void write_master_address(resp::ReplyWriter& reply, const ClusterView& view) {
  const Member& master = named_master(view);
  reply.array(2);
  reply.bulk(topology::client_host(master));
  reply.bulk_integer(told_port(view, master));
}

void write_master(resp::ReplyWriter& reply, const ClusterView& view, std::string_view name,
                  bool serves) {
  const Member& master = named_master(view);
  const bool is_down = !serves || master.state == topology::MemberState::down;
  InstanceFields fields =
      fields_of(view, master, std::string(name), is_down ? "master,s_down,o_down" : "master");
  add_role(fields, "master");
  fields.emplace_back("config-epoch", "0");
  fields.emplace_back("num-slaves", fmt::to_string(living_except(view, master.number).size()));
  fields.emplace_back("num-other-sentinels", fmt::to_string(living_except(view, view.self).size()));
  fields.emplace_back("quorum", fmt::to_string(majority_of(view)));
  fields.emplace_back("failover-timeout", kFailoverMs);
  fields.emplace_back("parallel-syncs", "1");
  write_fields(reply, fields);
}

void write_masters(resp::ReplyWriter& reply, const ClusterView& view, bool serves) {
  const std::vector<std::string> names = master_names(view.map());
  reply.array(names.size());
  for (const std::string& name : names) write_master(reply, view, name, serves);
}

void write_sentinels(resp::ReplyWriter& reply, const ClusterView& view) {
  const std::vector<const Member*> living = living_except(view, view.self);
  reply.array(living.size());
  for (const Member* member : living) {
    InstanceFields fields = fields_of(view, *member, member->identity, "sentinel");
    fields.emplace_back("last-hello-message", "0");
    fields.emplace_back("voted-leader", "?");
    fields.emplace_back("voted-leader-epoch", "0");
    write_fields(reply, fields);
  }
}

void write_replicas(resp::ReplyWriter& reply, const ClusterView& view) {
  const Member& master = named_master(view);
  const std::vector<const Member*> living = living_except(view, master.number);
  reply.array(living.size());
  for (const Member* member : living) {
    InstanceFields fields =
        fields_of(view, *member, client_address(*member, told_port(view, *member)), "slave");
    add_role(fields, "slave");
    fields.emplace_back("master-link-down-time", "0");
    fields.emplace_back("master-link-status", "ok");
    fields.emplace_back("master-host", topology::client_host(master));
    fields.emplace_back("master-port", fmt::to_string(told_port(view, master)));
    fields.emplace_back("slave-priority", "100");
    fields.emplace_back("slave-repl-offset", "0");
    fields.emplace_back("replica-announced", "1");
    write_fields(reply, fields);
  }
}

void write_quorum(resp::ReplyWriter& reply, const ClusterView& view) {
  const size_t usable = living_except(view, view.self).size() + 1;
  if (usable < majority_of(view)) return reply.error(command::errors::no_quorum(usable));
  reply.simple(fmt::format(
      "OK {} usable Sentinels. Quorum and failover authorization can be reached", usable));
}

}  // namespace quoris::server
