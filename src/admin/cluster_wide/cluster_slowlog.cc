#include "admin/cluster_wide/cluster_slowlog.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "admin/modules.h"
#include "base/field_codec.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "view/members.h"

namespace quoris::server {
namespace {

// Longer than the default for queries, because the nodes of interest here are the slow ones.
constexpr uint64_t kSlowlogAnswerUs = 2'000'000;

// An answer must fit into one message between nodes. Older entries beyond this size are left out.
constexpr size_t kSlowlogAnswerBytesMax = size_t{900} << 10;

struct SlowlogAnswer {
  NodeNumber node{0};
  std::string node_name;
  uint64_t length = 0;
  std::vector<SlowlogEntry> entries;

  static constexpr FieldList<&SlowlogAnswer::node, &SlowlogAnswer::node_name,
                             &SlowlogAnswer::length, &SlowlogAnswer::entries>
      kFields{};
};

SlowlogAnswer run_on_own_slowlog(Modules& node, const SlowlogQuery& query) {
  const member::Member* const cluster = node.runtime.cluster();
  Slowlog& log = node.runtime.slowlog();
  if (query.action == SlowlogAction::reset) log.reset();
  SlowlogAnswer answer{.node = cluster != nullptr ? cluster->number() : topology::kNoNode,
                       .node_name = cluster != nullptr ? cluster->name() : node.runtime.node_id(),
                       .length = log.entries().size(),
                       .entries = {}};
  size_t bytes = 0;
  for (const SlowlogEntry& entry : log.entries()) {
    bytes += encode_fields(entry).size();
    if (answer.entries.size() == query.count || bytes > kSlowlogAnswerBytesMax) break;
    answer.entries.push_back(entry);
  }
  return answer;
}

void write_merged_slowlogs(resp::ReplyWriter& reply, const SlowlogQuery& query,
                           const std::vector<SlowlogAnswer>& answers) {
  if (query.action == SlowlogAction::reset) return reply.ok();
  uint64_t length = 0;
  std::vector<std::pair<const SlowlogEntry*, std::string_view>> entries;
  for (const SlowlogAnswer& answer : answers) {
    length += answer.length;
    for (const SlowlogEntry& entry : answer.entries) entries.emplace_back(&entry, answer.node_name);
  }
  if (query.action == SlowlogAction::len) return reply.integer(static_cast<int64_t>(length));
  std::ranges::stable_sort(entries, std::greater(),
                           [](const auto& each) { return each.first->time_us; });
  entries.resize(std::min<uint64_t>(entries.size(), query.count));
  reply.array(entries.size());
  for (const auto& [entry, node_name] : entries) write_slowlog_entry(reply, *entry, node_name);
}

// Such a node can't answer, and that is when an operator wants to read the others' logs.
std::vector<NodeNumber> nodes_held_by_scripts(Modules& node, const SlowlogQuery& query) {
  std::vector<NodeNumber> held;
  if (query.action == SlowlogAction::reset) return held;
  for (const auto& running : node.runtime.cluster()->busy().scripts()) held.push_back(running.node);
  return held;
}

void write_slowlog_answers(Modules& node, resp::ReplyWriter& reply, const SlowlogQuery& query,
                           const std::vector<std::string>& encoded) {
  std::vector<SlowlogAnswer> answers;
  std::vector<NodeNumber> heard = nodes_held_by_scripts(node, query);
  for (const std::string& bytes : encoded) {
    auto answer = decode_fields<SlowlogAnswer>(bytes);
    if (!answer) continue;
    heard.push_back(answer->node);
    answers.push_back(std::move(*answer));
  }
  const std::vector<NodeNumber> missing = missing_members(node, heard);
  if (missing.empty()) return write_merged_slowlogs(reply, query, answers);
  reply.error(fmt::format("ERR no answer from {}{}", member_names(node, missing),
                          query.action == SlowlogAction::reset ? "; the others were reset" : ""));
}

}  // namespace

void write_slowlog_entry(resp::ReplyWriter& reply, const SlowlogEntry& entry,
                         std::string_view node_name) {
  reply.array(node_name.empty() ? 6 : 7);
  reply.integer(static_cast<int64_t>(entry.id));
  reply.integer(entry.time_s());
  reply.integer(static_cast<int64_t>(entry.amount));
  reply.array(entry.arguments.size());
  for (const std::string& argument : entry.arguments) reply.bulk(argument);
  reply.bulk(entry.client_address);
  reply.bulk(entry.client_name);
  if (!node_name.empty()) reply.bulk(node_name);
}

void run_on_all_slowlogs(NodeContext& context, const SlowlogQuery& query) {
  Modules& node = context.node();
  if (node.runtime.cluster() == nullptr) {
    return write_merged_slowlogs(context.reply(), query, {run_on_own_slowlog(node, query)});
  }
  if (!may_query_members(context)) return;
  const auto ended = [&node, query, later = LaterReply::holding(context)](
                         const std::vector<std::string>& answers) {
    later.write(
        [&](resp::ReplyWriter& reply) { write_slowlog_answers(node, reply, query, answers); });
  };
  NodeQueries& queries = node.shared_data->node_queries();
  queries.ask(member::Notification::Kind::slowlog, encode_fields(query), queries.answering_nodes(),
              ended, kSlowlogAnswerUs);
}

void answer_slowlog_query(Modules& node, const member::Notification& question) {
  const auto query = decode_fields<SlowlogQuery>(question.subject);
  if (!query) return;
  node.shared_data->node_queries().answer(question,
                                          encode_fields(run_on_own_slowlog(node, *query)));
}

}  // namespace quoris::server
