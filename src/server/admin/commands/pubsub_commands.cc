#include "server/admin/commands/pubsub_commands.h"

#include <array>

#include "base/text.h"
#include "command/errors.h"
#include "command/help.h"
#include "server/admin/modules.h"
#include "server/exec/node_context.h"
#include "server/routing/shared_data.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

// The first words of what a subscription or its end is answered with.
struct Words {
  std::string_view subscribe;
  std::string_view unsubscribe;
};

Words words(PubSub::Kind kind) {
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

void subscribe(NodeContext& context, PubSub::Kind kind) {
  Session& session = context.session();
  // In EXEC the answer is an element of the reply, and messages to the new subscription belong
  // behind it: from here on they go where Redis puts them.
  if (session.in_exec()) session.make_subscriptions().release_reply(answers_of(context));
  for (const std::string_view name : context.arguments().subspan(1)) {
    context.node().exec.pubsub().subscribe(session, kind, name);
    answer(context, kind, words(kind).subscribe, &name);
  }
}

void unsubscribe_one(NodeContext& context, PubSub::Kind kind, std::string_view name) {
  context.node().exec.pubsub().unsubscribe(context.session(), kind, name);
  answer(context, kind, words(kind).unsubscribe, &name);
}

void unsubscribe(NodeContext& context, PubSub::Kind kind) {
  Session& session = context.session();
  for (const std::string_view name : context.arguments().subspan(1)) {
    unsubscribe_one(context, kind, name);
  }
  if (context.count() > 1) return;
  Subscriptions& subscriptions = session.make_subscriptions();
  const Subscriptions::Names all = PubSub::names(subscriptions, kind);
  for (const std::string& name : all) unsubscribe_one(context, kind, name);
  if (all.empty()) answer(context, kind, words(kind).unsubscribe, nullptr);
}

void list_channels(NodeContext& context, PubSub::Kind kind) {
  if (context.count() > 3) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "PUBSUB"));
  }
  resp::ReplyWriter& reply = context.reply();
  const auto deferred = reply.open();
  size_t count = 0;
  for (const auto& [name, subscribers] : context.node().exec.pubsub().channels(kind)) {
    if (context.count() == 3 && !glob_match(context.argument(2), name)) continue;
    reply.bulk(name);
    ++count;
  }
  reply.close_array(deferred, count);
}

void count_subscribers(NodeContext& context, PubSub::Kind kind) {
  const auto asked = context.arguments().subspan(2);
  context.reply().array(2 * asked.size());
  for (const std::string_view name : asked) {
    context.reply().bulk(name);
    context.reply().integer(
        static_cast<int64_t>(context.node().exec.pubsub().subscribers(kind, name)));
  }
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

void handle_publish(NodeContext& context) {
  if (refuse_if_isolated(context)) return;
  const size_t sent =
      context.node().exec.pubsub().publish(context.argument(1), context.argument(2));
  context.reply().integer(static_cast<int64_t>(sent));
}

void handle_spublish(NodeContext& context) {
  if (refuse_if_isolated(context)) return;
  const size_t sent =
      context.node().exec.pubsub().publish_to_shard(context.argument(1), context.argument(2));
  context.reply().integer(static_cast<int64_t>(sent));
}

void handle_pubsub_channels(NodeContext& context) { list_channels(context, PubSub::Kind::channel); }

void handle_pubsub_numsub(NodeContext& context) {
  count_subscribers(context, PubSub::Kind::channel);
}

void handle_pubsub_numpat(NodeContext& context) {
  const size_t patterns = context.node().exec.pubsub().channels(PubSub::Kind::pattern).size();
  context.reply().integer(static_cast<int64_t>(patterns));
}

void handle_pubsub_shardchannels(NodeContext& context) {
  list_channels(context, PubSub::Kind::shard_channel);
}

void handle_pubsub_shardnumsub(NodeContext& context) {
  count_subscribers(context, PubSub::Kind::shard_channel);
}

void handle_pubsub_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CHANNELS [<pattern>]",
      "    The channels that have subscribers, or those of them that match.",
      "NUMPAT",
      "    How many patterns somebody is subscribed to.",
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
