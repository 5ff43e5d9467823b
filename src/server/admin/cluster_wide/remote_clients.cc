#include "server/admin/cluster_wide/remote_clients.h"

#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "server/admin/cluster_wide/members.h"
#include "server/admin/modules.h"
#include "server/exec/node_context.h"
#include "server/routing/shared_data.h"

namespace quoris::server {
namespace {

struct ClientQuery {
  SessionId id{0};
  ClientAction action = ClientAction::unblock;

  static constexpr FieldList<&ClientQuery::id, &ClientQuery::action> kFields{};
};

struct ClientAnswer {
  NodeNumber node{0};
  bool had_effect = false;

  static constexpr FieldList<&ClientAnswer::node, &ClientAnswer::had_effect> kFields{};
};

bool act_on_own_client(Modules& node, const ClientQuery& query) {
  Session* const session = node.connections.clients().find(query.id);
  if (session == nullptr) return false;
  if (query.action == ClientAction::kill) {
    if (session->closes_now()) return false;
    session->close_now();
    return true;
  }
  if (!session->is_blocked()) return false;
  const bool is_error = query.action == ClientAction::unblock_with_error;
  if (is_error) ++node.runtime.stats().commands[session->blocked_command().index].failed;
  node.connections.clients().interrupt(
      *session, is_error ? UnblockReason::client_unblock : UnblockReason::client_timeout);
  return true;
}

bool is_on_other_node(Modules& node, SessionId id) {
  if (node.shared_data == nullptr) return false;
  const topology::Member* const owner = node.runtime.cluster()->map().find(Clients::node_of(id));
  return owner != nullptr && owner->number != node.runtime.cluster()->number() &&
         owner->state != topology::MemberState::down &&
         topology::supports(*owner, topology::Feature::client_queries);
}

}  // namespace

void act_on_client(NodeContext& context, SessionId id, ClientAction action) {
  Modules& node = context.node();
  const ClientQuery query{.id = id, .action = action};
  if (!is_on_other_node(node, id)) {
    return context.reply().integer(act_on_own_client(node, query) ? 1 : 0);
  }
  if (!may_await_members(context)) {
    return context.reply().error(
        "ERR that client is connected to another node, which can't be reached inside MULTI");
  }
  const NodeNumber owner = Clients::node_of(id);
  const auto ended = [&node, owner, later = LaterReply::holding(context)](
                         const std::vector<std::string>& answers) {
    const auto answer = answers.empty() ? std::nullopt : decode_fields<ClientAnswer>(answers[0]);
    later.write([&](resp::ReplyWriter& reply) {
      if (answer) return reply.integer(answer->had_effect ? 1 : 0);
      reply.error("ERR no answer from " + member_names(node, {&owner, 1}));
    });
  };
  node.shared_data->node_queries().ask(member::Notification::Kind::client_action,
                                       encode_fields(query), {owner}, ended);
}

void answer_client_action(Modules& node, const member::Notification& query) {
  const auto asked = decode_fields<ClientQuery>(query.subject);
  if (!asked || asked->action < ClientAction::unblock || asked->action > ClientAction::kill) return;
  const ClientAnswer answer{.node = node.runtime.cluster()->number(),
                            .had_effect = act_on_own_client(node, *asked)};
  node.shared_data->node_queries().answer(query, encode_fields(answer));
}

}  // namespace quoris::server
