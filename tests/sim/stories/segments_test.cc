// Commands that share one request at their primary: docs/internals/requests.md, "Segments".
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <catch2/catch.hpp>
#include <string>
#include <variant>
#include <vector>

#include "server/connection/reply_queue.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::segments_test {
namespace {

Setup with_separate_changes() { return {.tiny_limit = "data: each change has its own frame"}; }

// Stalls replication at the change that writes the value "held".
const Hold& hold_marked_change(ScriptedCluster& cluster, Role primary = kPrimaryX) {
  Hold& hold = cluster.hold<data::Change>(primary, kReplicas);
  hold.matches = [](const data::Item& item) {
    const auto* const change = std::get_if<data::Change>(&item);
    return change != nullptr && change->batch.find("held") != std::string::npos;
  };
  return hold;
}

constexpr int kWrites = 4;

// Ends the epoch after the replicas have got `survivors` of a segment's writes. Another client then
// pushes two elements, so each reply shows whether its command has run again.
bool runs_once_if_epoch_ends_after(int survivors) {
  ScriptedCluster cluster(with_separate_changes());
  Connection& client = cluster.connect(kPrimaryX);
  std::vector<std::string> commands;
  std::vector<std::string> expected;
  const auto add = [&](const std::string& command, const std::string& reply) {
    commands.push_back(command);
    expected.push_back(reply);
  };
  for (int i = 0; i < kWrites; ++i) {
    const std::string push = i == survivors ? "RPUSH x held" : "RPUSH x own";
    const int length = i + (i < survivors ? 1 : 3);
    if (i % 2 == 0) {
      add(push, std::to_string(length));
    } else {
      add("MULTI", "OK");
      add("LLEN x", "QUEUED");
      add(push, "QUEUED");
      add("EXEC", fmt::format("{} {}", length - 1, length));
    }
    add("LLEN", "-ERR");
    add("LLEN x", std::to_string(i + 1 == survivors ? length + 2 : length));
  }
  const Hold& hold = survivors < kWrites
                         ? hold_marked_change(cluster)
                         : cluster.hold<data::MapCheckRequest>(kPrimaryX, kReplicas);
  client.send_pipeline(commands);
  cluster.set_primary("x", kReplica1);
  cluster.connect().expect("RPUSH x other other", std::to_string(survivors + 2));
  cluster.release(hold);
  return client.replies() == fmt::format("{}", fmt::join(expected, ", ")) &&
         client.ask("LLEN x") == std::to_string(kWrites + 2) &&
         client.info_field("request_segments") == 1 &&
         client.info_field("request_segment_commands") == 2 * kWrites &&
         client.info_field("request_segments_expanded") == 1 &&
         client.info_field("open_requests") == 0;
}

TEST_CASE("segments: each command runs once wherever the epoch ends", "[sim][stories]") {
  const auto after = [](int writes) {
    return [=] { return runs_once_if_epoch_ends_after(writes); };
  };
  tell("segments: a second run keeps the first reply", after(0));
  tell("segments: all entries have the last one's position", after(1));
  tell("segments: a read reruns without a lookup", after(2));
  CHECK(runs_once_if_epoch_ends_after(3));
  CHECK(runs_once_if_epoch_ends_after(kWrites));
}

TEST_CASE("segments: a retry has its database and its watched versions", "[sim][stories]") {
  for (const bool is_changed : {false, true}) {
    ScriptedCluster cluster(with_relaxed_order());  // SELECT would otherwise wait
    Connection& client = cluster.connect(kPrimaryX);
    Connection& other = cluster.connect();
    for (Connection* const one : {&client, &other}) one->expect("SELECT 1", "OK");
    client.expect("SET x 10", "OK");
    client.expect("WATCH x", "OK");
    const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
    client.send_pipeline({"MULTI", "INCR x", "EXEC", "GET x", "SELECT 0", "INCR x"});
    cluster.set_primary("x", kReplica1);
    other.ask(is_changed ? "SET x 20" : "SET a 20");
    cluster.release(change);
    CHECK(client.replies() ==
          (is_changed ? "OK, QUEUED, nil, 20, OK, 1" : "OK, QUEUED, 11, 11, OK, 1"));
    CHECK(client.info_field("request_segments_expanded") == 2);
  }
}

// Sends a pipeline whose pop of x is undone by a failover. Another client then takes that job.
Connection& lose_pop(ScriptedCluster& cluster, const std::vector<std::string>& pipeline) {
  Connection& worker = cluster.connect(kPrimaryX);
  Connection& other = cluster.connect();
  other.expect("RPUSH x first", "1");
  const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
  worker.send_pipeline(pipeline);
  cluster.set_primary("x", kReplica1);
  other.expect("LPOP x", "first");
  cluster.release(change);
  return worker;
}

TEST_CASE("segments: a pop that a failover undoes blocks its pipeline", "[sim][stories]") {
  const auto blocks_behind = [](const std::string& command) {
    ScriptedCluster cluster;
    Connection& worker = lose_pop(cluster, {command, "BLPOP x 0", "INCR a", "INCR y"});
    Connection& producer = cluster.connect();
    const bool has_waited = producer.ask("EXISTS a y") == "0";
    producer.ask("RPUSH x second");
    return worker.replies() == "OK, x second, 1, 1" && has_waited;
  };
  tell("segments: a lost pop does not block", [&] { return blocks_behind("SELECT 0"); });
  CHECK(blocks_behind("SET {x}earlier 1"));
}

TEST_CASE("segments: other partitions wait for a pop that may be undone", "[sim][stories]") {
  tell("segments: other lanes overtake a pop", [] {
    ScriptedCluster cluster(with_relaxed_order());
    Connection& worker = lose_pop(cluster, {"BLPOP x 0", "GET y"});
    Connection& producer = cluster.connect();
    producer.expect("SET y later", "OK");
    producer.expect("RPUSH x second", "1");
    return worker.replies() == "x second, later";
  });
}

TEST_CASE("segments: the commands behind a lost pop wait for long, and then run once",
          "[sim][stories]") {
  const auto runs_in_order = [] {
    ScriptedCluster cluster;
    Connection& worker = lose_pop(
        cluster, {"INCR {x}n", "BLPOP x 0", "INCR {x}n", "RPUSH x own", "BRPOP x 0", "GET {x}n"});
    cluster.run(8'000);
    Connection& producer = cluster.connect();
    const bool has_waited = producer.ask("GET {x}n") == "1" && worker.unparsed() == ":1\r\n";
    producer.ask("RPUSH x second");
    return worker.replies() == "1, x second, 2, 1, x own, 2" && has_waited;
  };
  tell("segments: entries overtake a retried pop", runs_in_order);
}

TEST_CASE("segments: a job reaches its worker although the next pop blocks", "[sim][stories]") {
  tell("segments: a lost pop withholds earlier replies", [] {
    ScriptedCluster cluster(with_separate_changes());
    Connection& worker = cluster.connect(kPrimaryX);
    Connection& other = cluster.connect();
    other.expect("RPUSH x first second", "2");
    const Hold& hold = hold_marked_change(cluster);
    worker.send_pipeline({"LPOP x", "SET {x}mark held", "BLPOP x 0"});
    cluster.set_primary("x", kReplica1);
    other.expect("LPOP x", "second");
    cluster.release(hold);
    cluster.run(100);
    const bool has_job = worker.unparsed().starts_with("$5\r\nfirst");
    other.ask("RPUSH x third");
    return worker.replies() == "first, OK, x third" && has_job;
  });
}

TEST_CASE("segments: a client that hangs up behind a lost pop runs nothing more",
          "[sim][stories]") {
  ScriptedCluster cluster;
  lose_pop(cluster, {"BLPOP x 0", "INCR {x}n", "INCR y"}).hang_up();
  cluster.run(1'500);
  Connection& other = cluster.connect(kPrimaryX);
  other.expect("RPUSH x second", "1");
  CHECK(other.ask("EXISTS x {x}n y") == "1");
  CHECK(other.info_field("open_requests") == 0);
  CHECK(other.info_field("blocked_clients") == 0);
}

TEST_CASE("segments: a lost pop takes no job for a client that has gone", "[sim][stories]") {
  tell("segments: a lost pop runs for nobody", [] {
    ScriptedCluster cluster;
    Connection& worker = cluster.connect(kPrimaryX);
    Connection& other = cluster.connect();
    other.expect("RPUSH x job", "1");
    const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
    worker.send("BLPOP x 0");
    worker.hang_up();
    cluster.run();
    cluster.set_primary("x", kReplica1);
    cluster.release(change);
    cluster.run(100);
    CHECK(cluster.connect(kPrimaryX).info_field("open_requests") == 0);
    return other.ask("LPOP x") == "job";
  });
}

TEST_CASE("segments: blocking commands that find data share one request", "[sim][stories]") {
  ScriptedCluster cluster({.is_unsplit = true});
  Connection& client = cluster.connect(kSequencer);
  client.expect("XGROUP CREATE s g $ MKSTREAM", "OK");
  const int segments = client.info_field("request_segments");
  client.send_pipeline({"RPUSH q a b c", "BLPOP none q 0", "BLMOVE q r LEFT LEFT 0",
                        "BLMPOP 0 1 q LEFT", "ZADD z 1 m", "BZPOPMIN z 0", "XADD s 1-1 f v",
                        "XREAD BLOCK 0 STREAMS s 0", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >",
                        "LLEN r"});
  CHECK(client.replies() == "3, q a, b, q c, 1, z m 1, 1-1, s 1-1 f v, s 1-1 f v, 1");
  CHECK(client.info_field("request_segments") == segments + 1);
}

TEST_CASE("segments: a pop does not overtake the client of another node", "[sim][stories]") {
  tell("segments: a pop overtakes blocked clients", [] {
    ScriptedCluster cluster;
    Connection& earlier = cluster.connect();
    earlier.send("BLPOP x 1");
    Connection& later = cluster.connect(kPrimaryX);
    later.send_pipeline({"RPUSH x job", "BLPOP x 0.5"});
    return later.replies() == "1, nil" && earlier.replies() == "x job";
  });
}

TEST_CASE("segments: a pop that a failover undoes still times out", "[sim][stories]") {
  ScriptedCluster cluster;
  CHECK(lose_pop(cluster, {"BLPOP x 1", "INCR a"}).replies() == "nil, 1");
}

TEST_CASE("segments: no reply leaves before its own condition is met", "[sim][stories]") {
  const auto waits = [](ScriptedCluster& cluster, const Hold& hold, const std::string& levels,
                        const std::vector<std::string>& commands) {
    Connection& client = cluster.connect(kPrimaryX);
    client.expect("CONSISTENCY " + levels, "OK");
    client.send_pipeline(commands);
    const bool has_waited = !client.has_reply();
    if (has_waited) cluster.release(hold);
    return has_waited && client.replies() == "OK, first";
  };
  tell("segments: only the first change is awaited", [&] {
    ScriptedCluster cluster(with_separate_changes());
    return waits(cluster, hold_marked_change(cluster), "QUORUM", {"SET x first", "GETSET x held"});
  });
  tell("segments: a later read is not confirmed", [&] {
    ScriptedCluster cluster(with_separate_changes());
    return waits(cluster, cluster.hold<data::MapCheckRequest>(kPrimaryX, kReplicas),
                 "READ QUORUM WRITE STRONG", {"SET x first", "GET x"});
  });
  tell("segments: different levels share a condition", [&] {
    ScriptedCluster cluster;
    return waits(cluster, cluster.hold<data::Change>(kPrimaryX, kReplicas), "READ ONE WRITE QUORUM",
                 {"SET x first", "GET x"});
  });
}

TEST_CASE("segments: after a timeout only the commands that wrote are uncertain",
          "[sim][stories]") {
  tell("segments: a timeout denies the writes", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect(kPrimaryX);
    cluster.hold<data::Change>(kPrimaryX, kReplicas);
    client.send_pipeline({"INCR x", "GET x", "SETNX x 5", "MULTI", "INCR x", "EXEC"});
    return client.replies() == "-UNCERTAIN, -NOPRIMARY, -NOPRIMARY, OK, QUEUED, -UNCERTAIN";
  });
}

TEST_CASE("segments: close-on-uncertain sends the earlier replies first", "[sim][stories]") {
  tell("segments: close-on-uncertain misses an entry", [] {
    ScriptedCluster cluster({.settings = {{"close-on-uncertain", "yes"}}});
    Connection& client = cluster.connect(kPrimaryX);
    cluster.hold<data::Change>(kPrimaryX, kReplicas);
    client.send_pipeline({"LPOP x", "MULTI", "INCR x", "EXEC", "GET x"});
    return client.replies() == "-NOPRIMARY, OK, QUEUED, closed";
  });
}

TEST_CASE("segments: a later write waits for a segment's writes of a lower rank",
          "[sim][stories]") {
  ScriptedCluster cluster(with_relaxed_order(with_separate_changes()));
  Connection& client = cluster.connect(kPrimaryX);
  const Hold& change = hold_marked_change(cluster);
  client.send_pipeline({"RPUSH a job", "SET x held", "RPUSH a job", "RPUSH y job"});
  cluster.set_primary("x", kReplica1);
  CHECK(cluster.connect().ask("LLEN y") == "0");
  cluster.release(change);
  CHECK(client.replies() == "1, OK, 2, 1");
}

TEST_CASE("segments: an appended write waits for lower ranks in other partitions",
          "[sim][stories]") {
  ScriptedCluster cluster(with_relaxed_order());
  Connection& client = cluster.connect(kPrimaryX);
  const Hold& change = cluster.hold<data::Change>(kPrimaryY, kReplicas);
  client.send_pipeline({"SET y 1", "INCR x", "INCR x", "RPUSH a job", "INCR x", "LLEN a"});
  CHECK(cluster.connect().ask("LLEN a") == "0");
  cluster.release(change);
  CHECK(client.replies() == "OK, 1, 2, 1, 3, 1");
}

// In an unsplit cluster, kSequencer is the primary of all keys.
Setup unsplit(Setup setup = {}) {
  setup.is_unsplit = true;
  return setup;
}

constexpr const char* kPushScript = R"lua("return redis.call('RPUSH', KEYS[1], ARGV[1])")lua";

TEST_CASE("segments: each script runs once wherever the epoch ends", "[sim][stories]") {
  const auto runs_once = [](int survivors) {
    ScriptedCluster cluster(unsplit(with_separate_changes()));
    Connection& client = cluster.connect(kSequencer);
    // EVAL leaves the script in the cache of this node only.
    client.expect(fmt::format("EVAL {} 1 other v", kPushScript), "1");
    const std::string sha1 =
        client.ask(fmt::format("EVAL \"return redis.sha1hex(ARGV[1])\" 0 {}", kPushScript));
    const int segments = client.info_field("request_segments");
    const Hold& hold = hold_marked_change(cluster, kSequencer);
    const auto value = [survivors](int index) { return index == survivors ? "held" : "own"; };
    client.send_pipeline({fmt::format("EVALSHA {} 1 x {}", sha1, value(0)),
                          fmt::format("RPUSH x {}", value(1)),
                          fmt::format("EVAL {} 1 x {}", kPushScript, value(2)),
                          R"lua(EVAL_RO "return redis.call('LLEN', 'x')" 0)lua"});
    cluster.set_primary("b", kReplica1);
    cluster.connect().expect("RPUSH x other other", std::to_string(survivors + 2));
    cluster.release(hold);
    const auto length = [survivors](int index) { return index + (index < survivors ? 1 : 3); };
    return client.replies() == fmt::format("{}, {}, 5, 5", length(0), length(1)) &&
           client.info_field("request_segments") == segments + 1 &&
           client.info_field("request_segments_expanded") == 1;
  };
  tell("segments: a retried script has no body", [&] { return runs_once(0); });
  CHECK(runs_once(1));
  CHECK(runs_once(2));
}

TEST_CASE("segments: a retried script keeps the rules of its user", "[sim][stories]") {
  tell("segments: a retried script has no user", [] {
    ScriptedCluster cluster(unsplit());
    Connection& other = cluster.connect();
    other.expect("ACL SETUSER app on nopass ~x +@all", "OK");
    cluster.run(200);
    Connection& client = cluster.connect(kSequencer);
    client.expect("AUTH app any", "OK");
    const Hold& change = cluster.hold<data::Change>(kSequencer, kReplicas);
    client.send_pipeline(
        {"INCR x",
         R"lua(EVAL "redis.pcall('SET', 'secret', 1) return redis.call('INCR', 'x')" 0)lua"});
    cluster.set_primary("b", kReplica1);
    other.expect("SET x 10", "OK");
    cluster.release(change);
    return client.replies() == "11, 12" && other.ask("EXISTS secret") == "0";
  });
}

TEST_CASE("segments: an appended script waits for an earlier message", "[sim][stories]") {
  tell("segments: a script is admitted like a command", [] {
    ScriptedCluster cluster(unsplit());
    Connection& subscriber = cluster.connect(kSequencer);
    subscriber.ask("SUBSCRIBE c");
    Connection& client = cluster.connect(kSequencer);
    const Hold& change = cluster.hold<data::Change>(kSequencer, kReplicas);
    client.send_pipeline({"MSET x 1 y 1", "PUBLISH c first", "DEL x", "DEL y",
                          R"lua(EVAL "return redis.call('PUBLISH', 'c', 'second')" 0)lua"});
    cluster.release(change);
    const std::string& messages = subscriber.unparsed();
    return client.replies() == "OK, 1, 1, 1, 1" && messages.ends_with("second\r\n") &&
           messages.find("first") != std::string::npos;
  });
}

TEST_CASE("segments: after a timeout only the scripts that wrote are uncertain", "[sim][stories]") {
  ScriptedCluster cluster(unsplit());
  Connection& client = cluster.connect(kSequencer);
  cluster.hold<data::Change>(kSequencer, kReplicas);
  client.send_pipeline({fmt::format("EVAL {} 1 x v", kPushScript),
                        R"lua(EVAL "return redis.call('LLEN', 'x')" 0)lua"});
  CHECK(client.replies() == "-UNCERTAIN, -NOPRIMARY");
}

TEST_CASE("segments: each command counts against the limit of its connection", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect(kPrimaryX);
  Connection& observer = cluster.connect(kPrimaryX);
  const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
  for (int i = 0; i < 7; ++i) client.send_pipeline(std::vector<std::string>(500, "INCR x"));
  CHECK(observer.info_field("open_requests") == server::ReplyQueue::kOpenSlotsMax);
  cluster.release(change);
  CHECK(client.replies().ends_with("3499, 3500"));
  CHECK(observer.info_field("request_segment_commands") == 3500);
  CHECK(observer.info_field("request_segments") < 115);
}

}  // namespace
}  // namespace quoris::sim::stories::segments_test
