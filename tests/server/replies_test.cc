#include "server/connection/replies.h"

#include <catch2/catch.hpp>

#include "server/exec/node_context.h"
#include "tests/server/durable_machine.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::replies_test {
namespace {

// Slots that LATER has opened_slots, in their order.
std::vector<SlotId> opened_slots;

// LATER [<channel> <message>]: a reply that comes when the test brings it. Publishes the message
// after it has opened_slots its slot.
void handle_later(NodeContext& context) {
  opened_slots.push_back(context.node().connections.replies().open_slot(context.session()));
  if (context.count() < 3) return;
  context.node().exec.pubsub().publish(PubSub::Kind::channel, context.argument(1),
                                       context.argument(2));
}

// BRING <index> <text>: fills a slot of another session within a turn.
void handle_bring(NodeContext& context) {
  ByteChain bytes;
  bytes.append(context.argument(2));
  context.node().connections.replies().fill(
      opened_slots.at(std::stoul(std::string(context.argument(1)))), std::move(bytes));
  context.reply().ok();
}

constexpr auto kLaterRows = std::to_array<command::CommandSpec>({
    {.name = "LATER",
     .arity = -1,
     .flags = command::while_subscribed | command::loading,
     .node_handler = &handle_later},
    {.name = "BRING", .arity = 3, .node_handler = &handle_bring},
});

struct Pipeline {
  Pipeline() { opened_slots.clear(); }

  void fill(size_t index, std::string_view text) {
    ByteChain bytes;
    bytes.append(text);
    node.node().connections().replies().fill(opened_slots.at(index), std::move(bytes));
  }

  // What the client has got when the turn after the filling is over.
  std::string after_fill(size_t index, std::string_view text) {
    fill(index, text);
    node.turn();
    return client.received();
  }

