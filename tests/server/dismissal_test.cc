#include "server/connection/dismissal.h"

#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::dismissal_test {
namespace {

struct Dismissed {
  TestNode node;
  TestClient client = node.connect();
  TestClient other = node.connect();

  void dismiss() { node.node().connections().clients().dismiss(client.session()); }

  void run(uint64_t ms) {
    for (uint64_t i = 0; i < ms; ++i) node.advance_ms(1);
  }

  [[nodiscard]] bool is_closed() { return client.stream().closed_after_write; }

  [[nodiscard]] Dismissal::Progress progress() {
    return node.node().connections().clients().dismissal().progress();
  }
};

TEST_CASE_METHOD(Dismissed, "dismissal: a pipeline that is arriving runs whole", "[server]") {
  client.send("INCR n\r\n");
  dismiss();
  for (int i = 0; i < 3; ++i) {
    run(30);
    client.send("INCR n\r\n");
  }
  run(30);
  CHECK(client.received() == ":1\r\n:2\r\n:3\r\n");  // the last reply would start the next pipeline
  run(50);
  CHECK(client.received() == ":4\r\n");
  CHECK(is_closed());
  client.send("INCR n\r\n");
  CHECK(other.ask({"GET", "n"}) == "$1\r\n4\r\n");
}

TEST_CASE_METHOD(Dismissed, "dismissal: a standalone node answers a pipeline before it stops",
                 "[server]") {
  client.send("INCR n\r\n");
  node.node().shutdown({}, [] {});
  run(30);
  client.send("INCR n\r\n");
  run(100);
  CHECK(client.received() == ":1\r\n:2\r\n");
  CHECK(is_closed());
  CHECK(node.edge().stopped_with == -1);
  client.hang_up();
  other.hang_up();
  run(30);
  CHECK(node.edge().stopped_with == 0);
}

TEST_CASE_METHOD(Dismissed, "dismissal: idle clients don't delay a standalone node's stop",
                 "[server]") {
  run(1'000);
  node.node().shutdown({}, [] {});
  run(2);
  CHECK(is_closed());
  CHECK(node.edge().stopped_with == 0);
}

TEST_CASE_METHOD(Dismissed, "dismissal: a transaction gets its replies at once", "[server]") {
  client.ask({"WATCH", "n"});
  dismiss();
  CHECK(client.ask({"MULTI"}) == "+OK\r\n");
  run(100);
  CHECK(client.ask({"INCR", "n"}) == "+QUEUED\r\n");
  client.send("EXEC\r\n");
  run(80);
  CHECK(client.received() == "*1\r\n:1\r\n");
  CHECK(is_closed());
}

TEST_CASE_METHOD(Dismissed, "dismissal: a client that never pauses gets all replies", "[server]") {
  dismiss();
  for (int i = 0; i < 250; ++i) {
    client.send("RPUSH list x\r\n");
    run(1);
  }
  CHECK(is_closed());
  const auto replies = std::ranges::count(client.received(), ':');
  CHECK(other.ask({"LLEN", "list"}) == fmt::format(":{}\r\n", replies));
}

TEST_CASE_METHOD(Dismissed, "dismissal: an idle worker is withdrawn at once", "[server]") {
  client.ask({"BLPOP", "jobs", "0"});
  run(1'000);
  dismiss();
  run(1);
  CHECK(is_closed());
  CHECK(progress() == Dismissal::Progress::done);
  other.ask({"RPUSH", "jobs", "1"});
  CHECK(other.ask({"LLEN", "jobs"}) == ":1\r\n");
  CHECK(client.received().empty());
}

TEST_CASE_METHOD(Dismissed, "dismissal: a client that stays is awaited briefly", "[server]") {
  client.ask({"PING"});
  dismiss();
  run(100);
  CHECK(progress() == Dismissal::Progress::closing);
  run(300);
  CHECK(progress() == Dismissal::Progress::done);
  CHECK_FALSE(client.stream().destroyed);
  run(2'000);
  CHECK(client.stream().destroyed);
}

TEST_CASE_METHOD(Dismissed, "dismissal: a client is closed once it stops reading", "[server]") {
  client.ask({"PING"});
  client.stream().stuck = 2;
  dismiss();
  run(100);
  node.advance_ms(20'000);
  client.stream().stuck = 1;
  run(20);
  node.advance_ms(20'000);
  CHECK_FALSE(client.stream().destroyed);
  node.advance_ms(11'000);
  run(20);
  CHECK(client.stream().destroyed);
  CHECK(progress() == Dismissal::Progress::done);
}

TEST_CASE("dismissal: a stop waits until the kernel has delivered the replies", "[server]") {
  fails_with("dismissal: the kernel's send queue counts as delivered");
  Dismissed f;
  f.client.ask({"INCR", "n"});
  f.client.stream().send_queue = 4;
  f.node.node().shutdown({}, [] {});
  f.run(10'000);
  REQUIRE(f.node.edge().stopped_with == -1);
  CHECK(f.progress() == Dismissal::Progress::answering);
  CHECK_FALSE(f.client.stream().destroyed);
  f.client.stream().send_queue = 0;
  f.run(20);
  CHECK(f.node.edge().stopped_with == 0);
}

TEST_CASE_METHOD(Dismissed, "dismissal: a reader that never finishes delays a stop by 30 s",
                 "[server]") {
  client.ask({"INCR", "n"});
  client.stream().send_queue = 1'000;
  node.node().shutdown({}, [] {});
  for (int second = 0; second < 35; ++second) {
    if (second <= 30) REQUIRE(node.edge().stopped_with == -1);
    --client.stream().send_queue;
    node.advance_ms(1'000);
  }
  CHECK(node.edge().stopped_with == 0);
}

TEST_CASE_METHOD(Dismissed, "dismissal: a stop awaits no subscriber or silent idle client",
                 "[server]") {
  other.ask({"SUBSCRIBE", "news"});
  other.stream().send_queue = 1'000;
  run(1'000);
  node.node().shutdown({}, [] {});
  run(1);
  REQUIRE(is_closed());
  client.stream().send_queue = 1;  // the end of the stream
  run(500);
  CHECK(node.edge().stopped_with == 0);
}

TEST_CASE_METHOD(Dismissed, "dismissal: a held client that hangs up runs nothing", "[server]") {
  ClientPause& pause = node.node().connections().client_pause();
  pause.hold_new_clients();
  TestClient patient = node.connect();
  TestClient impatient = node.connect();
  CHECK(patient.ask({"PING"}) == "+PONG\r\n");
  CHECK(patient.ask({"INCR", "n"}).empty());
  CHECK(impatient.ask({"INCR", "n"}).empty());
  CHECK(other.ask({"INCR", "n"}) == ":1\r\n");
  impatient.end_input();
  pause.end_hold();
  node.turn();
  CHECK(patient.received() == ":2\r\n");
  CHECK(other.ask({"INCR", "n"}) == ":3\r\n");
}

}  // namespace
}  // namespace quoris::server::dismissal_test
