// Users on one node: every command of the table by every way in, without the right to it; logging
// in; what becomes of connections when rules change.
#include "server/exec/rights/rights.h"

#include <catch2/catch.hpp>
#include <set>
#include <string>
#include <vector>

#include "admin/rows/rows.h"
#include "config/start_users.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::rights_test {
namespace {

using command::Command;
using Request = std::vector<std::string>;

bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

std::string encoded(const Request& request) {
  std::string bytes = fmt::format("*{}\r\n", request.size());
  for (const std::string& word : request) bytes += fmt::format("${}\r\n{}\r\n", word.size(), word);
  return bytes;
}

std::string ask(TestNode& node, TestClient& client, const Request& request) {
  client.send(encoded(request));
  node.turn();
  return client.received();
}

// The command with as many arguments as it needs at least.
Request request_of(const Command& command) {
  Request request;
  if (command.parent != nullptr) request.emplace_back(command.parent->spec->name);
  request.emplace_back(command.spec->name);
  const auto words = static_cast<size_t>(std::abs(command.spec->arity));
  while (request.size() < words) request.emplace_back("1");
  return request;
}

// All that have something to run.
std::vector<const Command*> commands_of(Node& node) {
  std::vector<const Command*> found;
  for (uint32_t i = 0; i < node.runtime().commands().size(); ++i) {
    const Command& command = node.runtime().commands().at(i);
    if (!command.is_container() && !command.has(command::no_auth)) found.push_back(&command);
  }
  return found;
}

TestClient logged_in(TestNode& node, std::initializer_list<std::string_view> rules) {
  TestClient admin = node.connect();
  Request request = {"ACL", "SETUSER", "bob", "reset", "on", "nopass"};
  request.insert(request.end(), rules.begin(), rules.end());
  REQUIRE(ask(node, admin, request) == "+OK\r\n");
  TestClient client = node.connect();
  REQUIRE(client.ask({"AUTH", "bob", "x"}) == "+OK\r\n");
  return client;
}

}  // namespace

TEST_CASE("rights: no command runs without the right to it, at once, in MULTI or in a script",
          "[server][rights]") {
  TestNode node;
  TestClient bob = logged_in(node, {"~*", "&*", "+multi", "+exec", "+discard", "+eval"});
  const std::set<std::string> allowed = {"multi", "exec", "discard", "eval"};
  size_t seen = 0;
  for (const Command* command : commands_of(node.node())) {
    if (allowed.contains(command->full_name)) continue;
    CAPTURE(command->full_name);
    const Request request = request_of(*command);
    const std::string refused = "no permissions to run the '" + command->full_name + "' command";
    const bool is_guarded = command->spec->guard != command::Guard::none;
    const std::string direct = ask(node, bob, request);
    CHECK((has(direct, refused) || (is_guarded && has(direct, "not allowed"))));

    CHECK(ask(node, bob, {"MULTI"}) == "+OK\r\n");
    CHECK(ask(node, bob, request).starts_with("-"));
    CHECK(has(ask(node, bob, {"EXEC"}), "-EXECABORT"));

    Request script = {"EVAL", "return redis.call(unpack(ARGV))", "0"};
    script.insert(script.end(), request.begin(), request.end());
    const std::string by_script = ask(node, bob, script);
    CHECK((has(by_script, "The user executing the script can't run this command or subcommand") ||
           has(by_script, "not allowed from script")));
    ++seen;
  }
  CHECK(seen > 250);
  CHECK(node.node().runtime().stats().keyspace.changes == 0);
}

TEST_CASE("rights: no key is reached without the right to it", "[server][rights]") {
  TestNode node;
  TestClient bob = logged_in(node, {"~mine", "&*", "+@all"});
  size_t seen = 0;
  for (const Command* command : commands_of(node.node())) {
    const Request request = request_of(*command);
    const std::vector<std::string_view> words(request.begin(), request.end());
    const auto keys = command::find_keys(*command, words);
    if (!keys || keys->empty() || command->spec->guard != command::Guard::none) continue;
    CAPTURE(command->full_name);
    CHECK(has(ask(node, bob, request),
              "-NOPERM this user has no permissions to access one of the keys"));
    Request script = {"EVAL", "return redis.call(unpack(ARGV))", "0"};
    script.insert(script.end(), request.begin(), request.end());
    const std::string by_script = ask(node, bob, script);
    CHECK((has(by_script, "can't access at least one of the keys") ||
           has(by_script, "not allowed from script")));
    ++seen;
  }
  CHECK(seen > 120);
  CHECK(ask(node, bob, {"SET", "mine", "1"}) == "+OK\r\n");
  CHECK(has(ask(node, bob, {"CONSISTENCY", "ONE", "GET", "other"}), "-NOPERM"));
  CHECK(has(ask(node, bob, {"SORT", "mine", "BY", "other*"}), "denied due to insufficient ACL"));
}