  TestNode node{1, kLaterRows};
  TestClient client = node.connect();
  TestClient other = node.connect();
};

TEST_CASE("replies: what is behind a slot waits for it, what is before it does not", "[replies]") {
  Pipeline f;
  f.client.send("ECHO a\r\nLATER\r\nECHO b\r\nLATER\r\nECHO c\r\n");
  f.node.turn();
  CHECK(f.client.received() == "$1\r\na\r\n");
  CHECK(f.client.ask({"ECHO", "d"}).empty());
  CHECK(f.after_fill(0, "+first\r\n") == "+first\r\n$1\r\nb\r\n");
  CHECK(f.after_fill(1, "+second\r\n") == "+second\r\n$1\r\nc\r\n$1\r\nd\r\n");
  CHECK(f.client.ask({"PING"}) == "+PONG\r\n");
  CHECK(f.client.session().output().queue == nullptr);
}

TEST_CASE("replies: slots are filled in any order, with short and long replies", "[replies]") {
  Pipeline f;
  f.client.send("LATER\r\nLATER\r\nECHO a\r\nLATER\r\n");
  f.node.turn();
  const std::string large(100'000, 'x');
  CHECK(f.after_fill(2, "+third\r\n").empty());
  CHECK(f.after_fill(1, large).empty());
  CHECK(f.after_fill(0, "") == large + "$1\r\na\r\n+third\r\n");
}

TEST_CASE("replies: a slot that is filled in the turn that opened_slots it leaves with the turn",
          "[replies]") {
  Pipeline f;
  f.client.send("LATER\r\nPING\r\n");
  f.other.send("BRING 0 +now\r\n");
  f.node.node().run_turn();
  CHECK(f.client.received() == "+now+PONG\r\n");
}

TEST_CASE("replies: with close-on-uncertain the connection ends where the error would stand",
          "[replies]") {
  Pipeline f;
  const std::string_view error = "-UNCERTAIN the primary was lost\r\n";
  const auto fail = [&](size_t index) {
    f.node.node().connections().replies().fill(opened_slots.at(index), error);
    f.node.turn();
  };
  f.client.send("LATER\r\n");
  f.node.turn();
  fail(0);
  CHECK(f.client.received() == error);
  CHECK(f.other.ask({"CONFIG", "SET", "close-on-uncertain", "yes"}) == "+OK\r\n");
  f.client.send("LATER\r\nLATER\r\nPING\r\nLATER\r\n");
  f.node.turn();
  fail(2);
  // What comes before it is still answered.
  CHECK_FALSE(f.client.stream().destroyed);
  f.fill(3, "+late\r\n");
  CHECK(f.after_fill(1, "+first\r\n") == "+first\r\n");
  CHECK(f.client.stream().destroyed);
  // One that wants no replies misses none.
  f.other.send("CLIENT REPLY OFF\r\nLATER\r\nCLIENT REPLY ON\r\n");
  f.node.turn();
  fail(4);
  CHECK(f.other.received() == "+OK\r\n");
}

TEST_CASE("replies: close-on-uncertain takes no reply back that is on its way", "[replies]") {
  Pipeline f;
  CHECK(f.other.ask({"CONFIG", "SET", "close-on-uncertain", "yes"}) == "+OK\r\n");
  f.client.stream().takes_nothing = true;
  f.client.send("ECHO a\r\nLATER\r\n");
  f.node.turn();
  f.node.node().connections().replies().fill(opened_slots.at(0),
                                             "-UNCERTAIN the primary was lost\r\n");
  f.node.turn();
  CHECK_FALSE(f.client.stream().destroyed);
  CHECK(f.client.stream().closed_after_write);
}

TEST_CASE("replies: a slot of a session that has gone is filled without harm", "[replies]") {
  Pipeline f;
  TestClient killed = f.node.connect();
  f.client.send("LATER\r\n");
  killed.send("LATER\r\nLATER\r\n");
  f.node.turn();
  f.client.hang_up();
  // In the turn that closes it, and afterwards.
  f.other.send("CLIENT KILL ID 3\r\nBRING 1 x\r\n");
  f.node.turn();
  CHECK(f.other.received() == ":1\r\n+OK\r\n");
  CHECK(killed.stream().destroyed);
  CHECK(killed.received().empty());
  f.fill(0, "late");
  f.fill(2, "late");
  f.node.turn();
  CHECK(f.other.ask({"PING"}) == "+PONG\r\n");
}

TEST_CASE("replies: a client that hung up gets nothing from the slots of its commands",
          "[replies]") {
  Pipeline f;
  REQUIRE(f.node.settings().apply({.name = "enable-debug-command",
                                   .words = {"yes"},
                                   .source = SettingSource::flag,
                                   .where = "test"}));
  f.client.send("LATER\r\nDEBUG SLEEP 0.001\r\nLATER\r\nDEBUG SLEEP 0.001\r\n");
  f.client.hang_up();
  f.node.node().run_turn();
  REQUIRE(opened_slots.size() == 1);
  f.other.send("BRING 0 x\r\nBRING 1 x\r\n");
  f.node.turn();
  CHECK(opened_slots.size() == 2);
  CHECK(f.other.received() == "+OK\r\n+OK\r\n");
  CHECK(f.client.received().empty());
}

TEST_CASE("replies: QUIT closes when the slots before it are filled", "[replies]") {
  Pipeline f;
  f.client.send("LATER\r\nLATER\r\nQUIT\r\nPING\r\n");
  f.node.turn();
  CHECK(f.after_fill(1, "+b\r\n").empty());
  CHECK_FALSE(f.client.stream().closed_after_write);
  CHECK(f.after_fill(0, "+a\r\n") == "+a\r\n+b\r\n+OK\r\n");
  CHECK(f.client.stream().closed_after_write);
}

TEST_CASE("replies: a session with too many open slots waits, reads nothing and loses nothing",
          "[replies]") {
  Pipeline f;
  constexpr size_t kMax = ReplyQueue::kOpenSlotsMax;
  constexpr size_t kAll = 3 * kMax;
  std::string requests;
  for (size_t i = 0; i < kAll; ++i) requests += fmt::format("LATER\r\nECHO {}\r\n", i);
  REQUIRE(f.client.send(requests));
  f.node.turn();
  CHECK(opened_slots.size() == kMax);
  CHECK(f.client.session().is_waiting());
  CHECK_FALSE(f.client.send("PING\r\n"));
  f.node.turn();
  CHECK_FALSE(f.node.node().wants_turn());

  // Not the first one: nothing leaves, but there is room for another.
  CHECK(f.after_fill(1, "+1\r\n").empty());
  CHECK(opened_slots.size() == kMax + 1);
  std::string received;
  for (size_t i = 0; i < kAll; ++i) {
    REQUIRE(i < opened_slots.size());
    if (i != 1) received += f.after_fill(i, fmt::format("+{}\r\n", i));
  }
  std::string expected;
  for (size_t i = 0; i < kAll; ++i) {
    const std::string number = std::to_string(i);
    expected += fmt::format("+{}\r\n${}\r\n{}\r\n", number, number.size(), number);
  }
  CHECK(received == expected);
  CHECK(f.client.ask({"PING"}) == "+PONG\r\n");
}

TEST_CASE("replies: a session goes on in order when a slot is filled in the turn that stopped it",
          "[replies]") {
  Pipeline f;
  std::string requests;
  for (size_t i = 0; i < ReplyQueue::kOpenSlotsMax; ++i) requests += "LATER\r\n";
  // The last LATER and what follows it are of one batch, which ends with BRING.
  f.client.send("PING\r\n" + requests + "ECHO a\r\nECHO b\r\n");
  f.other.send("BRING 0 +x\r\n");
  f.node.turn();
  CHECK(f.client.received() == "+PONG\r\n+x");
  for (size_t i = 1; i < opened_slots.size(); ++i) f.fill(i, "");
  f.node.turn();
  CHECK(f.client.received() == "$1\r\na\r\n$1\r\nb\r\n");
}

TEST_CASE("replies: a session with too many bytes behind an open slot waits", "[replies]") {
  Pipeline f;
  const std::string large(ReplyQueue::kMemoryMax, 'x');
  REQUIRE(f.other.ask({"SET", "k", large}) == "+OK\r\n");
  f.client.send("LATER\r\nGET k\r\n");
  f.node.turn();
  CHECK(f.client.session().is_waiting());
  CHECK_FALSE(f.client.send("PING\r\n"));
  f.node.turn();
  CHECK(f.after_fill(0, "+a\r\n") == fmt::format("+a\r\n${}\r\n{}\r\n", large.size(), large));
  CHECK(f.client.ask({"PING"}) == "+PONG\r\n");
}

TEST_CASE("replies: what a muted session's slot is filled with is dropped", "[replies]") {
  Pipeline f;
  f.client.send("CLIENT REPLY SKIP\r\nLATER\r\nLATER\r\nPING\r\n");
  f.node.turn();
  CHECK(f.after_fill(0, "+skipped\r\n").empty());
  CHECK(f.after_fill(1, "+a\r\n") == "+a\r\n+PONG\r\n");
  f.client.send("CLIENT REPLY OFF\r\nLATER\r\nPING\r\nCLIENT REPLY ON\r\n");
  f.node.turn();
  CHECK(f.after_fill(2, "+off\r\n") == "+OK\r\n");
}

TEST_CASE("replies: a subscriber's messages come before the slot of the command that sent them",
          "[replies]") {
  Pipeline f;
  f.client.ask({"HELLO", "3"});
  f.client.ask({"SUBSCRIBE", "c"});
  const auto message = [](std::string_view text) {
    return fmt::format(">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n{}\r\n", text);
  };
  f.client.send("ECHO a\r\nLATER c 1\r\nECHO b\r\nPUBLISH c 2\r\n");
  f.node.turn();
  CHECK(f.client.received() == "$1\r\na\r\n" + message("1"));
  CHECK(f.other.ask({"PUBLISH", "c", "3"}) == ":1\r\n");
  CHECK(f.after_fill(0, "+late\r\n") ==
        "+late\r\n$1\r\nb\r\n" + message("2") + ":1\r\n" + message("3"));
}

TEST_CASE("replies: lines of MONITOR wait behind an open slot", "[replies]") {
  Pipeline f;
  f.client.ask({"MONITOR"});
  f.client.ask({"LATER"});
  f.other.ask({"ECHO", "x"});
  CHECK(f.client.received().empty());
  const std::string received = f.after_fill(0, "+late\r\n");
  CHECK(received.starts_with("+late\r\n+"));
  CHECK(received.ends_with("\"ECHO\" \"x\"\r\n"));
}

TEST_CASE("replies: a slot within EXEC takes its place in the array", "[replies]") {
  Pipeline f;
  f.client.send("MULTI\r\nECHO a\r\nLATER\r\nECHO b\r\nEXEC\r\nPING\r\n");
  f.node.turn();
  CHECK(f.client.received() == "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n$1\r\na\r\n");
  CHECK(f.after_fill(0, "+late\r\n") == "+late\r\n$1\r\nb\r\n+PONG\r\n");
}

TEST_CASE("replies: `timeout` spares a session that waits for a reply", "[replies]") {
  Pipeline f;
  REQUIRE(f.node.set("timeout", "1"));
  f.client.ask({"LATER"});
  f.node.advance_ms(5'000);
  CHECK_FALSE(f.client.stream().destroyed);
  CHECK(f.other.stream().destroyed);
  CHECK(f.after_fill(0, "+late\r\n") == "+late\r\n");
  f.node.advance_ms(5'000);
  CHECK(f.client.stream().destroyed);
}

TEST_CASE("replies: a slot costs a hundred bytes, filled or not", "[replies]") {
  Pipeline f;
  constexpr size_t kSlots = 64;
  std::string requests;
  for (size_t i = 0; i < kSlots; ++i) requests += "LATER\r\n";
  const size_t idle = f.client.session().memory();
  f.client.send(requests);
  f.node.turn();
  CHECK(f.client.session().memory() - idle < kSlots * 100);
  for (size_t i = 1; i < kSlots; ++i) f.fill(i, "+OK\r\n");
  f.node.turn();
  CHECK(f.client.session().memory() - idle < kSlots * 100);
  f.fill(0, "");
  f.node.turn();
  CHECK(f.client.session().memory() == idle);
}

TEST_CASE("replies: slots and the log hold each other's replies back", "[replies]") {
  opened_slots.clear();
  DurableMachine machine;
  machine.more_commands = kLaterRows;
  machine.set("appendfsync", "always");
  REQUIRE(machine.start());
  constexpr uint64_t kLongerThanSync = 500;
  auto client = machine.connect();
  const auto fill = [&](size_t index) {
    ByteChain bytes;
    bytes.append("+late\r\n");
    machine.node().connections().replies().fill(opened_slots.at(index), std::move(bytes));
    machine.turn();
  };

  // A filled slot behind a reply that waits for the log.
  machine.send(client, {"SET", "a", "1"});
  machine.send(client, {"LATER"});
  machine.turn();
  fill(0);
  CHECK(client.received().empty());
  machine.advance_ms(kLongerThanSync);
  CHECK(client.received() == "+OK\r\n+late\r\n");

  // A reply that waits for the log behind an open slot, and then for the log alone.
  machine.send(client, {"LATER"});
  machine.send(client, {"SET", "a", "2"});
  machine.turn();
  machine.advance_ms(kLongerThanSync);
  CHECK(client.received().empty());
  fill(1);
  CHECK(client.received() == "+late\r\n+OK\r\n");
  machine.send(client, {"LATER"});
  machine.send(client, {"SET", "a", "3"});
  machine.turn();
  fill(2);
  CHECK(client.received() == "+late\r\n");
  machine.advance_ms(kLongerThanSync);
  CHECK(client.received() == "+OK\r\n");

  // A slot that tells of a change itself.
  auto writer = machine.connect();
  machine.send(client, {"LATER"});
  machine.send(writer, {"SET", "a", "4"});
  machine.node().run_turn();
  machine.send(writer, {"SET", "a", "5"});
  machine.node().connections().replies().await_log(opened_slots.at(3), Durability::kThisTurn);
  fill(3);
  CHECK(client.received().empty());
  machine.advance_ms(kLongerThanSync);
  CHECK(client.received() == "+late\r\n");
}

TEST_CASE("replies: a subscriber's EXEC that subscribes is given up as one reply", "[replies]") {
  DurableMachine machine;
  machine.set("appendfsync", "always");
  REQUIRE(machine.start());
  auto client = machine.connect();
  REQUIRE_FALSE(machine.ask(client, {"HELLO", "3"}).empty());
  REQUIRE_FALSE(machine.ask(client, {"SUBSCRIBE", "c"}).empty());
  machine.disk().fail(sim::SimDisk::Operation::sync, {.code = Errc::io, .count = 1'000});
  machine.send(client, {"SET", "a", "1"});
  machine.send(client, {"PING"});
  machine.send(client, {"MULTI"});
  machine.send(client, {"SUBSCRIBE", "d"});
  machine.send(client, {"INCR", "a"});
  machine.send(client, {"EXEC"});
  machine.send(client, {"PING"});
  machine.turn();
  REQUIRE(client.received().empty());
  machine.advance_ms(2'100);
  const std::string received = client.received();
  const std::string error = received.substr(0, received.find('\n') + 1);
  CHECK(error.starts_with("-UNCERTAIN "));
  CHECK(received == error + "+PONG\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n" + error + "+PONG\r\n");
}

}  // namespace
}  // namespace quoris::server::replies_test
