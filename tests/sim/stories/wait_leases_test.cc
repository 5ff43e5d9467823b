// Blocked clients that wait for long: docs/internals/notifications.md, "Leases".
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>

#include "routing/blocking/fault_points.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::wait_leases_test {
namespace {

// Long enough for a check, and for the polls that follow it.
constexpr uint64_t kCheckMs = 1'200;

Connection& idle_client(ScriptedCluster& cluster, const std::string& command) {
  Connection& client = cluster.connect();
  client.send(command);
  cluster.run(2 * kCheckMs);
  return client;
}

// Returns " {x}0 {x}1 ..." for the pattern " {{x}}{}".
std::string repeated(std::string_view pattern, int count) {
  std::string words;
  for (int i = 0; i < count; ++i) words += fmt::format(fmt::runtime(pattern), i);
  return words;
}

TEST_CASE("wait leases: idle clients send no requests", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& producer = cluster.connect(kPrimaryX);
  producer.expect("XGROUP CREATE {x}group g $ MKSTREAM", "OK");
  Connection& worker = idle_client(cluster, "BLPOP" + repeated(" {{x}}list{}", 300) + " 0");
  Connection& spanning = idle_client(cluster, "BLMPOP 0 2 y x LEFT");
  Connection& consumer = idle_client(cluster, "XREADGROUP GROUP g c BLOCK 0 STREAMS {x}group >");
  Connection& reader = idle_client(
      cluster, "XREAD BLOCK 0 STREAMS" + repeated(" {{x}}stream{}", 300) + repeated(" 0-{}", 300));
  const Hold& requests = cluster.hold<data::Request>(kCoordinator, {kPrimaryX, kPrimaryY});
  cluster.run(8'000);
  CHECK_FALSE(requests.has_matched);

  producer.expect("RPUSH {x}list299 job", "1");
  cluster.release(requests);
  CHECK(worker.unparsed().ends_with("job\r\n"));
  producer.expect("RPUSH x job", "1");
  producer.expect("XADD {x}group 1-1 field job", "1-1");
  producer.expect("XADD {x}stream77 0-77 field old", "0-77");
  producer.expect("XADD {x}stream77 0-78 field job", "0-78");
  cluster.run(100);
  for (const Connection* const one : {&spanning, &consumer, &reader}) {
    CHECK(one->unparsed().ends_with("job\r\n"));
  }
}

TEST_CASE("wait leases: a check reveals a lost wake-up", "[sim][stories]") {
  tell("waits: a later notice hides a gap", [] {
    ScriptedCluster cluster;
    Connection& producer = cluster.connect(kPrimaryX);
    Connection& worker = idle_client(cluster, "BLPOP x 0");
    Connection& reader = idle_client(
        cluster, "XREAD BLOCK 0 STREAMS" + repeated(" {{x}}s{}", 40) + repeated(" $", 40));
    Connection& later = idle_client(cluster, "XREAD BLOCK 0 STREAMS {x}later $");
    cluster.with_fault_point(server::kLostNoticePoint, [&] {
      producer.expect("RPUSH x job", "1");
      producer.expect("XADD {x}s39 1-1 field job", "1-1");
      cluster.run(400);  // the offers are lost too
    });
    REQUIRE_FALSE(reader.has_reply());
    producer.expect("XADD {x}later 1-1 field job", "1-1");
    cluster.run(kCheckMs);
    return later.has_reply() && worker.has_reply() && reader.has_reply();
  });
}

TEST_CASE("wait leases: a node registers again after its lease has ended", "[sim][stories]") {
  tell("waits: a lease never ends", [] {
    ScriptedCluster cluster;
    Connection& worker = idle_client(cluster, "BLPOP x 0");
    cluster.world().machine(kCoordinator).pause();
    cluster.run(6'000);
    cluster.world().machine(kCoordinator).resume();
    cluster.run(3 * kCheckMs);
    cluster.connect(kPrimaryX).expect("RPUSH x job", "1");
    cluster.run(100);
    return worker.unparsed().ends_with("job\r\n");
  });
}

TEST_CASE("wait leases: a wait follows its key to each new primary", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& worker = idle_client(cluster, "BLPOP x 0");
  for (const Role primary : {kReplica2, kReplica1, kPrimaryX}) {
    cluster.set_primary("x", primary);
    cluster.run(2 * kCheckMs);
  }
  cluster.connect(kPrimaryX).expect("RPUSH x job", "1");
  cluster.run();
  CHECK(worker.unparsed().ends_with("job\r\n"));
}

TEST_CASE("wait leases: a flush ends the wait of a consumer", "[sim][stories]") {
  tell("waits: a flush is not reported", [] {
    ScriptedCluster cluster;
    Connection& admin = cluster.connect(kPrimaryX);
    admin.expect("XGROUP CREATE x g $ MKSTREAM", "OK");
    Connection& consumer = idle_client(cluster, "XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
    admin.expect("FLUSHALL", "OK");
    cluster.run(kCheckMs);
    return consumer.unparsed().starts_with("-NOGROUP");
  });
}

TEST_CASE("wait leases: a hint that replaces a stream ends the wait of a consumer",
          "[sim][stories]") {
  tell("waits: a hint wakes nobody", [] {
    ScriptedCluster cluster({.needs_hints = true});
    Connection& admin = cluster.connect();
    admin.expect("XGROUP CREATE x g $ MKSTREAM", "OK");
    Connection& consumer = idle_client(cluster, "XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
    admin.expect("CONSISTENCY ANY SET x text", "OK");
    cluster.run(kCheckMs);
    return consumer.unparsed().starts_with("-WRONGTYPE");
  });
}

TEST_CASE("wait leases: a reader wakes although pops of its node await the same key",
          "[sim][stories]") {
  tell("waits: a reader awaits an offer", [] {
    ScriptedCluster cluster;
    cluster.connect(kReplica1).send("BLPOP x 0");
    cluster.connect().send("BLPOP x 0");
    Connection& reader = idle_client(cluster, "XREAD BLOCK 0 STREAMS x 0");
    cluster.connect(kPrimaryX).expect("XADD x 1-1 field job", "1-1");
    cluster.run(kCheckMs);
    return reader.has_reply();
  });
}

}  // namespace
}  // namespace quoris::sim::stories::wait_leases_test
