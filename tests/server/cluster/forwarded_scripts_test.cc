// EVALSHA whose primary is another node, which may not have the script.
#include <catch2/catch.hpp>

#include "routing/inline_scripts.h"
#include "script/sha1.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::forwarded_scripts_test {
namespace {

using Words = std::vector<std::string_view>;

constexpr std::string_view kIncrement = "return redis.call('INCR', KEYS[1])";

// Loads the script at node 0 only, bypassing SCRIPT LOAD, and returns its SHA-1.
std::string load(Members& members, const std::string& body) {
  REQUIRE(members.machine(0).node().exec().scripts().engine().load(body, true));
  return script::sha1_hex(body);
}

std::string numbers(int first, int last) {
  std::string replies;
  for (int i = first; i <= last; ++i) replies += ':' + std::to_string(i) + "\r\n";
  return replies;
}

}  // namespace

TEST_CASE("forwarded scripts: the primary needs no script of its own", "[server]") {
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  const std::string key = members.key_led_by(1);
  const std::string sha1 = load(members, std::string(kIncrement));
  const auto flush_primary = [&] { members.machine(1).node().exec().scripts().flush(); };
  CHECK(members.ask(0, {"EVALSHA", sha1, "1", key}) == ":1\r\n");
  flush_primary();
  CHECK(members.ask(0, {"EVALSHA", to_upper(sha1), "1", key}) == ":2\r\n");
  CHECK(has(members.ask(1, {"INFO", "commandstats"}), "cmdstat_evalsha:calls=2,"));
  CHECK(members.ask(0, {"EVALSHA", std::string(40, 'a'), "1", key}).starts_with("-NOSCRIPT"));

  flush_primary();
  const std::string reader = load(members, "return redis.call('GET', KEYS[1])");
  DurableMachine::Client client = machine.connect();
  machine.send(client, {"MULTI"});
  machine.send(client, {"EVALSHA", sha1, "1", key});
  machine.send(client, {"EVALSHA_RO", reader, "1", key});
  machine.send(client, {"EVALSHA", sha1, "1", key});
  machine.send(client, {"EXEC"});
  machine.turn();
  members.run(100);
  CHECK_THAT(client.received(), Catch::EndsWith("*3\r\n:3\r\n$1\r\n3\r\n:4\r\n"));

  // This one exceeds the dictionary.
  const std::string huge = load(members, std::string(kIncrement) + std::string(2 << 20, ' '));
  CHECK(members.ask(0, {"EVALSHA", huge, "1", key}) == ":5\r\n");
  CHECK(has(members.ask(1, {"INFO", "commandstats"}), "cmdstat_eval:calls=1,"));

  // The first line counts before the primary has compiled the script.
  const std::string writer = load(members, "#!lua\nreturn 1");
  REQUIRE(members.ask(0, {"CONFIG", "SET", "min-replicas-to-write", "5"}) == "+OK\r\n");
  members.run(100);
  CHECK(members.ask(0, {"EVALSHA", writer, "1", key}).starts_with("-NOREPLICAS"));
  CHECK(has(members.ask(1, {"SCRIPT", "EXISTS", writer}), ":0"));
}

TEST_CASE("forwarded scripts: retries and restarted nodes have the script", "[server]") {
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  const std::string key = members.key_led_by(1);
  const std::string sha1 = load(members, std::string(kIncrement));
  REQUIRE(members.ask(0, {"EVALSHA", sha1, "1", key}) == ":1\r\n");

  DurableMachine::Client client = machine.connect();
  for (int i = 0; i < 3; ++i) machine.send(client, {"EVALSHA", sha1, "1", key});
  machine.send(client, {"SCRIPT", "FLUSH"});
  machine.turn();
  members.kill(1);
  REQUIRE(members.run_until([&] { return has(client.record->received, "+OK"); }));
  CHECK(client.received() == numbers(2, 4) + "+OK\r\n");

  // The old process had the script in its dictionary.
  REQUIRE(members.begin_life(1));
  const auto leads_again = [&] {
    const SharedData* const data = members.machine(1).node().shared_data();
    for (uint16_t i = 0; data != nullptr && i < ThreeMembers::kPartitions; ++i) {
      if (data->is_led_here(DbIndex{i})) return true;
    }
    return false;
  };
  REQUIRE(members.run_until(leads_again, 60'000));
  load(members, std::string(kIncrement));
  const std::string other = '{' + members.key_led_by(1) + '}';
  CHECK(members.ask(0, {"EVALSHA", sha1, "1", other}) == ":1\r\n");
}

TEST_CASE("forwarded scripts: an inlined script is an EVAL with the body", "[server]") {
  const ForwardedCaller caller("address", "name");
  const auto traced_transaction = [&](const std::vector<Words>& commands) {
    RemoteRequestWriter writer(RemoteRequestKind::transaction, caller);
    writer.number(1);
    writer.word("watched");
    writer.number(7);
    for (const Words& words : commands) writer.words(words);
    std::string content = writer.take();
    add_trace(content, 9);
    return content;
  };
  const Attachments scripts = {
      std::make_shared<const Attachment>(Attachment{.name = "ab", .bytes = "return 1"})};
  const std::string by_hash = traced_transaction(
      {{"evalsha", "AB", "0"}, {"GET", "ab"}, {"EVALSHA", "cd", "0"}, {"EVALSHA_RO", "ab", "0"}});
  CHECK(inline_scripts(by_hash, scripts) == traced_transaction({{"EVAL", "return 1", "0"},
                                                                {"GET", "ab"},
                                                                {"EVALSHA", "cd", "0"},
                                                                {"EVAL_RO", "return 1", "0"}}));
}

}  // namespace quoris::server::forwarded_scripts_test
