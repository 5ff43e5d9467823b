// Which users a standby takes from its source.
#include "config/carried_users.h"

#include <catch2/catch.hpp>

#include "access/password.h"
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

TEST_CASE("carried users: a deletion reaches a site that has not seen it", "[server]") {
  fails_with("users: a rebuilt site keeps a deleted one");
  const Texts lines{"user gone off", "user again off", "user link off"};
  const CarriedEdit change = edit_for_source(
      {.lines = lines, .link_user = "link", .revocations = {.deletions = {{"again", 1}}}},
      {.revocations = resp::Revocations{.deletions = {{"gone", 1}, {"again", 1}, {"link", 1}}}});
  CHECK(change.edit.removed == Texts{"gone"});
  CHECK(find_deletion(change.deletions, "link") == nullptr);
}

TEST_CASE("carried users: only a source that knows a deletion adds the user again", "[server]") {
  fails_with("users: a source that has missed a deletion undoes it");
  const CarriedEdit change =
      edit_for_source({.revocations = {.deletions = {{"gone", 2}, {"again", 2}}}},
                      {.names = {"again", "gone"},
                       .lines = {"user again on", "user gone on"},
                       .revocations = resp::Revocations{.deletions = {{"gone", 1}, {"again", 2}}}});
  REQUIRE(change.edit.lines.size() == 1);
  CHECK(access::name_in_user_line(change.edit.lines.front()) == "again");
  CHECK_THAT(change.difference, Catch::Contains("deleted here: \"gone\""));
}

TEST_CASE("carried users: a shared default password follows the source's", "[server]") {
  fails_with("users: a standby keeps a revoked default password");
  const auto source = [](const std::string& rules) {
    return resp::SourceUsers{.names = {"default"}, .lines = {"user default " + rules}};
  };
  StandbyUsers standby{.default_line = "user default on >old +get"};
  CHECK_FALSE(edit_for_source(standby, source("on >new")).difference.empty());
  CHECK(edit_for_source(standby, source("on >new")).edit.empty());
  standby.revocations.shared_password = edit_for_source(standby, source("on >old")).shared_password;
  CHECK(edit_for_source(standby, source("on nopass")).edit.empty());
  CHECK_FALSE(edit_for_source(standby, source("off >old")).difference.empty());
  CHECK_FALSE(edit_for_source(standby, {.names = {"default"}}).difference.empty());
  const CarriedEdit change = edit_for_source(standby, source("on >new +@all"));
  CHECK(change.difference.empty());
  CHECK(change.edit.lines ==
        Texts{"user default on #" + access::hash_password("new") + " resetchannels -@all +get"});
}

TEST_CASE("deleted users: passing users displace no deletion of a configured one", "[server]") {
  fails_with("users: passing users displace a configured user's deletion");
  Texts names{"configured"};
  for (int i = 0; i < 200; ++i) names.push_back(std::string(40, 'x') + std::to_string(i));
  const UserDeletions deletions = with_deleted({}, names, {}, access::tag_of("configured"));
  CHECK(encode_deletions(deletions).size() <= kDeletionsBytesMax);
  CHECK(deletions.front().name == "configured");
  CHECK(deletions.back().name == names.back());
}

}  // namespace quoris::server::carried_users_test