TEST_CASE("rights: a right that goes between MULTI and EXEC is missed there", "[server][rights]") {
  TestNode node;
  size_t seen = 0;
  for (const Command* command : commands_of(node.node())) {
    TestClient bob = logged_in(node, {"~*", "&*", "+@all"});
    TestClient admin = node.connect();
    CAPTURE(command->full_name);
    ask(node, bob, {"MULTI"});
    if (ask(node, bob, request_of(*command)) != "+QUEUED\r\n") continue;
    REQUIRE(ask(node, admin, {"ACL", "SETUSER", "bob", "-" + command->full_name}) == "+OK\r\n");
    CHECK(has(ask(node, bob, {"EXEC"}),
              "*1\r\n-NOPERM ACLs rules changed between the moment the transaction"));
    ++seen;
  }
  CHECK(seen > 250);
  CHECK(node.node().runtime().stats().keyspace.changes == 0);
}

TEST_CASE("rights: connections follow the rules of their user", "[server][rights]") {
  TestNode node;
  TestClient admin = node.connect();
  const auto is_gone = [&](TestClient& client) { return client.stream().destroyed; };

  SECTION("a subscriber who loses his channel is closed, others stay") {
    TestClient lost = logged_in(node, {"+@all", "&a", "&b*"});
    TestClient stays = logged_in(node, {"+@all", "&a", "&b*"});
    ask(node, lost, {"PSUBSCRIBE", "b*"});
    ask(node, stays, {"SUBSCRIBE", "a"});
    CHECK(ask(node, admin, {"ACL", "SETUSER", "bob", "resetchannels", "&a"}) == "+OK\r\n");
    CHECK(is_gone(lost));
    CHECK_FALSE(is_gone(stays));
  }
  SECTION("so is one who may not look on any more") {
    TestClient monitor = logged_in(node, {"+@all"});
    TestClient keeps = logged_in(node, {"+@all", "~*"});
    ask(node, monitor, {"MONITOR"});
    ask(node, keeps, {"HELLO", "3"});
    ask(node, keeps, {"CLIENT", "TRACKING", "ON"});
    ask(node, admin, {"ACL", "SETUSER", "bob", "-monitor"});
    CHECK(is_gone(monitor));
    CHECK_FALSE(is_gone(keeps));
    ask(node, admin, {"ACL", "SETUSER", "bob", "-client|tracking"});
    CHECK(is_gone(keeps));
  }
  SECTION("and everybody whose user is removed; the one who does it gets his answer") {
    TestClient first = logged_in(node, {"+@all"});
    TestClient second = logged_in(node, {"+@all"});
    CHECK(ask(node, second, {"ACL", "DELUSER", "bob", "nobody"}) == ":1\r\n");
    CHECK(is_gone(first));
    CHECK(second.stream().closed_after_write);
  }
  SECTION("who waits for what he may not have any more is refused when it comes") {
    TestClient refused = logged_in(node, {"+@all", "~*"});
    TestClient served = node.connect();
    ask(node, refused, {"BLPOP", "queue", "0"});
    ask(node, served, {"BLPOP", "queue", "0"});
    ask(node, admin, {"ACL", "SETUSER", "bob", "-blpop"});
    CHECK(ask(node, admin, {"RPUSH", "queue", "a"}) == ":1\r\n");
    CHECK(has(refused.received(), "-NOPERM this user has no permissions to run the 'blpop'"));
    CHECK(served.received() == "*2\r\n$5\r\nqueue\r\n$1\r\na\r\n");
  }
  SECTION("a user who gets all rights is looked at no more") {
    TestClient bob = logged_in(node, {"-@all"});
    CHECK(bob.session().is_limited);
    ask(node, admin, {"ACL", "SETUSER", "bob", "+@all", "~*", "&*"});
    CHECK_FALSE(bob.session().is_limited);
    CHECK_FALSE(admin.session().is_limited);
  }
}

