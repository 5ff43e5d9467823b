// HOTKEYS: the most used keys of all nodes.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "base/field_codec.h"
#include "base/join_strings.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "view/node_table.h"
#include "view/reply_fields.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

constexpr size_t kHotKeysDefault = 10;
constexpr size_t kHotKeysMax = SpaceSaving::kPlaces;

constexpr std::string_view kHotKeysCount = "ERR count must be between 1 and 256";
static_assert(kHotKeysMax == 256);

struct HotKeysRequest {
  size_t count = kHotKeysDefault;
  bool is_full = false;
};

// One node's answer to a hot-key query.
struct HotKeysAnswer {
  NodeNumber node{0};
  std::vector<KeyUse> keys;

  static constexpr FieldList<&HotKeysAnswer::node, &HotKeysAnswer::keys> kFields{};
};

struct HotKeysFound {
  std::vector<KeyUse> keys;
  std::vector<std::string> silent;  // nodes that have not answered
};

command::Parsed<HotKeysRequest> parse_hot_keys(std::span<const std::string_view> arguments) {
  HotKeysRequest request;
  size_t index = 1;
  if (index < arguments.size() && !command::is(arguments[index], "FULL")) {
    const auto count = command::integer_argument(arguments[index], 1, kHotKeysMax, kHotKeysCount);
    if (!count) return count.error();
    request.count = static_cast<size_t>(*count);
    ++index;
  }
  if (index < arguments.size() && command::is(arguments[index], "FULL")) {
    request.is_full = true;
    ++index;
  }
  if (index < arguments.size()) return std::string(errors::kSyntax);
  return request;
}

std::vector<KeyUse> own_hot_keys(Modules& node, size_t count) {
  return node.runtime.hot_keys().hottest(node.runtime.env().clock.monotonic_ns() / kNsPerMs, count);
}

// Formats a count per minute as a rate per second: "5120", or "0.3" for rates below 10.
std::string rate_text(uint64_t of_minute) {
  const double rate = static_cast<double>(of_minute) / kSecondsPerMinute;
  return rate < 10 ? fmt::format("{:.1f}", rate) : fmt::format("{:.0f}", rate);
}

void write_hot_keys(resp::ReplyWriter& reply, const HotKeysFound& found) {
  std::vector<std::vector<std::string>> rows = {{"REQUESTS/S", "READS/S", "WRITES/S", "KEY"}};
  for (const KeyUse& use : found.keys) {
    rows.push_back({rate_text(use.total()), rate_text(use.reads), rate_text(use.writes),
                    quote_for_display(use.key)});
  }
  const size_t columns = rows.front().size();
  std::vector<std::string> lines = align_columns(rows, columns);
  if (!found.silent.empty()) {
    lines.push_back(fmt::format("no answer from {}", join_strings(found.silent, ", ")));
  }
  write_lines(reply, lines);
}

void write_hot_keys_full(resp::ReplyWriter& reply, const HotKeysFound& found) {
  Fields all(reply);
  all.begin("keys");
  reply.array(found.keys.size());
  for (const KeyUse& use : found.keys) {
    Fields fields(reply);
    fields.text("key", use.key);
    fields.number("reads-per-minute", use.reads);
    fields.number("writes-per-minute", use.writes);
  }
  all.begin("silent-nodes");
  reply.array(found.silent.size());
  for (const std::string& name : found.silent) reply.bulk(name);
}

void write_found(resp::ReplyWriter& reply, const HotKeysRequest& request,
                 const HotKeysFound& found) {
  if (request.is_full) return write_hot_keys_full(reply, found);
  write_hot_keys(reply, found);
}

HotKeysFound put_together(const topology::ClusterMap& map, const std::vector<std::string>& answers,
                          size_t count) {
  std::vector<NodeNumber> heard;
  std::vector<KeyUse> uses;
  for (const std::string& answer : answers) {
    auto decoded = decode_fields<HotKeysAnswer>(answer);
    if (!decoded) continue;
    heard.push_back(decoded->node);
    std::ranges::move(decoded->keys, std::back_inserter(uses));
  }
  HotKeysFound found{.keys = most_used(std::move(uses), count), .silent = {}};
  for (const topology::Member& member : map.members) {
    const bool is_heard = std::ranges::find(heard, member.number) != heard.end();
    if (!is_heard) found.silent.push_back(member.name);
  }
  return found;
}

void ask_all_nodes(Modules& node, Session& session, const HotKeysRequest& request) {
  const std::vector<NodeNumber> nodes = node.shared_data->node_queries().answering_nodes();
  const SlotId slot = node.connections.replies().open_slot(session);
  node.shared_data->node_queries().ask(
      member::Notification::Kind::hot_keys, std::to_string(request.count), nodes,
      [&node, slot, request, protocol = session.protocol](const std::vector<std::string>& answers) {
        ByteChain bytes;
        resp::ReplyWriter reply(bytes, protocol);
        write_found(reply, request,
                    put_together(node.runtime.cluster()->map(), answers, request.count));
        node.connections.replies().fill(slot, std::move(bytes));
      });
}

}  // namespace

void handle_hotkeys(NodeContext& context) {
  Modules& node = context.node();
  const auto request = parse_hot_keys(context.arguments());
  if (!request) return context.reply().error(request.error());
  if (node.shared_data != nullptr) return ask_all_nodes(node, context.session(), *request);
  write_found(context.reply(), *request,
              {.keys = own_hot_keys(node, request->count), .silent = {}});
}

void answer_hot_keys(Modules& node, const member::Notification& question) {
  const uint64_t count =
      std::min<uint64_t>(parse_uint64(question.subject).value_or(0), kHotKeysMax);
  const HotKeysAnswer answer{.node = node.runtime.cluster()->number(),
                             .keys = own_hot_keys(node, count)};
  node.shared_data->node_queries().answer(question, encode_fields(answer));
}

}  // namespace quoris::server
