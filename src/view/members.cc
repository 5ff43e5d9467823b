#include "view/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/join_strings.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "view/node_view.h"

namespace quoris::server {

member::Member* clustered(ContextOf<NodeView> context) {
  member::Member* cluster = context.node().runtime.cluster();
  if (cluster == nullptr) context.reply().error(command::errors::kNoCluster);
  return cluster;
}

member::Member* in_cluster_mode(ContextOf<NodeView> context) {
  if (context.node().runtime.reports_cluster_mode(context.session().port))
    return context.node().runtime.cluster();
  context.reply().error(command::errors::kNoCluster);
  return nullptr;
}

member::Member* as_member(ContextOf<NodeView> context) {
  member::Member* cluster = clustered(context);
  if (cluster == nullptr || cluster->is_member()) return cluster;
  context.reply().error(command::errors::kNotLetIn);
  return nullptr;
}

bool may_query_members(ContextOf<NodeView> context) {
  const member::Member* const cluster = as_member(context);
  if (cluster == nullptr) return false;
  if (!context.may_block()) {
    context.reply().error(command::errors::kNotInMulti);
  } else if (!cluster->map().shares_data()) {
    context.reply().error("ERR this command needs a cluster with replication enabled");
  } else if (context.node().shared_data == nullptr) {
    context.reply().error(command::errors::kLoading);
  } else {
    return true;
  }
  return false;
}

bool may_delay_reply(ContextOf<NodeView> context) {
  return context.may_block() && !context.session().policy.ignores_replies &&
         !context.node().exec.scripts().is_running();
}

bool may_await_members(ContextOf<NodeView> context) {
  return context.node().shared_data != nullptr && may_delay_reply(context);
}

LaterReply::LaterReply(ContextOf<NodeView> context)
    : replies_(&context.node().connections.replies()),
      slot_(replies_->open_slot(context.session())),
      protocol_(context.session().protocol) {}

LaterReply LaterReply::holding(ContextOf<NodeView> context) {
  const LaterReply later(context);
  later.replies_->hold(context.session());
  return later;
}

void LaterReply::write(const std::function<void(resp::ReplyWriter&)>& writer) const {
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, protocol_);
  writer(reply);
  replies_->fill(slot_, std::move(bytes));
}

std::vector<NodeNumber> missing_members(NodeView& node, std::span<const NodeNumber> heard) {
  const member::Member& cluster = *node.runtime.cluster();
  std::vector<NodeNumber> missing;
  for (const topology::Member& member : cluster.map().members) {
    if (std::ranges::find(heard, member.number) != heard.end()) continue;
    const bool is_excused =
        member.state == topology::MemberState::down || cluster.details(member.number).is_loading;
    if (!is_excused || member.number == cluster.number()) missing.push_back(member.number);
  }
  return missing;
}

std::string member_names(NodeView& node, std::span<const NodeNumber> members) {
  std::vector<std::string> names;
  for (const NodeNumber number : members) {
    const topology::Member* const member = node.runtime.cluster()->map().find(number);
    names.push_back(member != nullptr ? member->name : std::to_string(raw(number)));
  }
  return join_strings(names, ", ");
}

}  // namespace quoris::server