TEST_CASE("rights: `requirepass` is the default user's password", "[server][rights]") {
  TestNode node;
  TestClient early = node.connect();
  REQUIRE(node.set("requirepass", "sesame"));
  TestClient late = node.connect();
  CHECK(early.ask({"PING"}) == "+PONG\r\n");
  CHECK(late.ask({"PING"}).starts_with("-NOAUTH"));
  CHECK(late.ask({"AUTH", "sesame"}) == "+OK\r\n");
  CHECK(late.ask({"ACL", "SETUSER", "default", ">second"}) == "+OK\r\n");
  CHECK(node.connect().ask({"AUTH", "second"}) == "+OK\r\n");
  CHECK(late.ask({"ACL", "SETUSER", "default", "off"}) == "+OK\r\n");
  CHECK(node.connect().ask({"AUTH", "second"}).starts_with("-WRONGPASS"));
  CHECK(late.ask({"PING"}) == "+PONG\r\n");
  REQUIRE(node.set("requirepass", ""));
  CHECK(node.connect().ask({"PING"}).starts_with("-NOAUTH"));  // it is off still
}

TEST_CASE("rates: what comes too fast is refused, but not from administrators",
          "[server][rights]") {
  TestNode node;
  TestClient client = node.connect();
  TestClient boss = logged_in(node, {"+@all", "~*", "&*"});
  CHECK_FALSE(client.session().is_limited);
  REQUIRE(node.set("rate-limit-address", "5"));
  CHECK(client.session().is_limited);
  CHECK_FALSE(boss.session().is_limited);
  for (int i = 0; i < 5; ++i) CHECK(client.ask({"PING"}) == "+PONG\r\n");
  CHECK(client.ask({"PING"}) == "-RATELIMITED retry after 200 ms\r\n");
  CHECK(node.connect().ask({"AUTH", "bob", "x"}).starts_with("-RATELIMITED"));
  CHECK(boss.ask({"PING"}) == "+PONG\r\n");
  CHECK(client.ask({"CONFIG", "GET", "port"}).starts_with("*2"));
  node.advance_ms(200);
  CHECK(client.ask({"PING"}) == "+PONG\r\n");
  CHECK(client.ask({"PING"}).starts_with("-RATELIMITED"));
  CHECK(has(client.ask({"CONFIG", "SET", "rate-limit-address", "0"}), "+OK"));
  CHECK_FALSE(client.session().is_limited);
  CHECK(node.node().runtime().stats().rate_limited == 3);
}

