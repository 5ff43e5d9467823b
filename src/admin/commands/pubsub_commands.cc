#include "admin/commands/pubsub_commands.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "admin/modules.h"
#include "base/memory_guard.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "command/errors.h"
#include "command/help.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "view/members.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

// The first words of what a subscription or its end is answered with.
struct SubscriptionWords {
  std::string_view subscribe;
  std::string_view unsubscribe;
};

SubscriptionWords words(PubSub::Kind kind) {
  switch (kind) {
    case PubSub::Kind::channel:
      return {"subscribe", "unsubscribe"};
    case PubSub::Kind::pattern:
      return {"psubscribe", "punsubscribe"};
    case PubSub::Kind::shard_channel:
      break;
  }
  return {"ssubscribe", "sunsubscribe"};
}

// Channels and patterns are counted together.
int64_t count_shown(const Session& session, PubSub::Kind kind) {
  const Subscriptions* all = session.subscriptions();
  if (all == nullptr) return 0;
  const size_t count = kind == PubSub::Kind::shard_channel
                           ? all->shard_channels.size()
                           : all->channels.size() + all->patterns.size();
  return static_cast<int64_t>(count);
}

// Where answers go: to the replies of EXEC within one, and out whatever CLIENT REPLY says, as
// messages do.
ByteChain& answers_of(NodeContext& context) {
  Session& session = context.session();
  return session.muted() ? session.out() : context.reply().out();
}

// `name`: null if there was none.
void answer(NodeContext& context, PubSub::Kind kind, std::string_view word,
            const std::string_view* name) {
  const Session& session = context.session();
  resp::ReplyWriter reply(answers_of(context), session.protocol);
  reply.push(3);
  reply.bulk(word);
  if (name == nullptr) {
    reply.null();
  } else {
    reply.bulk(*name);
  }
  reply.integer(count_shown(session, kind));
}

bool is_subscription_command_next(Session& session) {
  constexpr std::string_view kSuffix = "subscribe";
  const size_t next = session.progress.executed + size_t{1};
  if (session.in_exec() || next >= session.reader().commands().size()) return false;
  const std::string_view name = session.reader().arguments(session.reader().commands()[next])[0];
  return name.size() >= kSuffix.size() &&
         equals_ignoring_case(name.substr(name.size() - kSuffix.size()), kSuffix);
}

// Later commands wait too, because they may cause messages. Pipelined subscriptions share one wait.
void confirm_after_publishers(NodeContext& context) {
  SharedData* const shared = context.node().shared_data;
  if (shared == nullptr) return;
  shared->message_filter().await_publishers(context.session(),
                                            !is_subscription_command_next(context.session()));
}

void subscribe(NodeContext& context, PubSub::Kind kind) {
  Session& session = context.session();
  // In EXEC the answer is an element of the reply, and messages to the new subscription belong
  // behind it: from here on they go where Redis puts them.
  if (session.in_exec()) session.make_subscriptions().release_reply(answers_of(context));
  for (const std::string_view name : context.arguments().subspan(1)) {
    context.node().exec.pubsub().subscribe(session, kind, name);
    answer(context, kind, words(kind).subscribe, &name);
  }
  confirm_after_publishers(context);
}

void unsubscribe_one(NodeContext& context, PubSub::Kind kind, std::string_view name) {
  context.node().exec.pubsub().unsubscribe(context.session(), kind, name);
  answer(context, kind, words(kind).unsubscribe, &name);
}

void unsubscribe(NodeContext& context, PubSub::Kind kind) {
  Session& session = context.session();
  if (session.output().is_withheld) confirm_after_publishers(context);
  for (const std::string_view name : context.arguments().subspan(1)) {
    unsubscribe_one(context, kind, name);
  }
  if (context.count() > 1) return;
  Subscriptions& subscriptions = session.make_subscriptions();
  const Subscriptions::Names& left = PubSub::names(subscriptions, kind);
  if (left.empty()) answer(context, kind, words(kind).unsubscribe, nullptr);
  while (!left.empty()) unsubscribe_one(context, kind, std::string(*left.begin()));
}

