#include "access/command_rights.h"

#include <catch2/catch.hpp>

#include "base/xoshiro.h"
#include "tests/access/rules_fixture.h"

namespace quoris::access::command_rights_test {
namespace {

std::string rules_of(const Words& rules) { return user_with(rules).selectors()[0].command_rules(); }

}  // namespace

TEST_CASE("command rights: each category by itself is told by its own name", "[access]") {
  for (const Category& category : categories()) {
    const bool has_any = [&] {
      for (uint32_t i = 0; i < test_commands().size(); ++i) {
        if ((test_commands().at(i).categories & category.bit) != 0) return true;
      }
      return false;
    }();
    if (!has_any) continue;
    CAPTURE(category.name);
    const std::string name(category.name);
    const std::string without = "-@" + name;
    const std::string with = "+@" + name;
    if (name == "admin" || name == "dangerous") continue;  // the same commands in this table
    CHECK(rules_of({"+@all", without}) == "+@all " + without);
    CHECK(rules_of({"-@all", with}) == "-@all " + with);
  }
}

TEST_CASE("command rights: containers, subcommands and first arguments", "[access]") {
  CHECK(rules_of({"+config"}) == "-@all +config");
  CHECK(rules_of({"+config", "-config|set"}) == "-@all +config -config|set");
  CHECK(rules_of({"+@all", "-config", "+config|get"}) == "+@all -config +config|get");
  CHECK(rules_of({"+select|0", "+select|1", "+SELECT|0"}) == "-@all +select|1 +select|0");
  CHECK(rules_of({"+@string", "-GET", "+@read", "+get"}) == "-@all +@string +@read +get");
  CHECK(rules_of({"+select|0", "+select"}) == "-@all +select");

  User user = user_with({"+select|0", "+config|get"});
  CHECK(verdict(user, {"SELECT", "0"}) == "OK");
  CHECK(verdict(user, {"SELECT", "1"}) == "command");
  CHECK(verdict(user, {"CONFIG", "GET", "x"}) == "OK");
  CHECK(verdict(user, {"CONFIG", "SET", "x", "y"}) == "command");
  CHECK(apply(user, {"+config|get|x"}).ends_with("first-arg of a subcommand is not supported"));
  CHECK(apply(user, {"+select|"}).ends_with("Syntax error"));
  for (const std::string_view rule :
       {"+config|no", "-config|no", "+get|a|b", "-get|a", "+@no", "-@", "+"}) {
    CAPTURE(rule);
    CHECK(apply(user, {rule}).ends_with("Unknown command or category name in ACL"));
  }
}

TEST_CASE("command rights: commands that only Redis has are passed over", "[access]") {
  CHECK(rules_of({"+get", "+vsim", "-TRIMSLOTS", "+module|load", "-vadd"}) == "-@all +get");
  User user = user_with({});
  CHECK(apply(user, {"+psyncs"}).ends_with("Unknown command or category name in ACL"));
}

TEST_CASE("command rights: what is told makes an equal set again", "[access]") {
  XoshiroState random = {7, 1, 2, 3};
  const auto below = [&random](uint64_t bound) { return next_xoshiro(random) % bound; };
  const command::CommandTable& table = test_commands();
  for (int round = 0; round < 200; ++round) {
    std::vector<std::string> rules = {"~*", "&*", below(2) == 0 ? "+@all" : "-@all"};
    for (uint64_t left = below(12); left > 0; --left) {
      const std::string sign = below(2) == 0 ? "+" : "-";
      const bool is_category = below(3) == 0;
      rules.push_back(
          sign + (is_category ? "@" + std::string(categories()[below(categories().size())].name)
                              : table.at(static_cast<uint32_t>(below(table.size()))).full_name));
    }
    const User user = user_with(Words(rules.begin(), rules.end()));
    const std::string told = user.selectors()[0].command_rules();
    CAPTURE(round, told);
    CommandRights again(table);
    std::string_view rest = told;
    while (!rest.empty()) {
      const size_t end = std::min(rest.find(' '), rest.size());
      CHECK_FALSE(again.apply(rest.substr(0, end), {.commands = table}));
      rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    const Words none = {"x"};
    for (uint32_t i = 0; i < table.size(); ++i) {
      const bool allowed = !(user.check(table.at(i), none).denial == Denial::command);
      if (again.allows(table.at(i), none) != allowed) FAIL_CHECK(table.at(i).full_name);
    }
  }
}

}  // namespace quoris::access::command_rights_test
