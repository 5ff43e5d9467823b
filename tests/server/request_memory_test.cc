#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::request_memory_test {
namespace {

// Its heap consists of the store and the sessions.
struct MeteredNode {
  MeteredNode() {
    node.give_flag("memory-limit", "64mb");
    REQUIRE(node.set("maxmemory", "0"));
    node.host().more_heap_bytes = [this] {
      return node.node().storage().store().memory() +
             node.node().connections().client_memory().total();
    };
  }

  void leave_free(uint64_t bytes) {
    node.host().heap_bytes =
        node.node().storage().budget().ceiling() - node.host().more_heap_bytes() - bytes;
  }

  // Sends all of a SET of 3 MB but its line end.
  void begin_set(TestClient& sender, std::string_view key) {
    const std::string request = TestClient::request_of({"SET", key, std::string(3'000'000, 'x')});
    sender.send_all(std::string_view(request).substr(0, request.size() - 3));
    // After a large read, the session takes nothing more until its next turn.
    if (sender.send("x")) return;
    node.turn();
    REQUIRE(sender.send("x"));
  }

  TestNode node;
  TestClient client = node.connect();
  TestClient other = node.connect();
};

}  // namespace

TEST_CASE("request memory: a large write is refused, but a small delete is not", "[memory]") {
  fails_with("memory: a large request runs without asking");
  MeteredNode metered;
  metered.client.ask({"SET", "key", "old"});
  metered.begin_set(metered.client, "key");
  metered.leave_free(2 * kMiB);
  metered.client.send_all("\r\n");
  CHECK(metered.client.received().starts_with("-OOM"));
  CHECK_THAT(metered.node.log().lines.back(), Catch::Contains("cmd=set"));
  metered.leave_free(0);
  metered.client.send_all("MULTI\r\nSTRLEN key\r\nDEL key\r\nEXEC\r\n");
  CHECK(metered.client.received().ends_with("*2\r\n:3\r\n:1\r\n"));
}

TEST_CASE("request memory: a writer waits for memory that is about to be freed", "[memory]") {
  fails_with("memory: a writer does not wait for draining buffers");
  MeteredNode metered;
  metered.begin_set(metered.client, "a");
  metered.begin_set(metered.other, "b");
  metered.leave_free(4 * kMiB);
  metered.client.send("\r\n");
  metered.other.send("\r\nDBSIZE\r\n");
  metered.other.end_input();
  metered.node.turn();
  CHECK(metered.client.received() == "+OK\r\n");
  metered.node.advance_ms(1);
  CHECK(metered.other.received() == "+OK\r\n:2\r\n");
}

TEST_CASE("request memory: a MULTI loses a queue that does not fit", "[memory]") {
  fails_with("memory: a MULTI queue grows without asking");
  for (const bool is_shed : {false, true}) {
    MeteredNode metered;
    TestClient& client = metered.client;
    client.ask({"MULTI"});
    client.ask({"SET", "a", std::string(3 * kMiB, 'x')});
    metered.begin_set(is_shed ? metered.other : client, "b");
    metered.leave_free(kMiB);
    if (is_shed) {
      metered.other.send_all("\r\n");
      CHECK(metered.other.received() == "+OK\r\n");
    }
    client.send_all(is_shed ? "SET b x\r\n" : "\r\n");
    CHECK(client.received().starts_with("-OOM"));
    CHECK(client.session().memory() < kMiB);
    CHECK(client.ask({"SET", "c", "x"}) == "+QUEUED\r\n");
    CHECK(client.ask({"EXEC"}).starts_with("-EXECABORT Transaction discarded because of: OOM"));
    CHECK(client.ask({"EXISTS", "a", "c"}) == ":0\r\n");
  }
}

}  // namespace quoris::server::request_memory_test
