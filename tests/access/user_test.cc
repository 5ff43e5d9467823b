#include "access/user.h"

#include <catch2/catch.hpp>

#include "tests/access/rules_fixture.h"

namespace quoris::access::user_test {

TEST_CASE("user: a new one is off and may do nothing", "[access]") {
  const User user = user_with({});
  CHECK(user.describe() == "off resetchannels -@all");
  CHECK_FALSE(user.may_log_in(""));
  CHECK(verdict(user, {"GET", "k"}) == "command");
  CHECK(verdict(user, {"AUTH", "x"}) == "OK");  // or nobody could log in as somebody else
  CHECK(User::make_default({.commands = test_commands()}).describe() == "on nopass ~* &* +@all");
}

TEST_CASE("user: passwords are kept as hashes, and any of them fits", "[access]") {
  User user = user_with({"on", ">one", ">two"});
  CHECK(user.may_log_in("one"));
  CHECK(user.may_log_in("two"));
  CHECK_FALSE(user.may_log_in("three"));
  CHECK(user.password_hashes()[0] ==
        "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed");
  CHECK(apply(user, {"<one"}) == "OK");
  CHECK_FALSE(user.may_log_in("one"));
  CHECK(apply(user, {"<one"}) ==
        "Error in ACL SETUSER modifier '<one': The password you are trying to remove from the user "
        "does not exist");
  CHECK(apply(user, {"#abc"}).find("must be exactly 64 characters") != std::string::npos);
  CHECK(apply(user, {"nopass"}) == "OK");
  CHECK(user.may_log_in("anything"));
  CHECK(apply(user, {"resetpass"}) == "OK");
  CHECK_FALSE(user.may_log_in("anything"));
}

TEST_CASE("user: rules are taken all or none", "[access]") {
  User user = user_with({"on", "+get"});
  const std::string before = user.describe();
  CHECK(apply(user, {"~a", "+set", "+nosuch"}) ==
        "Error in ACL SETUSER modifier '+nosuch': Unknown command or category name in ACL");
  CHECK(user.describe() == before);
}

TEST_CASE("user: keys by pattern, and reading them apart from writing", "[access]") {
  const User user = user_with({"on", "+@all", "%R~read*", "%W~write*", "~both*"});
  CHECK(verdict(user, {"GET", "read1"}) == "OK");
  CHECK(verdict(user, {"GET", "write1"}) == "key 1");
  CHECK(verdict(user, {"LPUSH", "write1", "x"}) == "OK");
  CHECK(verdict(user, {"LPUSH", "read1", "x"}) == "key 1");
  CHECK(verdict(user, {"COPY", "read1", "write1"}) == "OK");
  CHECK(verdict(user, {"COPY", "both1", "read1"}) == "key 2");
  CHECK(verdict(user, {"SET", "write1", "x"}) == "OK");
  CHECK(verdict(user, {"SET", "write1", "x", "GET"}) == "key 1");
  CHECK(verdict(user, {"EXISTS", "write1", "read1"}) == "OK");
  CHECK(verdict(user, {"EXISTS", "write1", "other"}) == "key 2");
  CHECK(user.describe() == "on %R~read* %W~write* ~both* resetchannels +@all");
}

TEST_CASE("user: what is said of keys after all of them is an error", "[access]") {
  User user = user_with({"allkeys"});
  CHECK(apply(user, {"~a"}).find("Adding a pattern after the * pattern") != std::string::npos);
  CHECK(apply(user, {"resetkeys", "%rw~a", "%R~a"}) == "OK");
  CHECK(user.selectors()[0].key_rules() == "~a");
  for (const std::string_view rule : {"%~a", "%", "%X~a", "%RR~a", "~a b", "a"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).ends_with("Syntax error"));
  }
}

TEST_CASE("user: channels, of which patterns are allowed word for word", "[access]") {
  const User user = user_with({"+@all", "&news:*", "&one"});
  CHECK(verdict(user, {"PUBLISH", "news:1", "other"}) == "OK");
  CHECK(verdict(user, {"PUBLISH", "other", "news:1"}) == "channel 1");
  CHECK(verdict(user, {"SUBSCRIBE", "one", "news:2", "two"}) == "channel 3");
  CHECK(verdict(user, {"PSUBSCRIBE", "news:*"}) == "OK");
  CHECK(verdict(user, {"PSUBSCRIBE", "news:1"}) == "channel 1");
}

TEST_CASE("user: selectors hold one by one, and the furthest refusal is told", "[access]") {
  User user = user_with({"+mget", "~key", "(+mget ~key ~other)", "(%W~*", "+set)"});
  CHECK(verdict(user, {"MGET", "key", "other"}) == "OK");
  CHECK(verdict(user, {"MGET", "other", "third"}) == "key 2");
  CHECK(verdict(user, {"SET", "third", "x"}) == "OK");
  CHECK(verdict(user, {"DEL", "key"}) == "command");
  CHECK(user.describe() ==
        "off ~key resetchannels -@all +mget (~key ~other resetchannels -@all +mget) "
        "(%W~* resetchannels -@all +set)");
  CHECK(apply(user, {"(+get", "~a"}) ==
        "Unmatched parenthesis in acl selector starting at '(+get'.");
  CHECK(apply(user, {"(~a", "+get", "(~b", "+set)"}).ends_with("Syntax error"));
  CHECK(apply(user, {"clearselectors"}) == "OK");
  CHECK(user.selectors().size() == 1);
}

TEST_CASE("user: of a request that is too short the command alone counts", "[access]") {
  const User user = user_with({"+set", "+sort", "+del", "~a"});
  for (const std::string_view name : {"SET", "SORT", "DEL"}) {
    CAPTURE(name);
    CHECK(verdict(user, {name}) == "OK");
  }
  CHECK(verdict(user, {"GET"}) == "command");
}