// Returns the subscribers of the other nodes if this client's counts include them, or else null.
RemoteSubscribers* counted_remote_subscribers(NodeContext& context) {
  SharedData* const shared = context.node().shared_data;
  const bool is_counted = shared != nullptr &&
                          context.node().runtime.values().pubsub_counts_cluster &&
                          !shared->router().driver().routes_itself(context.session());
  return is_counted ? &shared->subscribers() : nullptr;
}

std::string client_host(const Session& session) {
  const std::string address(session.address());
  return address.substr(0, address.rfind(':'));
}

// Returns true for a cluster client's connection to a node that it takes for a replica. GLIDE's
// cluster client sends no READONLY by default, but opens a second, named connection to each node.
bool is_replica_connection(Modules& node, const Session& session) {
  const member::Member& cluster = *node.runtime.cluster();
  if (node.runtime.client_mode(session.port) != ClusterClientMode::any ||
      topology::client_master(cluster.map()) == cluster.number()) {
    return false;
  }
  if (session.is_readonly) return true;
  return session.library_name().starts_with("Glide") &&
         std::ranges::any_of(node.connections.clients().all(), [&](const Session* other) {
           return other->name() == "glide_management_connection" &&
                  client_host(*other) == client_host(session);
         });
}

// The subscribers that PUBSUB reports. Either part may be null.
struct Subscribed {
  const PubSub* local = nullptr;
  const RemoteSubscribers* remote = nullptr;

  // Returns the names in order. A pattern selects among them.
  [[nodiscard]] std::vector<std::string_view> names(PubSub::Kind kind,
                                                    const std::string* pattern) const {
    std::vector<std::string_view> all;
    if (local != nullptr) {
      for (const auto& [name, subscribers] : local->channels(kind)) all.emplace_back(name);
    }
    if (remote != nullptr) remote->add_names(kind, all);
    if (pattern != nullptr) {
      std::erase_if(all, [&](std::string_view name) { return !glob_match(*pattern, name); });
    }
    if (remote == nullptr) return all;
    if (!std::ranges::is_sorted(all)) std::ranges::sort(all);
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
  }

  [[nodiscard]] size_t patterns() const {
    return (local != nullptr ? local->channels(PubSub::Kind::pattern).size() : 0) +
           (remote != nullptr ? remote->remote_only_patterns() : 0);
  }

  [[nodiscard]] uint64_t count(PubSub::Kind kind, std::string_view name) const {
    return (local != nullptr ? local->subscribers(kind, name) : 0) +
           (remote != nullptr ? remote->subscribers(kind, name) : 0);
  }
};

using PubsubWriter = void (*)(resp::ReplyWriter& reply, const Subscribed& subscribed,
                              PubSub::Kind kind, const std::vector<std::string>& arguments);

void write_channels(resp::ReplyWriter& reply, const Subscribed& subscribed, PubSub::Kind kind,
                    const std::vector<std::string>& pattern) {
  const auto names = subscribed.names(kind, pattern.empty() ? nullptr : &pattern.front());
  reply.array(names.size());
  for (const std::string_view name : names) reply.bulk(name);
}

void write_subscriber_counts(resp::ReplyWriter& reply, const Subscribed& subscribed,
                             PubSub::Kind kind, const std::vector<std::string>& names) {
  reply.array(2 * names.size());
  for (const std::string& name : names) {
    reply.bulk(name);
    reply.integer(static_cast<int64_t>(subscribed.count(kind, name)));
  }
}

void write_pattern_count(resp::ReplyWriter& reply, const Subscribed& subscribed,
                         PubSub::Kind /*kind*/, const std::vector<std::string>& /*arguments*/) {
  reply.integer(static_cast<int64_t>(subscribed.patterns()));
}

