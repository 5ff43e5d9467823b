#include "routing/reply_groups.h"

#include <catch2/catch.hpp>
#include <string>
#include <utility>
#include <vector>

#include "server/exec/node_context.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::reply_groups_test {
namespace {

// A node whose command LATER opens a reply slot and adds it to a group, as a request does.
struct Pipeline {
  static inline Pipeline* current = nullptr;

  static void handle_later(NodeContext& context) {
    const SlotId slot = context.node().connections.replies().open_slot(context.session());
    const uint64_t now_ns = context.node().runtime.env().clock.monotonic_ns();
    ByteChain reply;
    reply.append(std::exchange(current->known_reply, {}));
    current->requests.emplace_back(
        current->groups.join(context.session(), slot, current->open_requests, now_ns, &reply),
        slot);
    context.node().connections.replies().put(slot, std::move(reply));
  }

  static constexpr auto kRows = std::to_array<command::CommandSpec>(
      {{.name = "LATER", .arity = 1, .node_handler = &handle_later}});

  // Sends three commands at once, and lets `took_ms` pass. With a `first_reply`, the first command
  // has run on this node.
  Pipeline(size_t others, uint64_t took_ms, std::string first_reply = {})
      : open_requests(others), known_reply(std::move(first_reply)) {
    current = this;
    client.send("LATER\r\nLATER\r\nLATER\r\n");
    node.turn();
    node.advance_ms(took_ms);
  }

  // Returns what the client has received by the end of the next turn.
  std::string respond(size_t index, std::string reply) {
    groups.fill(requests.at(index).first, requests.at(index).second, std::move(reply));
    node.turn();
    return client.received();
  }

  TestNode node{1, kRows};
  TestClient client = node.connect();
  ReplyGroups groups{node.node().runtime().env(), node.node().connections().replies()};
  size_t open_requests;
  std::string known_reply;
  std::vector<std::pair<ReplyGroups::Handle, SlotId>> requests;
};

constexpr size_t kBusy = 1000;

TEST_CASE("reply groups: a busy node sends a pipeline's replies together", "[replies]") {
  Pipeline f(kBusy, 10);
  CHECK(f.respond(0, ":0\r\n").empty());
  CHECK(f.respond(1, ":1\r\n").empty());
  CHECK(f.respond(2, ":2\r\n") == ":0\r\n:1\r\n:2\r\n");
}

TEST_CASE("reply groups: an idle node delays no reply", "[replies]") {
  Pipeline f(3, 10);
  CHECK(f.respond(0, ":0\r\n") == ":0\r\n");
}

TEST_CASE("reply groups: an error is not delayed", "[replies]") {
  Pipeline f(kBusy, 10);
  CHECK(f.respond(0, "-ERR\r\n") == "-ERR\r\n");
}

TEST_CASE("reply groups: a local error or large reply is not delayed", "[replies]") {
  CHECK(Pipeline(kBusy, 10, "+OK\r\n").respond(0, "").empty());
  const std::string large = '+' + std::string(5000, 'x') + "\r\n";
  for (const std::string& reply : {std::string("-ERR\r\n"), large}) {
    CHECK(Pipeline(kBusy, 10, reply).respond(0, "") == reply);
  }
}

TEST_CASE("reply groups: a reply waits as long as it has taken, and 50 ms at most", "[replies]") {
  const auto [took_ms, delay_ms] = GENERATE(table<uint64_t, uint64_t>({{10, 10}, {2000, 50}}));
  Pipeline f(kBusy, took_ms);
  CHECK(f.respond(0, ":0\r\n").empty());
  f.node.advance_ms(delay_ms - 2);
  CHECK(f.respond(1, ":1\r\n").empty());
  f.node.advance_ms(4);
  f.node.turn();
  CHECK(f.client.received() == ":0\r\n:1\r\n");
  CHECK(f.respond(2, ":2\r\n") == ":2\r\n");
}

}  // namespace
}  // namespace quoris::server::reply_groups_test
