#include "server/routing/news.h"

#include "cluster/member/member.h"
#include "server/exec/exec.h"
#include "server/routing/fsync_reports.h"
#include "server/routing/shared_data.h"
#include "server/routing/tracing/tracer.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

using member::Word;

void News::tell_filled(NodeNumber node, std::string_view key) {
  replication_.tell(node, {.kind = Word::Kind::filled, .subject = std::string(key), .text = {}});
}

void News::receive(ClusterObserver& observer) {
  for (const Word& word : replication_.take_words()) {
    switch (word.kind) {
      case Word::Kind::message:
        exec_.pubsub().deliver(word.subject, word.text);
        break;
      case Word::Kind::shard_message:
        exec_.pubsub().deliver_to_shard(word.subject, word.text);
        break;
      case Word::Kind::filled:
        shared_.router().waits().wake(word.subject);
        break;
      case Word::Kind::question:
        observer.on_explain(word);
        break;
      case Word::Kind::report:
        shared_.inquiries().on_answer(word);
        break;
      case Word::Kind::hot_keys:
        observer.on_hot_keys(word);
        break;
      case Word::Kind::fsync:
        answer_fsync(runtime_, storage_, shared_, word);
        break;
      case Word::Kind::traced:
        shared_.tracer().on_report(word.text);
        break;
    }
  }
}

}  // namespace quoris::server