void report_subscribers(NodeContext& context, PubSub::Kind kind, PubsubWriter write) {
  std::vector<std::string> arguments(context.arguments().begin() + 2, context.arguments().end());
  RemoteSubscribers* const remote = counted_remote_subscribers(context);
  const Subscribed all{.local = &context.node().exec.pubsub(), .remote = remote};
  // A cluster client adds up the replies of all nodes, and that of the master has everything.
  // A node with a replica port is asked twice.
  if (context.session().port == ClientPort::slots_replica ||
      (remote != nullptr && is_replica_connection(context.node(), context.session()))) {
    return write(context.reply(), {}, kind, arguments);
  }
  if (remote == nullptr || !may_await_members(context)) {
    return write(context.reply(), all, kind, arguments);
  }
  remote->synchronize(
      [write, all, kind, arguments = std::move(arguments), later = LaterReply::holding(context)] {
        later.write([&](resp::ReplyWriter& reply) { write(reply, all, kind, arguments); });
      });
}

void list_channels(NodeContext& context, PubSub::Kind kind) {
  if (context.count() > 3) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "PUBSUB"));
  }
  report_subscribers(context, kind, &write_channels);
}

// The subscribers of an isolated node have gone to other nodes, which a message would not reach.
bool refuse_if_isolated(NodeContext& context) {
  SharedData* const shared = context.node().shared_data;
  const Session& session = context.session();
  if (shared == nullptr || !shared->isolation().is_isolated()) return false;
  if (session.consistency.write == Level::any || session.is_inner) return false;
  context.reply().error(shared->router().cut_off_error(session));
  return true;
}

void publish_message(NodeContext& context, PubSub::Kind kind) {
  if (refuse_if_isolated(context)) return;
  const std::string_view channel = context.argument(1);
  PubSub& pubsub = context.node().exec.pubsub();
  if (!pubsub.admit(context.session(), kind, channel, context.argument(2))) {
    return context.reply().error(kNoMemoryForCommand);
  }
  uint64_t receivers = pubsub.publish_for(context.session(), kind, channel, context.argument(2));
  if (const RemoteSubscribers* const remote = counted_remote_subscribers(context)) {
    receivers += remote->receivers(kind, channel);
  }
  context.reply().integer(static_cast<int64_t>(receivers));
}

}  // namespace

void handle_subscribe(NodeContext& context) { subscribe(context, PubSub::Kind::channel); }

void handle_unsubscribe(NodeContext& context) { unsubscribe(context, PubSub::Kind::channel); }

void handle_psubscribe(NodeContext& context) { subscribe(context, PubSub::Kind::pattern); }

void handle_punsubscribe(NodeContext& context) { unsubscribe(context, PubSub::Kind::pattern); }

void handle_ssubscribe(NodeContext& context) {
  if (context.session().in_exec()) return context.reply().error(errors::kShardChannelInExec);
  subscribe(context, PubSub::Kind::shard_channel);
}

void handle_sunsubscribe(NodeContext& context) {
  unsubscribe(context, PubSub::Kind::shard_channel);
}

void handle_publish(NodeContext& context) { publish_message(context, PubSub::Kind::channel); }

void handle_spublish(NodeContext& context) {
  publish_message(context, PubSub::Kind::shard_channel);
}

void handle_pubsub_channels(NodeContext& context) { list_channels(context, PubSub::Kind::channel); }

void handle_pubsub_numsub(NodeContext& context) {
  report_subscribers(context, PubSub::Kind::channel, &write_subscriber_counts);
}

void handle_pubsub_numpat(NodeContext& context) {
  report_subscribers(context, PubSub::Kind::pattern, &write_pattern_count);
}

void handle_pubsub_shardchannels(NodeContext& context) {
  list_channels(context, PubSub::Kind::shard_channel);
}

void handle_pubsub_shardnumsub(NodeContext& context) {
  report_subscribers(context, PubSub::Kind::shard_channel, &write_subscriber_counts);
}

void handle_pubsub_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CHANNELS [<pattern>]",
      "    The channels that have subscribers, or those of them that match.",
      "NUMPAT",
      "    The number of patterns that have subscribers.",
      "NUMSUB [<channel> ...]",
      "    How many connections are subscribed to each of these channels by name.",
      "SHARDCHANNELS [<pattern>]",
      "    The shard channels that have subscribers, or those of them that match.",
      "SHARDNUMSUB [<shardchannel> ...]",
      "    How many connections are subscribed to each of these shard channels.",
  });
  command::reply_help(context.reply(), "PUBSUB", kLines);
}

}  // namespace quoris::server
