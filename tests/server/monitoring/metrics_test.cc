#include "monitoring/metrics.h"

#include <catch2/catch.hpp>
#include <set>

#include "monitoring/following_report.h"
#include "monitoring/metric_writer.h"
#include "monitoring/table_report.h"
#include "monitoring/transaction_info.h"
#include "tests/server/cluster/three_members.h"
#include "tests/server/node_fixture.h"

namespace quoris::server {
namespace {

constexpr Metric kTimes{
    .name = "times", .kind = MetricKind::histogram, .help = "How long it took."};
constexpr Metric kNames{.name = "names", .help = "By name."};

bool is_prefixed(std::string_view name) {
  return name.starts_with("redis_") || name.starts_with("quoris_");
}

}  // namespace

TEST_CASE("metrics: any text may be a label's value", "[metrics]") {
  std::string text;
  MetricWriter out(text);
  out.begin(kNames);
  out.add({{"name", "a\"b\\c\nd"}}, 1);
  out.add({{"name", "\xff\x1b[31m\xc3\xa4"}, {"other", std::string_view("\0", 1)}}, 0.5);
  CHECK(text ==
        "# HELP names By name.\n# TYPE names gauge\n"
        "names{name=\"a\\\"b\\\\c\\nd\"} 1\n"
        "names{name=\"\xef\xbf\xbd\xef\xbf\xbd[31m\xc3\xa4\",other=\"\xef\xbf\xbd\"} 0.5\n");
}

TEST_CASE("metrics: buckets count all that took no longer", "[metrics]") {
  Histogram times;
  for (const uint64_t ns : {500, 1'500, 1'500, 9'000'000}) times.record(ns);
  constexpr auto kEnds = std::to_array<uint64_t>({1'000, 2'000, 1'000'000});
  std::string text;
  MetricWriter out(text);
  out.begin(kNames);  // nothing is said of it
  out.begin(kTimes);
  out.add({{"of", "x"}}, times, 9'003'500, {.ends_ns = kEnds, .unit_ns = 1'000});
  CHECK(text ==
        "# HELP times How long it took.\n# TYPE times histogram\n"
        "times_bucket{of=\"x\",le=\"1\"} 1\n"
        "times_bucket{of=\"x\",le=\"2\"} 3\n"
        "times_bucket{of=\"x\",le=\"1000\"} 3\n"
        "times_bucket{of=\"x\",le=\"+Inf\"} 4\n"
        "times_sum{of=\"x\"} 9003.5\n"
        "times_count{of=\"x\"} 4\n");
}

TEST_CASE("metrics: rows of the table", "[metrics]") {
  std::set<std::string_view> names;
  for (const auto metrics : {node_metrics(), cluster_metrics(), transaction_metrics(),
                             table_metrics(), following_metrics()}) {
    for (const Metric& metric : metrics) {
      INFO(metric.name);
      CHECK(names.insert(metric.name).second);
      CHECK(is_prefixed(metric.name));
      CHECK(metric.name.ends_with("_total") == (metric.kind == MetricKind::counter));
      CHECK(metric.help.ends_with('.'));
      CHECK((metric.value == nullptr) != (metric.write == nullptr));
    }
  }
}

TEST_CASE("METRICS: what a node that runs alone tells", "[metrics]") {
  TestNode node;
  TestClient client = node.connect();
  REQUIRE(client.ask({"SET", "secret:key", "v"}) == "+OK\r\n");
  REQUIRE(client.ask({"GET", "secret:key"}) == "$1\r\nv\r\n");
  REQUIRE(client.ask({"INCR", "secret:key"}).front() == '-');
  REQUIRE(client.ask({"EVAL", "return redis.error_reply('MY\"ERR\\\\ x')", "0"}).front() == '-');
  const std::string text = client.ask({"METRICS"});
  const auto has_line = [&text](std::string_view line) {
    return has(text, "\n" + std::string(line) + "\n");
  };
  CHECK(has_line("redis_up 1"));
  CHECK(has_line("redis_connected_clients 1"));
  CHECK(has_line("redis_commands_total{cmd=\"set\"} 1"));
  CHECK(has_line("redis_commands_failed_calls_total{cmd=\"incr\"} 1"));
  CHECK(has_line("redis_commands_latencies_usec_count{cmd=\"get\"} 1"));
  CHECK(has_line("redis_db_keys{db=\"db0\"} 1"));
  CHECK(has_line("redis_cluster_enabled 0"));
  CHECK(has_line("redis_errors_total{err=\"MY\\\"ERR\\\\\"} 1"));
  CHECK_FALSE(has(text, "secret"));
  CHECK_FALSE(has(text, "quoris_replicas"));
  CHECK(client.ask({"METRICS", "more"}).starts_with("-ERR wrong number of arguments"));
}

TEST_CASE("METRICS: refusals of users are counted by what they lacked", "[metrics]") {
  TestNode node;
  TestClient admin = node.connect();
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob", "on", ">x", "~a", "+get", "+publish"}) == "+OK\r\n");
  TestClient bob = node.connect();
  CHECK(bob.ask({"AUTH", "bob", "y"}).front() == '-');
  REQUIRE(bob.ask({"AUTH", "bob", "x"}) == "+OK\r\n");
  CHECK(bob.ask({"SET", "a", "v"}).front() == '-');
  CHECK(bob.ask({"METRICS"}).front() == '-');
  CHECK(bob.ask({"GET", "b"}).front() == '-');
  CHECK(bob.ask({"PUBLISH", "news", "v"}).front() == '-');
  const std::string text = admin.ask({"METRICS"});
  CHECK(has(text, "\nredis_acl_access_denied_auth_total 1\n"));
  CHECK(has(text, "\nredis_acl_access_denied_cmd_total 2\n"));
  CHECK(has(text, "\nredis_acl_access_denied_key_total 1\n"));
  CHECK(has(text, "\nredis_acl_access_denied_channel_total 1\n"));
}

TEST_CASE("METRICS: what a member of a cluster tells", "[metrics]") {
  ThreeMembers members;
  for (int i = 0; i < 20; ++i) {
    REQUIRE(members.ask(0, {"SET", std::to_string(i), "v"}) == "+OK\r\n");
  }
  const std::string text = members.ask(0, {"METRICS"});
  const auto has_line = [&text](std::string_view line) {
    return has(text, "\n" + std::string(line) + "\n");
  };
  CHECK(has_line("quoris_requests_total{kind=\"write\",level=\"quorum\",end=\"answered\"} 20"));
  CHECK(has_line("quoris_request_duration_seconds_count{kind=\"write\",level=\"quorum\"} 20"));
  CHECK(has_line("quoris_cluster_nodes{state=\"alive\"} 3"));
  CHECK(has_line("quoris_cluster_failures_tolerated 1"));
  CHECK(has_line("quoris_cluster_settled 1"));
  CHECK(has_line("quoris_replicas 8"));
  const std::string other(members.world.node(1).member().name());
  CHECK(has_line("quoris_replica_lag_changes{node=\"" + other + "\"} 0"));
  CHECK(has_line("quoris_link_up{node=\"" + other + "\",link=\"control\"} 1"));
}

}  // namespace quoris::server
