#include "server/routing/news.h"

#include "cluster/member/member.h"
#include "server/admin/cluster/cluster_commands.h"
#include "server/node/node.h"
#include "server/routing/fsync_reports.h"
#include "server/routing/shared_data.h"
#include "server/routing/tracing/tracer.h"

namespace quoris::server {

using member::Word;

void News::tell_message(PubSub::Kind kind, std::string_view channel, std::string_view message) {
  const bool is_shard = kind == PubSub::Kind::shard_channel;
  replication_.tell_all({.kind = is_shard ? Word::Kind::shard_message : Word::Kind::message,
                         .subject = std::string(channel),
                         .text = std::string(message)});
}

void News::tell_filled(NodeNumber node, std::string_view key) {
  replication_.tell(node, {.kind = Word::Kind::filled, .subject = std::string(key), .text = {}});
}

void News::receive() {
  for (const Word& word : replication_.take_words()) {
    switch (word.kind) {
      case Word::Kind::message:
        node_.pubsub().deliver(word.subject, word.text);
        break;
      case Word::Kind::shard_message:
        node_.pubsub().deliver_to_shard(word.subject, word.text);
        break;
      case Word::Kind::filled:
        node_.shared_data()->router().waits().wake(word.subject);
        break;
      case Word::Kind::question:
        node_.shared_data()->explainer().on_question(word);
        break;
      case Word::Kind::report:
        node_.shared_data()->inquiries().on_answer(word);
        break;
      case Word::Kind::hot_keys:
        answer_hot_keys(node_, word);
        break;
      case Word::Kind::fsync:
        answer_fsync(node_, word);
        break;
      case Word::Kind::traced:
        node_.tracer().on_report(word.text);
        break;
    }
  }
}

}  // namespace quoris::server
