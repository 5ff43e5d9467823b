// Which users a standby takes from its source.
#include "config/carried_users.h"

#include <catch2/catch.hpp>

#include "config/map_users.h"
#include "tests/fails_with.h"

namespace quoris::server::carried_users_test {

using Texts = std::vector<std::string>;

TEST_CASE("carried users: only those that a source has had are deleted", "[server]") {
  fails_with("users: a former source keeps those that its successor has deleted");
  const Texts lines{"user a off", "user b off", "user own off", "user link off"};
  const CarriedEdit change = edit_for_source(
      {.lines = lines, .carried = access::tag_of("a"), .link_user = "link"},
      {.names = {"default", "new"}, .carried = access::tag_of("b") + access::tag_of("link")});
  CHECK(change.edit.removed == Texts{"a", "b"});
  CHECK(change.edit.lines.empty());
  CHECK(change.carried.empty());
}

TEST_CASE("carried users: a cluster takes changed users before new ones", "[server]") {
  resp::SourceUsers source;
  for (size_t i = 0; i <= MapUsers::kUsersMax; ++i) {
    source.names.push_back("u" + std::to_string(i));
    source.lines.push_back("user " + source.names.back() + " on");
  }
  source.lines.emplace_back("user broken on (");
  const Texts lines{"user " + source.names.back() + " off"};
  const CarriedEdit change = edit_for_source({.lines = lines, .is_cluster = true}, source);
  CHECK(change.left_out == 2);
  REQUIRE(change.edit.lines.size() == MapUsers::kUsersMax);
  CHECK(access::name_in_user_line(change.edit.lines.front()) == source.names.back());
}

}  // namespace quoris::server::carried_users_test