TEST_CASE("user: of several keys to store at, the one that is written to counts", "[access]") {
  const User user = user_with({"+@all", "~mine", "~get"});
  const auto store = [&user](const Words& options) {
    Words request = {"GEORADIUS", "mine", "0", "0", "1", "m"};
    request.insert(request.end(), options.begin(), options.end());
    return verdict(user, request);
  };
  CHECK(store({"STORE", "mine", "STOREDIST", "mine"}) == "OK");
  CHECK(store({"STORE", "mine", "STORE", "other"}) == "key 9");
  CHECK(store({"STOREDIST", "mine", "COUNT", "1", "STOREDIST", "other"}) == "key 11");
  CHECK(store({"STORE", "other", "STORE", "mine"}) == "key 7");
  CHECK(verdict(user, {"GEORADIUSBYMEMBER", "mine", "a", "1", "m", "STORE", "mine", "STORE",
                       "other"}) == "key 8");
  CHECK(verdict(user, {"SORT", "mine", "STORE", "get", "STORE", "mine"}) == "OK");
  CHECK(verdict(user, {"SORT", "mine", "STORE", "get", "STORE", "other"}) == "key 5");
}

TEST_CASE("user: a selector takes no word that its line would not keep", "[access]") {
  User user = user_with({});
  for (const std::string_view rule :
       {"(~a) +get)", "(~\"a\\x29\" +get)", "(~a\"b)", "(~\"a'b\")", "(+select|1))"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).ends_with("Syntax error"));
  }
  CHECK(apply(user, {"(~\"a\" +get)"}) == "OK");
  for (const std::string_view rule : {"+select|a b", "+select|a\nuser", "(\"+select|a b\")"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).ends_with("Syntax error"));
  }
}

TEST_CASE("user: a rate and consistency levels stand among the rules, if there are any",
          "[access]") {
  User user = user_with({"on", "~a", "+get"});
  const std::string before = user.describe();
  CHECK(apply(user, {"RATE=100", "Consistency=Strong"}) == "OK");
  CHECK(user.rate() == 100);
  CHECK(user.levels() == UserLevels{.read = Level::strong, .write = Level::strong});
  CHECK(user.describe() == "on rate=100 consistency=strong ~a resetchannels -@all +get");
  CHECK(apply(user, {"consistency=write:all,READ:one"}) == "OK");
  CHECK(to_string(user.levels()) == "read:one,write:all");
  CHECK(apply(user, {"consistency=write:any"}) == "OK");
  CHECK(user.levels() == UserLevels{.read = {}, .write = Level::any});
  CHECK(apply(user, {"rate=0", "consistency=default"}) == "OK");
  CHECK(user.describe() == before);
  CHECK(apply(user, {"rate=5", "consistency=one", "reset"}) == "OK");
  CHECK(user.rate() == 0);
  CHECK(user.levels() == UserLevels{});
}

TEST_CASE("user: what is no rate and no level is refused, and nothing changes", "[access]") {
  User user = user_with({"rate=7", "consistency=read:one"});
  const std::string before = user.describe();
  for (const std::string_view rule : {"rate=", "rate=-1", "rate=1.5", "rate=01", "rate=2147483648",
                                      "rate=99999999999999999999"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).find("The rate must be 0") != std::string::npos);
  }
  for (const std::string_view rule :
       {"consistency=", "consistency=two", "consistency=read", "consistency=read:",
        "consistency=read:one,", "consistency=one,write:all", "consistency=read:one write:all"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).find("Use any, one, quorum, all or strong") != std::string::npos);
  }
  for (const std::string_view rule : {"rate", "rates=1", "=1", "(rate=1)", "(consistency=one)"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).ends_with("Syntax error"));
  }
  CHECK(user.describe() == before);
}

TEST_CASE("user: nobody is looked at who may do everything", "[access]") {
  CHECK(user_with({"+@all", "~*", "&*"}).may_do_everything());
  CHECK(user_with({"(+@all ~* &*)"}).may_do_everything());
  CHECK_FALSE(user_with({"+@all", "~*"}).may_do_everything());
  CHECK_FALSE(user_with({"+@all", "-get", "~*", "&*"}).may_do_everything());
}

TEST_CASE("user: reading whatever a pattern of SORT leads to needs all keys", "[access]") {
  const Words sort = {"SORT", "list", "BY", "w*"};
  const command::Command& command = *test_commands().find("SORT");
  CHECK_FALSE(user_with({"+sort", "~list", "~w*"}).may_read_all(command, sort));
  CHECK_FALSE(user_with({"+sort", "~list", "%W~*"}).may_read_all(command, sort));
  CHECK(user_with({"+sort", "%R~*"}).may_read_all(command, sort));
  CHECK_FALSE(user_with({"+get", "~*"}).may_read_all(command, sort));
}

TEST_CASE("user: who stays subscribed when rules change", "[access]") {
  const User before = user_with({"&a", "&b*"});
  CHECK(user_with({"&b*", "&a", "&c"}).keeps_channels_of(before));
  CHECK(user_with({"allchannels"}).keeps_channels_of(before));
  const User after = user_with({"&a", "&b1"});
  CHECK_FALSE(after.keeps_channels_of(before));
  CHECK_FALSE(after.keeps_channels_of(user_with({"allchannels"})));
  CHECK(after.may_stay_subscribed("b1", false));
  CHECK_FALSE(after.may_stay_subscribed("b2", false));
  CHECK_FALSE(after.may_stay_subscribed("b*", true));
}

}  // namespace quoris::access::user_test
