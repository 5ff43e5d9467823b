// SLOWLOG GET, LEN and RESET with the option CLUSTER: the slow logs of all nodes as one.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/fields.h"
#include "cluster/member/notification.h"
#include "resp/reply_writer.h"
#include "server/stats/slowlog.h"

namespace quoris::server {

class NodeContext;
struct Modules;

// The values are sent between nodes: append only.
enum class SlowlogAction : uint8_t { get, len, reset };

struct SlowlogQuery {
  SlowlogAction action = SlowlogAction::get;
  uint64_t count = 0;  // the most entries to return

  static constexpr FieldList<&SlowlogQuery::action, &SlowlogQuery::count> kFields{};
};

// Writes an entry as Redis does, with the node's name as a seventh field unless that is empty.
void write_slowlog_entry(resp::ReplyWriter& reply, const SlowlogEntry& entry,
                         std::string_view node_name = {});

// Runs the query on all nodes and replies. Fails if a node that is up does not answer.
void run_on_all_slowlogs(NodeContext& context, const SlowlogQuery& query);

void answer_slowlog_query(Modules& node, const member::Notification& question);

}  // namespace quoris::server
