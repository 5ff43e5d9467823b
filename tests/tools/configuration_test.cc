#include "tools/copy/configuration.h"

#include <catch2/catch.hpp>

#include "base/join_strings.h"

namespace quoris::tools::copying::configuration_test {

bool warns(std::string_view name, const std::string& source, const std::string& target) {
  return !compare_settings({{name, source}}, {{name, target}}).empty();
}

std::string warnings(const std::string& source, const std::string& target) {
  return join_strings(compare_acl_lists({"user a " + source}, {"user a " + target}).warnings, "\n");
}

TEST_CASE("copy check: a setting warns only if the target offers less", "[tools]") {
  CHECK(warns("notify-keyspace-events", "xE", ""));
  CHECK(warns("notify-keyspace-events", "xE", "AK"));
  CHECK(warns("notify-keyspace-events", "AE", "xE"));
  CHECK(warns("notify-keyspace-events", "Em", "AE"));
  CHECK(!warns("notify-keyspace-events", "xE", "AKE"));
  CHECK(!warns("notify-keyspace-events", "x", ""));
  CHECK(warns("databases", "100", "16"));
  CHECK(!warns("databases", "2", "16"));
  CHECK(warns("timeout", "0", "300"));
  CHECK(!warns("timeout", "300", "0"));
  CHECK(warns("appendfsync", "always", "everysec"));
  CHECK(!warns("appendonly", "no", "yes"));
  CHECK(compare_settings({{"appendonly", "no"}, {"appendfsync", "always"}},
                         {{"appendfsync", "everysec"}})
            .empty());
  CHECK(compare_settings({{"search-default-dialect", "2"}}, {}).empty());
}

TEST_CASE("copy check: an enabled user needs its passwords and patterns", "[tools]") {
  using Catch::Contains;
  CHECK(warnings("off #11 ~*", "off").empty());
  CHECK(warnings("on sanitize-payload #11 %R~a &b", "on #22 #11 ~a &* rate=5").empty());
  CHECK_THAT(warnings("on #11", "off #11"), Contains("missing or disabled"));
  CHECK_THAT(warnings("on #11 #22", "on #11"), Contains("passwords") && !Contains("22"));
  CHECK_THAT(warnings("on nopass", "on #11"), Contains("passwords"));
  CHECK_THAT(warnings("on ~a &*", "on ~* resetchannels"), Contains("&*") && !Contains("~a"));
  CHECK_THAT(warnings("on ~a", "on %R~a (~b ~a +get)"), Contains("~a"));
  CHECK(compare_acl_lists({"user a on +@all"}, {"user a on +@all -keys"}).notes.size() == 1);
  CHECK(compare_acl_lists({"user a on -@all +get"}, {"user a on +@all"}).notes.empty());
}

}  // namespace quoris::tools::copying::configuration_test
