#include "tools/status/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/join_strings.h"
#include "base/text.h"
#include "tools/common/arguments.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

constexpr LineForm kStatusForm = {.command = "status",
                                  .usage = "usage: quoris status [HOST:PORT]... [option]...",
                                  .no_paths = {},
                                  .is_reader = true};

constexpr uint64_t kStatusSilenceUs = 5'000'000;
constexpr auto kVerdicts =
    std::to_array<std::string_view>({"healthy", "degraded", "unavailable", "unknown"});

struct Report {
  Health health = Health::healthy;
  std::vector<std::string> problems;
  std::vector<std::string> details;

  void add(Health level, std::string problem) {
    health = std::max(health, level);
    problems.push_back(std::move(problem));
  }
};

void judge_node(const resp::Value& info, Report& report) {
  if (info_field(info, "loading") == "1") report.add(Health::unavailable, "the node is loading");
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

void judge_plan(const resp::Value& plan, Report& report) {
  const auto number = [&plan](std::string_view name) { return field_of(plan, name).integer; };
  if (field_of(plan, "state").text != "settled") {
    const int64_t down = number("copies-down");
    const int64_t behind = number("behind");
    const int64_t to_move = number("moving") + number("to-move");
    const int64_t to_transfer = number("to-hand-over");
    report.add(
        Health::degraded,
        down + behind + to_move + to_transfer == 0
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

Status judge_cluster(Client& server, Report& report) {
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
  judge_plan(*plan, report);
  return ok();
}

Status judge(Client& server, Report& report) {
  const Result<resp::Value> info = server.query({"INFO"});
  if (!info) return info.error();
  judge_node(*info, report);
  if (!info_field(*info, "cluster_state").empty()) return judge_cluster(server, report);
  report.details.push_back(format_host_port(server.address()) + " is a standalone node");
  return ok();
}

}  // namespace

Result<StatusOptions> parse_status_options(std::span<const std::string> words) {
  const Result<Arguments> parsed = parse_arguments(words, kStatusForm);
  if (!parsed) return parsed.error();
  StatusOptions options{.source = parsed->filler.target, .shows_help = parsed->shows_help};
  std::vector<HostPort>& addresses = options.source.addresses;
  for (const std::string& word : parsed->paths) {
    const Result<HostPort> address = parse_host_port(word);
    if (!address) return address.error();
    addresses.push_back(*address);
  }
  if (addresses.empty()) addresses.push_back({.host = "127.0.0.1", .port = 6379});
  options.source.patience_us = 0;
  options.source.silence_us = kStatusSilenceUs;
  return options;
}

std::string status_help_text() {
  constexpr std::string_view kAbout =
      "Prints the health of a node or its cluster. The default address is 127.0.0.1:6379.\n"
      "Exit status: 0 healthy, 1 degraded, 2 unavailable or unreachable, 3 unknown.\n";
  return help_for(kStatusForm, kAbout);
}

Health run_status(const Client::Edge& edge, const StatusOptions& options, const LineSink& print) {
  Client server(edge, options.source, [] {});
  Report report;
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