TEST_CASE("rates: a user's own holds for all his connections, and from the moment it is set",
          "[server][rights]") {
  TestNode node;
  TestClient admin = node.connect();
  TestClient bob = logged_in(node, {"+@all", "~*", "&*"});
  TestClient also_bob = node.connect();
  REQUIRE(also_bob.ask({"AUTH", "bob", "x"}) == "+OK\r\n");
  CHECK_FALSE(bob.session().is_limited);
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob", "rate=2"}) == "+OK\r\n");
  CHECK(bob.ask({"PING"}) == "+PONG\r\n");
  CHECK(also_bob.ask({"PING"}) == "+PONG\r\n");
  CHECK(bob.ask({"PING"}) == "-RATELIMITED retry after 500 ms\r\n");
  CHECK(also_bob.ask({"PING"}).starts_with("-RATELIMITED"));
  CHECK(bob.ask({"CONFIG", "GET", "port"}).starts_with("*2"));
  for (int i = 0; i < 10; ++i) CHECK(admin.ask({"PING"}) == "+PONG\r\n");
  // It stands in the place of the one for everybody.
  REQUIRE(node.set("rate-limit-user", "1"));
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob", "-debug", "rate=1000"}) == "+OK\r\n");
  node.advance_ms(1'000);
  for (int i = 0; i < 10; ++i) CHECK(bob.ask({"PING"}) == "+PONG\r\n");
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob", "rate=0"}) == "+OK\r\n");
  node.advance_ms(1'000);
  CHECK(bob.ask({"PING"}) == "+PONG\r\n");
  CHECK(bob.ask({"PING"}).starts_with("-RATELIMITED"));
}

TEST_CASE("rates: a command inside CONSISTENCY or TRACE is one request with it",
          "[server][rights]") {
  TestNode node;
  TestClient bob = logged_in(node, {"+@all", "~*", "&*", "rate=3"});
  CHECK(bob.ask({"CONSISTENCY", "ONE", "SET", "k", "v"}) == "+OK\r\n");
  CHECK(bob.ask({"CONSISTENCY", "ONE", "GET", "k"}) == "$1\r\nv\r\n");
  CHECK(bob.ask({"TRACE", "GET", "k"}).starts_with("*2\r\n$1\r\nv\r\n"));
  CHECK(bob.ask({"CONSISTENCY", "ONE", "GET", "k"}).starts_with("-RATELIMITED"));
  CHECK(node.node().runtime().stats().rate_limited == 1);
}

TEST_CASE("rates: a command that waits for the end of CLIENT PAUSE is counted once",
          "[server][rights]") {
  TestNode node;
  TestClient admin = node.connect();
  TestClient bob = logged_in(node, {"+@all", "~*", "&*", "rate=1"});
  REQUIRE(admin.ask({"CLIENT", "PAUSE", "100"}) == "+OK\r\n");
  CHECK(bob.ask({"PING"}).empty());
  node.advance_ms(200);
  CHECK(bob.received() == "+PONG\r\n");
  CHECK(bob.ask({"PING"}).starts_with("-RATELIMITED"));
}

TEST_CASE("levels: a connection begins with those of its user", "[server][rights]") {
  TestNode node;
  REQUIRE(node.set("consistency", "strong"));
  TestClient admin = node.connect();
  REQUIRE(admin.ask({"ACL", "SETUSER", "eve", "on", "nopass", "+@all"}) == "+OK\r\n");
  TestClient bob = logged_in(node, {"+@all", "consistency=read:one"});
  const auto levels = [&bob] { return bob.session().consistency; };
  CHECK(levels() == Consistency{.read = Level::one, .write = Level::strong});
  CHECK(bob.ask({"CONSISTENCY", "ALL"}) == "+OK\r\n");
  CHECK(levels() == Consistency{.read = Level::all, .write = Level::all});
  CHECK(bob.ask({"HELLO", "2", "AUTH", "bob", "x"}).starts_with("*14"));
  CHECK(levels() == Consistency{.read = Level::one, .write = Level::all});
  // Another user has none: what the client has set itself stays.
  CHECK(bob.ask({"AUTH", "eve", "x"}) == "+OK\r\n");
  CHECK(levels() == Consistency{.read = Level::strong, .write = Level::all});
  CHECK(admin.ask({"ACL", "SETUSER", "default", "consistency=any"}) == "+OK\r\n");
  CHECK(admin.session().consistency == Consistency{.read = Level::strong, .write = Level::strong});
  CHECK(bob.ask({"RESET"}) == "+RESET\r\n");
  CHECK(levels() == Consistency{.read = Level::any, .write = Level::any});
  TestClient other = node.connect();
  CHECK(other.session().consistency.write == Level::any);
}

TEST_CASE("ACL GETUSER: rate and levels are there if the user has them", "[server][rights]") {
  TestNode node;
  TestClient admin = node.connect();
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob"}) == "+OK\r\n");
  const std::string without = admin.ask({"ACL", "GETUSER", "bob"});
  CHECK(without.starts_with("*12\r\n"));
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob", "rate=5", "consistency=all"}) == "+OK\r\n");
  CHECK(admin.ask({"ACL", "GETUSER", "bob"}) ==
        "*16" + without.substr(3) + "$4\r\nrate\r\n:5\r\n$11\r\nconsistency\r\n$3\r\nall\r\n");
  CHECK(has(admin.ask({"ACL", "LIST"}), "user bob off rate=5 consistency=all resetchannels"));
}

TEST_CASE("start users: lines and an ACL file, and what is wrong with them", "[server][rights]") {
  const auto give = [](Settings& settings, std::string name, std::vector<std::string> words) {
    return settings.apply({.name = std::move(name), .words = std::move(words), .where = "test"});
  };
  const ReadFile read = [](const std::string& path) -> Result<std::string> {
    if (path == "./data/users.acl") return std::string("user carol on nopass +get ~a\n");
    if (path == "/broken.acl") return std::string("user carol +nosuch\n");
    return Error{Errc::not_found, path + ": no such file"};
  };
  Settings lines{command_table()};
  REQUIRE(give(lines, "user", {"bob", "on", "+get", "(~a", "+set)"}));
  CHECK_FALSE(give(lines, "user", {"bob"}));
  CHECK_FALSE(give(lines, "user", {"eve", "+nosuch"}));
  REQUIRE(load_users(lines, read));
  CHECK(user_configuration(lines.values()).lines ==
        std::vector<std::string>{"user bob on resetchannels -@all +get (~a resetchannels -@all "
                                 "+set)"});
  REQUIRE(give(lines, "aclfile", {"users.acl"}));
  CHECK_FALSE(load_users(lines, read));

  Settings file{command_table()};
  REQUIRE(give(file, "aclfile", {"users.acl"}));
  CHECK_FALSE(load_users(file, read));
  REQUIRE(give(file, "requirepass", {"secret"}));
  REQUIRE(load_users(file, read));
  CHECK(file.values().users.size() == 1);
  REQUIRE(give(file, "aclfile", {"/broken.acl"}));
  CHECK(has(load_users(file, read).error().message, "/broken.acl:1: Error in applying operation"));
  REQUIRE(give(file, "aclfile", {"missing"}));
  CHECK_FALSE(load_users(file, read));
}

}  // namespace quoris::server::rights_test
