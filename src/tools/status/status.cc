#include "tools/status/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/join_strings.h"
#include "base/text.h"
#include "tools/common/replies.h"
#include "tools/status/following.h"

namespace quoris::tools {

namespace {

constexpr uint64_t kStatusSilenceUs = 5'000'000;
constexpr auto kVerdicts =
    std::to_array<std::string_view>({"healthy", "degraded", "unavailable", "unknown"});

void judge_node(const resp::Value& info, StatusFindings& report) {
  if (info_field(info, "loading") == "1") {
    report.add(Health::unavailable, "the node is loading");
  } else if (info_field(info, "master_sync_in_progress") == "1") {
    report.add(Health::degraded, "a full sync from the REPLICAOF source is running");
  }
  const std::string paused = info_field(info, "paused_actions");
  if (paused == "write") report.add(Health::degraded, "writes are paused by CLIENT PAUSE");
  if (paused == "all") report.add(Health::unavailable, "clients are paused by CLIENT PAUSE");
  if (info_field(info, "aof_last_write_status") == "err") {
    report.add(Health::degraded, "the node can't write its log");
  }
  if (info_field(info, "rdb_last_bgsave_status") == "err") {
    report.add(Health::degraded, "the node's last snapshot failed");
  }
  if (info_field(info, "cluster_state") == "fail") {
    report.add(Health::unavailable,
               "there is no leader, or some keys lack a primary or a majority");
  }
}

std::vector<std::string> nodes_above_maxmemory(const resp::Value& info) {
  std::vector<std::string> names;
  const uint64_t limit = info_number(info, "maxmemory");
  const bool is_above = limit > 0 && info_number(info, "used_memory") >
                                         limit + info_number(info, "mem_not_counted_for_evict");
  if (is_above || info_number(info, "current_eviction_exceeded_time") > 0)
    names.emplace_back("the node");
  for (const std::string_view peer : info_lines(info, "copies_at")) {
    if (peer.find(",full=1") == std::string_view::npos) continue;
    const size_t name = peer.find('=') + 1;
    names.emplace_back(peer.substr(name, peer.find(',') - name));
  }
  return names;
}

// A cache is above its limit now and then. It refuses writes only if it has nothing to evict.
Status judge_memory(Client& server, const resp::Value& info, StatusFindings& report) {
  constexpr int kSamples = 5;
  constexpr uint64_t kSamplePauseUs = 100'000;
  const std::string policy = info_field(info, "maxmemory_policy");
  std::vector<std::string> full = nodes_above_maxmemory(info);
  for (int i = 0; i < kSamples && !full.empty() && policy != "noeviction"; ++i) {
    server.edge().pause(kSamplePauseUs);
    const Result<resp::Value> later = server.query({"INFO"});
    if (!later) return later.error();
    if (info_number(*later, "evicted_keys") > info_number(info, "evicted_keys")) return ok();
    const std::vector<std::string> still = nodes_above_maxmemory(*later);
    std::erase_if(full,
                  [&still](const auto& name) { return std::ranges::count(still, name) == 0; });
  }
  if (full.empty()) return ok();
  report.add(Health::degraded, fmt::format("maxmemory is reached on {}, so writes get -OOM ({})",
                                           join_strings(full, ", "), policy));
  return ok();
}

// INFO doesn't show whether a full sync makes reads fail.
Status judge_replica(Client& server, const resp::Value& info, const StatusFindings& report) {
  if (info_field(info, "role") != "slave" || report.health == Health::unavailable) return ok();
  const Result<resp::Value> size = server.call({"DBSIZE"});
  return size ? ok() : Status(size.error());
}

// Returns true if a split is due or under way. Releases before 0.4.0 lack these fields.
bool judge_split(const resp::Value& plan, StatusFindings& report) {
  const std::string state = field_of(plan, "split").text;
  const std::string detail = field_of(plan, "split-detail").text;
  if (detail.empty()) return false;
  if (state == "unsplit") {
    report.details.push_back("not split: " + detail);
    return false;
  }
  report.add(Health::degraded,
             fmt::format("a split is {} ({})", state == "due" ? "due" : "under way", detail));
  return true;
}

void judge_plan(const resp::Value& plan, StatusFindings& report) {
  const auto number = [&plan](std::string_view name) { return field_of(plan, name).integer; };
  const int64_t down = number("copies-down");
  const int64_t behind = number("behind");
  const int64_t to_move = number("moving") + number("to-move");
  const int64_t to_transfer = number("to-hand-over");
  const bool has_work = down + behind + to_move + to_transfer > 0;
  const bool awaits_split = judge_split(plan, report);
  if (field_of(plan, "state").text != "settled" && (has_work || !awaits_split)) {
    report.add(
        Health::degraded,
        !has_work
            ? "not settled (a node is not healthy, or has not reported its replicas yet; see NODES)"
            : fmt::format("not settled (replicas down: {}, partitions behind: {}, to move: {}, "
                          "primaries to transfer: {}; see CLUSTER PLAN)",
                          down, behind, to_move, to_transfer));
  }
  report.details.push_back(
      fmt::format("partitions: {}, replication factor: {}, failures tolerated: {}",
                  number("partitions"), number("copies-of-each"), number("failures-tolerated")));
  const resp::Value warnings = field_of(plan, "warnings");
  for (const resp::Value& warning : warnings.items)
    report.details.push_back("warning: " + warning.text);
}

Status judge_cluster(Client& server, StatusFindings& report) {
  const Result<resp::Value> table = server.query({"NODES"});
  if (!table) return table.error();
  for (const resp::Value& row : table->items) report.details.push_back(row.text);
  const Result<resp::Value> nodes = server.query({"NODES", "FULL"});
  if (!nodes) return nodes.error();
  for (const resp::Value& node : nodes->items) {
    std::string state = to_upper(field_of(node, "state").text);
    const std::string reason = field_of(node, "degraded").text;  // older releases have none
    if (state == "ALIVE" && !reason.empty() && reason != "no") state = "DEGRADED (" + reason + ")";
    if (state == "ALIVE") continue;
    report.add(Health::degraded, fmt::format("{} is {}", field_of(node, "name").text, state));
  }
  const Result<resp::Value> plan = server.query({"CLUSTER", "PLAN"});
  if (!plan) return plan.error();
  for (const resp::Value& node : nodes->items) {
    if (field_of(*plan, "partitions").integer == 1 &&
        field_of(node, "partitions-primary").integer == 1) {
      report.details.push_back("primary of all keys: " + field_of(node, "name").text);
    }
  }
  judge_plan(*plan, report);
  return ok();
}

Status judge(Client& server, StatusFindings& report) {
  const Result<resp::Value> info = server.query({"INFO"});
  if (!info) return info.error();
  judge_node(*info, report);
  judge_following(server, *info, report);
  if (Status judged = judge_memory(server, *info, report); !judged) return judged;
  if (Status judged = judge_replica(server, *info, report); !judged) return judged;
  if (!info_field(*info, "cluster_state").empty()) return judge_cluster(server, report);
  report.details.push_back(format_host_port(server.address()) + " is a standalone node");
  return ok();
}

}  // namespace

Syntax status_syntax() {
  return {.command = "status",
          .usage = "[HOST:PORT]... [option]...",
          .about =
              "Prints the health of a node or its cluster. The default address is 127.0.0.1:6379.\n"
              "Exit status: 0 healthy, 1 degraded, 2 unavailable or unreachable, 3 unknown.\n",
          .takes_addresses = true,
          .flags = {kFromFlag}};
}

Result<StatusOptions> status_options(const Arguments& arguments) {
  std::vector<std::string> addresses = arguments.all("from");
  addresses.insert(addresses.end(), arguments.operands.begin(), arguments.operands.end());
  if (addresses.empty()) addresses.emplace_back("127.0.0.1");
  Result<Endpoint> server = arguments.endpoint(addresses);
  if (!server) return server.error();
  server->client.patience_us = 0;
  if (!arguments.has("timeout")) server->client.silence_us = kStatusSilenceUs;
  return StatusOptions{.server = *server};
}

Health run_status(const Client::Edge& edge, const StatusOptions& options, const LineSink& print) {
  Client server(edge, options.server.client, [] {});
  StatusFindings report;
  if (const Status judged = judge(server, report); !judged) {
    const bool is_down = judged.error().code == Errc::io || report.health == Health::unavailable;
    report.add(is_down ? Health::unavailable : Health::unknown, judged.error().message);
  }
  print(fmt::format("{}{}{}", kVerdicts[raw(report.health)], report.problems.empty() ? "" : ": ",
                    join_strings(report.problems, "; ")));
  for (const std::string& line : report.details) print(line);
  return report.health;
}

}  // namespace quoris::tools
