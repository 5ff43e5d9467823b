// The rules by which a cluster adopts its members' declarations, on a map without processes.
#include "config/declared/adoption.h"

#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <map>
#include <set>

#include "access/password.h"
#include "admin/rows/rows.h"
#include "base/field_codec.h"
#include "base/join_strings.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_changes.h"
#include "cluster/topology/split_policy.h"
#include "config/declared/configured_users.h"
#include "config/declared/declaration.h"
#include "config/declared/differences.h"
#include "config/declared/migration.h"
#include "config/declared/overrides.h"
#include "config/declared/password_rotation.h"
#include "config/map_config.h"
#include "config/map_settings.h"
#include "config/map_users.h"
#include "config/start_users.h"
#include "server/runtime/source_setting.h"
#include "tests/cluster/topology/test_cluster.h"
#include "tests/fails_with.h"

namespace quoris::server::adoption_test {
namespace {

using Flags = std::map<std::string, std::string>;
using topology::MemberState;

Settings settings_of(const Flags& flags) {
  Settings settings(command_table());
  for (const auto& [name, lines] : flags) {
    for (size_t at = 0, end = 0; end != std::string::npos; at = end + 1) {
      end = lines.find(';', at);
      REQUIRE(settings.apply({.name = name, .words = {lines.substr(at, end - at)}, .where = name}));
    }
  }
  REQUIRE(load_users(settings, {}));
  return settings;
}

access::UserConfiguration users_of(const Flags& flags) {
  return user_configuration(settings_of(flags).values());
}

enum class Origin : uint8_t { empty, with_data, older_release };

// Three members with one partition, which can split.
class DeclaringCluster : public topology::testing::TestCluster {
 public:
  explicit DeclaringCluster(const Flags& flags = {}, Origin origin = Origin::empty)
      : TestCluster(1) {
    put(topology::growable_settings(16));
    map.put_setting(topology::kDataSetting, std::string(topology::kSharedData));
    join();
    join();
    settle_with_data(1);
    if (origin == Origin::older_release) return;
    const Settings settings = settings_of(flags);
    put(settings_to_found_with(settings));
    must(topology::end_forming());
    put(adoption_at_bootstrap(settings, origin == Origin::with_data));
    roll(flags);
  }

  void put(const std::vector<topology::Setting>& settings) {
    for (const topology::Setting& setting : settings) map.put_setting(setting.name, setting.value);
  }

  void announce(uint16_t number, const Flags& flags) {
    flags_[number] = flags;
    topology::Member& member = *map.find(NodeNumber{number});
    const topology::Declaration declaration = declaration_to_announce(settings_of(flags));
    if (const auto change = announce_declaration(map, member, declaration)) must(*change);
  }

  // Member 1 is the leader.
  void lead() {
    const access::UserConfiguration own = users_of(flags_[1]);
    for (int round = 0; round < 20; ++round) {
      for (const auto& change : next_adoption(map, own).changes) must(change);
    }
  }

  void start(uint16_t number, const Flags& flags) {
    announce(number, flags);
    lead();
  }

  void roll(const Flags& flags) {
    for (uint16_t number = 1; number <= 3; ++number) start(number, flags);
  }

  void record(std::string_view name) {
    if (const auto change = record_override(map, std::array{std::string(name)})) must(*change);
  }

  void cluster_config_set(const std::string& name, const std::string& wanted) {
    record(name);
    const std::vector<ConfigEntry> entries{{.name = name, .value = wanted}};
    map.put_setting(kClusterConfigSetting, encode_fields(entries));
    lead();
  }

  void lose(uint16_t number) {
    set_state(NodeNumber{number}, MemberState::down);
    depart(NodeNumber{number});
    lead();
  }

  void config_set(std::string_view name, const std::string& wanted) {
    record(name);
    for (const auto& change : changes_to_set(map, *find_setting(name), NodeNumber{1}, wanted)) {
      must(change);
    }
    lead();
  }

  void set_user(const std::string& line) {
    put(users_to_found_with(users_of({{"user", line}}).lines));
    lead();
  }

  // Removes the user as a release before 0.8.0 did, which stored no deletion.
  void remove_user(const std::string& name) {
    for (const auto& change : settings_for(map, {.removed = {name}})) must(change);
  }

  [[nodiscard]] std::string value(std::string_view name) const {
    return value_in_map(map, *find_setting(name), NodeNumber{1}).value_or("unset");
  }

  [[nodiscard]] bool accepts(std::string_view password) const {
    return default_user_in(map).value().may_log_in(password) ||
           std::ranges::count(pending_passwords(map, ""), access::hash_password(password)) > 0;
  }

  [[nodiscard]] std::string users_with(std::string_view password) const {
    std::set<std::string> names;
    for (const std::string& line : user_lines_in(map)) {
      if (line.find(access::hash_password(password)) != std::string::npos)
        names.emplace(access::name_in_user_line(line));
    }
    return join_strings(names, " ");
  }

  // Returns member 1's worst condition.
  [[nodiscard]] std::string condition() const {
    const Settings own = settings_of(flags_.at(1));
    const auto found = find_differences(map, map.members.front(), full_declaration(own),
                                        user_configuration(own.values()));
    if (found.empty()) return "none";
    return std::ranges::any_of(found, &SettingDifference::is_pending) ? "pending" : "overridden";
  }

 private:
  std::map<uint16_t, Flags> flags_;
};

}  // namespace

TEST_CASE("declared: a change needs a majority, and no member against it", "[server]") {
  fails_with("declared: a majority overrules a running member");
  fails_with("declared: a death completes a rollout");
  const std::string name =
      GENERATE("repair-interval", "rebalance-rate", "heal-after", "forget-after");
  DeclaringCluster cluster(Flags{{name, "100"}});
  cluster.start(1, {{name, "200"}});
  cluster.start(2, {{name, "200"}});
  CHECK(cluster.value(name) == "100");
  CHECK(cluster.condition() == "pending");
  cluster.set_state(NodeNumber{3}, MemberState::down);
  cluster.lead();
  CHECK(cluster.value(name) == "100");
  cluster.depart(NodeNumber{3});
  cluster.lead();
  CHECK(cluster.value(name) == "200");
  CHECK(cluster.condition() == "none");
  cluster.roll({});
  cluster.start(1, {{name, "300"}});
  CHECK(cluster.value(name) == "200");
}

TEST_CASE("declared: a restart with an old declaration undoes no command", "[server]") {
  fails_with("declared: an old declaration undoes a command");
  const std::string name = GENERATE("repair-interval", "weight", "rack");
  DeclaringCluster cluster(Flags{{name, "2"}});
  cluster.config_set(name, "3");
  cluster.roll({});
  cluster.roll({{name, "2"}});
  CHECK(cluster.value(name) == "3");
  CHECK(cluster.condition() == "overridden");
  cluster.roll({{name, "4"}});
  CHECK(cluster.value(name) == "4");
  CHECK(next_adoption(cluster.map, {}).changes.empty());
}

TEST_CASE("declared: a former leader's late adoption is refused", "[server]") {
  DeclaringCluster cluster;
  for (uint16_t number = 1; number <= 3; ++number)
    cluster.announce(number, {{"consistency", "all"}});
  const Adoption late = next_adoption(cluster.map, {});
  REQUIRE(late.changes.size() == 2);
  cluster.must(late.changes.front());
  cluster.lead();
  cluster.config_set("consistency", "ONE");
  for (const auto& change : late.changes) CHECK_FALSE(cluster.propose(change));
}

TEST_CASE("declared: a node that died while joining blocks no change", "[server]") {
  DeclaringCluster cluster(Flags{{"auto-split", "yes"}});
  const NodeNumber fourth = cluster.join();
  cluster.roll({{"auto-split", "no"}});
  CHECK(cluster.value("auto-split") == "yes");
  cluster.set_state(fourth, MemberState::down);
  cluster.lead();
  CHECK(cluster.value("auto-split") == "no");
}

TEST_CASE("declared: only a command lowers redundancy", "[server]") {
  fails_with("declared: a declaration lowers redundancy");
  DeclaringCluster cluster;
  cluster.roll({{"replication-factor", "2"}, {"spread-replicas", "no"}});
  CHECK(cluster.value("replication-factor") == "3");
  CHECK(cluster.value("spread-replicas") == "yes");
  CHECK(cluster.condition() == "pending");
  cluster.config_set("replication-factor", "2");
  cluster.config_set("spread-replicas", "no");
  CHECK(cluster.condition() == "none");
  cluster.roll({{"replication-factor", "3"}});
  CHECK(cluster.value("replication-factor") == "3");
}

TEST_CASE("declared: no split begins against a pending declaration", "[server]") {
  fails_with("declared: a split ignores pending declarations");
  DeclaringCluster cluster(Flags{{"auto-split", "yes"}});
  const NodeNumber fourth = cluster.join();
  CHECK(awaits_declaration(cluster.map, *cluster.map.find(fourth)));
  for (const Flags& flags : {Flags{{"auto-split", "no"}}, Flags{{"replication-factor", "5"}}}) {
    cluster.start(4, flags);
    CHECK_FALSE(is_split_imminent(cluster.map));
    CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("node4 is configured with"));
  }
  cluster.start(4, {});
  CHECK_FALSE(awaits_declaration(cluster.map, *cluster.map.find(fourth)));
  CHECK(is_split_imminent(cluster.map));
}

TEST_CASE("declared: key groups are adopted until the split", "[server]") {
  DeclaringCluster cluster(Flags{{"key-groups", ""}});
  cluster.config_set("key-groups", "");
  CHECK(cluster.map.find_setting("key-groups") == nullptr);  // so older releases can still join
  cluster.start(1, {{"key-groups", "a:*:  b,c"}});
  CHECK_THAT(declaration_against_split(cluster.map, false), Catch::Contains("node1"));
  cluster.roll({{"key-groups", "a:*: b,c"}});
  CHECK(cluster.value("key-groups") == "a:*: b,c");
  CHECK(declaration_against_split(cluster.map, false).empty());
  divide_partition(cluster.map);
  cluster.roll({{"key-groups", "d"}});
  CHECK(cluster.value("key-groups") == "a:*: b,c");
  CHECK(cluster.condition() == "pending");
}

TEST_CASE("declared: both passwords work until all members have the new one", "[server]") {
  fails_with("declared: one restart revives an old password");
  DeclaringCluster cluster(Flags{{"requirepass", "old"}});
  cluster.set_user("default on >old ~* +@all -flushall");
  cluster.set_state(NodeNumber{3}, MemberState::down);
  cluster.start(1, {{"requirepass", "new"}});
  cluster.start(2, {{"requirepass", "new"}});
  CHECK(cluster.accepts("old"));
  CHECK(cluster.accepts("new"));
  CHECK(cluster.condition() == "pending");
  cluster.start(3, {{"requirepass", "new"}});
  CHECK(cluster.condition() == "none");
  CHECK_THAT(default_user_in(cluster.map).value().describe(), Catch::Contains("-flushall"));
  cluster.start(1, {{"requirepass", "old"}});
  CHECK_FALSE(cluster.accepts("old"));
  CHECK(cluster.condition() == "pending");
  cluster.roll({{"requirepass", ""}});
  CHECK_FALSE(cluster.accepts("any"));
  cluster.roll({{"requirepass", "old"}});
  CHECK(cluster.accepts("old"));
  CHECK_FALSE(cluster.accepts("new"));
}

TEST_CASE("declared: a password replaces nopass, and yields to ACL SETUSER", "[server]") {
  DeclaringCluster cluster;
  cluster.set_user("default on nopass +@all");
  cluster.roll({{"requirepass", "declared"}});
  CHECK_FALSE(cluster.accepts("any"));
  cluster.set_user("default on >commanded +@all");
  cluster.roll({{"requirepass", "declared"}});
  CHECK_FALSE(cluster.accepts("declared"));
  CHECK(cluster.condition() == "overridden");
}

TEST_CASE("declared: edited users change once all members have them", "[server]") {
  fails_with("users: one that has left the configuration stays");
  DeclaringCluster cluster(Flags{{"user", "app on >a +get;former on >a"}});
  CHECK(cluster.condition() == "none");
  cluster.set_user("commanded on >a");
  const Flags edited{{"user", "app on >b +get;added on >a"}};
  cluster.set_state(NodeNumber{3}, MemberState::down);
  cluster.start(1, edited);
  cluster.start(2, edited);
  CHECK(cluster.users_with("a") == "added app commanded former");
  CHECK(cluster.condition() == "pending");
  cluster.start(3, edited);
  CHECK(cluster.users_with("a") == "added commanded");
  CHECK(cluster.users_with("b") == "app");
  CHECK(cluster.condition() == "overridden");
  cluster.roll({});
  CHECK(cluster.users_with("a") == "commanded");
  CHECK(cluster.users_with("b").empty());
  CHECK(deletions_in(cluster.map).size() == 3);
  CHECK(next_adoption(cluster.map, {}).changes.empty());
}

TEST_CASE("declared: a new user needs no dead member, and leaves with its line", "[server]") {
  fails_with("users: a new one waits for a dead member");
  const Flags first{{"user", "app on >a"}};
  const Flags edited{{"user", "app on >b;admin on >b"}};
  DeclaringCluster cluster(first);
  cluster.set_state(NodeNumber{3}, MemberState::down);
  cluster.start(1, edited);
  CHECK(cluster.users_with("b").empty());
  cluster.start(2, edited);
  CHECK(cluster.users_with("b") == "admin");
  CHECK(next_adoption(cluster.map, users_of(edited)).changes.empty());
  cluster.roll(first);
  CHECK(cluster.users_with("b").empty());
}

TEST_CASE("declared: another channel default undoes no command", "[server]") {
  fails_with("users: another channel default edits all lines");
  Flags flags{{"user", "app on >a (~k +get);gone on >a;plain on >p"}};
  DeclaringCluster cluster(flags);
  cluster.set_user("app on >b");
  cluster.remove_user("gone");
  flags["acl-pubsub-default"] = "allchannels";
  cluster.roll(flags);
  CHECK(cluster.users_with("a").empty());
  CHECK(std::ranges::contains(user_lines_in(cluster.map), users_of(flags).lines[2]));
  // This edit gives the line the form that it had with the earlier default.
  flags["user"] = "app on >a resetchannels (~k resetchannels +get);gone on >a;plain on >p";
  cluster.roll(flags);
  CHECK(cluster.users_with("a") == "app");
}

TEST_CASE("declared: only an edit after a deletion adds the user again", "[server]") {
  fails_with("users: an edit from before a deletion undoes it");
  const Flags first{{"user", "app on >a"}};
  DeclaringCluster cluster(first);
  cluster.start(3, {{"user", "app on >b"}});
  const std::array names{std::string("app")};
  if (const auto change = record_earlier_edits(cluster.map, users_of(first), names, {}))
    cluster.must(*change);
  cluster.remove_user("app");
  cluster.roll({{"user", "app on >b"}});
  CHECK(cluster.users_with("b").empty());
  CHECK(deletion_count(deletions_in(cluster.map), "app") == 1);
  cluster.roll({{"user", "app on >c"}});
  CHECK(cluster.users_with("c") == "app");
}

TEST_CASE("declared: a member's death undoes no ACL LOAD", "[server]") {
  fails_with("users: a member's death undoes ACL LOAD");
  const Flags first{{"user", "app on >a"}};
  const Flags leaked{{"user", "app on >leaked;extra on >leaked"}};
  DeclaringCluster cluster(first);
  cluster.start(1, leaked);
  cluster.start(2, leaked);
  for (const auto& change : record_loaded_users(cluster.map, users_of(first).lines, false)) {
    cluster.must(change);
  }
  SECTION("neither while it is down, nor when it departs") {
    cluster.set_state(NodeNumber{3}, MemberState::down);
    cluster.lead();
    CHECK(cluster.users_with("leaked").empty());
    cluster.depart(NodeNumber{3});
    cluster.lead();
    CHECK(cluster.users_with("leaked").empty());
  }
  SECTION("but a later start with those lines is an edit") {
    cluster.start(3, leaked);
    CHECK(cluster.users_with("leaked") == "app extra");
  }
}

TEST_CASE("declared: an edit of one user undoes no command about another", "[server]") {
  fails_with("users: an unchanged line undoes a command");
  DeclaringCluster cluster(Flags{{"user", "app on >a;other on >a"}});
  cluster.set_user("app on >b");
  cluster.roll({{"user", "app on >a;other on >b"}});
  CHECK(cluster.users_with("b") == "app other");
}

TEST_CASE("declared: users outlast the only member that was configured with them", "[server]") {
  fails_with("users: they leave with the only member that declared them");
  DeclaringCluster cluster;
  const Flags flags{{"user", "app on >a"}};
  cluster.put(users_to_found_with(users_of(flags).lines));
  cluster.put(first_configured_users(users_of(flags)));
  cluster.start(3, flags);
  cluster.lose(3);
  CHECK(cluster.users_with("a") == "app");
}

TEST_CASE("declared: deleting the default user's line opens no cluster", "[server]") {
  DeclaringCluster cluster(Flags{{"user", "default on >a +@all"}});
  SECTION("without requirepass") {
    cluster.roll({});
    CHECK(cluster.users_with("a") == "default");
  }
  SECTION("with it") {
    cluster.roll({{"requirepass", "b"}});
    CHECK_FALSE(default_user_in(cluster.map));
  }
}

TEST_CASE("declared: a change on all members ends an override by CLUSTER CONFIG", "[server]") {
  DeclaringCluster cluster(Flags{{"timeout", "10"}});
  cluster.cluster_config_set("timeout", "20");
  cluster.roll({{"timeout", "10"}});
  CHECK(cluster.condition() == "overridden");
  cluster.roll({{"timeout", GENERATE("30", "0")}});
  CHECK(config_entries(cluster.map).empty());
}

TEST_CASE("declared: a death undoes no command", "[server]") {
  fails_with("declared: a command records no declarations");
  DeclaringCluster cluster(Flags{{"timeout", "10"}, {"repair-interval", "10"}});
  const Flags newer{{"timeout", "20"}, {"repair-interval", "20"}};
  cluster.start(1, newer);
  cluster.start(2, newer);
  cluster.cluster_config_set("timeout", "30");
  cluster.config_set("repair-interval", "30");
  cluster.lose(3);
  CHECK(config_entries(cluster.map).size() == 1);
  CHECK(cluster.value("repair-interval") == "30");
}

TEST_CASE("declared: a rollout that a command has finished can be rolled back", "[server]") {
  DeclaringCluster cluster(Flags{{"repair-interval", "10"}});
  cluster.start(1, {{"repair-interval", "20"}});
  cluster.config_set("repair-interval", "20");
  cluster.roll({{"repair-interval", "20"}});
  cluster.roll({{"repair-interval", "10"}});
  CHECK(cluster.value("repair-interval") == "10");
}

TEST_CASE("declared: the commands of release 0.5.0 outlast the upgrade", "[server]") {
  fails_with("declared: older overrides are not recorded");
  DeclaringCluster cluster({}, Origin::older_release);
  // The stored map has declarations and later commands, but no record of the overrides.
  const Flags first{{"repair-interval", "10"}};
  for (uint16_t number = 1; number <= 3; ++number) cluster.announce(number, first);
  cluster.must(
      topology::record_adopted(cluster.map, {.values = {{"repair-interval", "10"}}}).value());
  const std::vector<ConfigEntry> entries{{.name = "timeout", .value = "30"}};
  cluster.put(
      {{std::string(kClusterConfigSetting), encode_fields(entries)}, {"repair-interval", "30"}});
  cluster.announce(1, {{"timeout", "0"}, {"repair-interval", "20"}});
  cluster.announce(2, {{"timeout", "0"}, {"repair-interval", "20"}});
  cluster.start(3, {{"timeout", "0"}, {"repair-interval", "10"}});
  cluster.lose(3);
  CHECK(config_entries(cluster.map).size() == 1);
  CHECK(cluster.value("repair-interval") == "30");
}

TEST_CASE("declared: a withdrawn value stays, and is reported until it is confirmed", "[server]") {
  DeclaringCluster cluster(Flags{{"consistency", "one"}, {"replication-factor", "3"}});
  cluster.start(1, {});
  CHECK(describe_undeclared_values(cluster.map).empty());
  cluster.roll({});
  CHECK(cluster.value("consistency") == "ONE");
  CHECK_THAT(describe_undeclared_values(cluster.map), Catch::Contains("with consistency ONE any"));
  cluster.config_set("consistency", "ONE");
  CHECK(describe_undeclared_values(cluster.map).empty());
}

TEST_CASE("declared: an upgrade deletes withdrawn users, and undoes no command", "[server]") {
  fails_with("users: an upgrade applies all lines");
  // Release 0.6.0 has adopted an earlier file. Commands have changed `app` and deleted `gone`.
  DeclaringCluster cluster;
  cluster.put(
      {first_setting(topology::kConfiguredUsersSetting,
                     access::tag_of("app") + access::tag_of("former") + access::tag_of("gone"))});
  cluster.must(topology::record_adopted(cluster.map, {.values = {{"user", "earlier"}}}).value());
  cluster.put(users_to_found_with(users_of({{"user", "app on >b;former on >b"}}).lines));
  const Flags flags{{"user", "app on >a;gone on >a"}};
  for (uint16_t number = 1; number <= 3; ++number) cluster.announce(number, flags);
  CHECK(pending_user_edit(cluster.map, users_of(flags)).removed ==
        std::vector<std::string>{"former"});
  cluster.lead();
  CHECK(cluster.users_with("b") == "app");
  CHECK(cluster.users_with("a").empty());
  CHECK(deletion_count(deletions_in(cluster.map), "gone") == 1);
  cluster.roll({{"user", "app on >a;gone on >a;added on >a"}});
  CHECK(cluster.users_with("a") == "added");
}

TEST_CASE("declared: one member's password ends with that member, or by resetpass", "[server]") {
  fails_with("declared: a dead member's password works");
  DeclaringCluster cluster(Flags{{"requirepass", "usual"}});
  cluster.set_user("default on >usual +@all");
  cluster.start(3, {{"requirepass", "stray"}});
  CHECK(describe_differing_passwords(cluster.map) ==
        "requirepass differs (one value on node3; one value on node1, node2)");
  cluster.set_state(NodeNumber{3}, MemberState::down);
  CHECK_FALSE(cluster.accepts("stray"));
  cluster.set_state(NodeNumber{3}, MemberState::up);
  CHECK(cluster.accepts("stray"));
  cluster.record(kPasswordSetting);
  CHECK_FALSE(cluster.accepts("stray"));
  cluster.start(3, {{"requirepass", "usual"}});
  CHECK(describe_differing_passwords(cluster.map).empty());
  cluster.start(3, {{"requirepass", "stray"}});
  CHECK_FALSE(cluster.accepts("stray"));
}

TEST_CASE("declared: both passwords work once a majority has rolled back", "[server]") {
  DeclaringCluster cluster(Flags{{"requirepass", "old"}});
  cluster.set_user("default on >old +@all");
  cluster.roll({{"requirepass", "new"}});
  cluster.start(1, {{"requirepass", "old"}});
  cluster.start(2, {{"requirepass", "old"}});
  CHECK(cluster.accepts("old"));
  CHECK(cluster.accepts("new"));
}

TEST_CASE("declared: a namesake inherits a rack, unless it declares a new one", "[server]") {
  fails_with("declared: a namesake inherits no rack");
  DeclaringCluster cluster(Flags{{"rack", "declared"}});
  cluster.config_set("rack", "commanded");
  cluster.set_state(NodeNumber{1}, MemberState::down);
  const std::string rack = GENERATE("", "declared", "moved");
  topology::Newcomer namesake = topology::testing::newcomer(4, rack);
  namesake.name = "node1";
  const NodeNumber number = cluster.must(topology::AddMember{.newcomer = namesake}).number;
  cluster.start(4, {{"rack", rack}});
  for (const auto& change : inherit_placement(cluster.map, *cluster.map.find(number))) {
    cluster.must(change);
  }
  cluster.set_state(number, MemberState::up);
  cluster.start(4, {{"rack", rack.empty() ? "declared" : rack}});
  CHECK(value_in_map(cluster.map, *find_setting("rack"), number) ==
        (rack == "moved" ? "moved" : "commanded"));
}

TEST_CASE("declared: an upgrade applies no ignored declaration", "[server]") {
  fails_with("declared: an upgrade applies old declarations");
  DeclaringCluster cluster({}, Origin::older_release);
  cluster.config_set("repair-interval", "7");
  cluster.roll(
      {{"repair-interval", "9"}, {"consistency", "one"}, {"rack", "east"}, {"auto-split", "yes"}});
  CHECK(cluster.value("consistency") == "unset");
  CHECK(cluster.value("repair-interval") == "7");
  CHECK(cluster.value("rack").empty());
  CHECK(cluster.value("auto-split") == "no");
  CHECK(cluster.condition() == "overridden");
  cluster.roll({{"repair-interval", "11"}});
  CHECK(cluster.value("repair-interval") == "11");
}

TEST_CASE("declared: a member that stays down after a full stop blocks no change", "[server]") {
  DeclaringCluster cluster({}, Origin::older_release);
  cluster.map.find(NodeNumber{3})->program = "0.4.0";
  cluster.set_state(NodeNumber{3}, MemberState::down);
  for (const char* const interval : {"9", "11"}) {
    for (uint16_t number = 1; number <= 2; ++number) {
      cluster.start(number, {{"repair-interval", interval}});
    }
  }
  CHECK(cluster.value("repair-interval") == "11");
}

TEST_CASE("declared: a password that an older release ignored is a warning", "[server]") {
  DeclaringCluster cluster({}, Origin::older_release);
  cluster.set_user("default on >old +@all");
  cluster.roll({{"requirepass", "ignored"}});
  CHECK_FALSE(cluster.accepts("ignored"));
  CHECK(cluster.condition() == "pending");
  cluster.roll({{"requirepass", "next"}});
  CHECK(cluster.accepts("next"));
  CHECK_FALSE(cluster.accepts("old"));
}

TEST_CASE("declared: the migration writes the old defaults once", "[server]") {
  fails_with("declared: the migration writes the new defaults");
  DeclaringCluster cluster({}, Origin::older_release);
  const Flags flags{{"heal-after", "300"}, {"spread-replicas", "yes"}};
  for (uint16_t number = 1; number <= 3; ++number) cluster.announce(number, flags);
  // Each change comes from another leader, and users see the same after each.
  size_t changes = 0;
  for (; changes < 20; ++changes) {
    CHECK(cluster.value("heal-after") == "0");
    CHECK(cluster.value("forget-after") == "0");
    CHECK(cluster.value("spread-replicas") == "no");
    CHECK(cluster.condition() == "overridden");
    CHECK(describe_undeclared_values(cluster.map).empty());
    CHECK(is_healing_unconfirmed(cluster.map));
    const Adoption next = next_adoption(cluster.map, {});
    if (next.changes.empty()) break;
    cluster.must(next.changes.front());
  }
  CHECK(changes == 7);  // the mark, four values and two records
  CHECK(cluster.map.copy_setting("heal-after") == "0");
  CHECK(cluster.map.copy_setting("forget-after") == "0");
  CHECK(cluster.map.copy_setting("spread-replicas") == "no");
  CHECK(cluster.map.copy_setting("on-data-loss") == "auto");
  CHECK(has_adoption_records(cluster.map));
}

TEST_CASE("declared: a new cluster needs no migration", "[server]") {
  DeclaringCluster cluster({}, Origin::older_release);
  const Settings settings = settings_of({{"heal-after", "0"}, {"forget-after", "0"}});
  cluster.put(settings_to_found_with(settings));
  cluster.put(adoption_at_bootstrap(settings, false));
  CHECK(next_migration(cluster.map).empty());
  CHECK_FALSE(is_healing_unconfirmed(cluster.map));
}

TEST_CASE("declared: a late migration undoes no command", "[server]") {
  DeclaringCluster cluster({}, Origin::older_release);
  const std::vector<topology::MapChange> late = next_migration(cluster.map);
  cluster.config_set("heal-after", "300");
  cluster.config_set("spread-replicas", "yes");
  for (const auto& change : late) static_cast<void>(cluster.propose(change));
  cluster.roll({});
  CHECK(cluster.value("heal-after") == "300");
  CHECK(cluster.value("forget-after") == "0");
  CHECK(cluster.value("spread-replicas") == "yes");
  CHECK_FALSE(cluster.map.has(topology::kHealingUnconfirmedSetting));
}

TEST_CASE("declared: healing is unconfirmed until a user sets it", "[server]") {
  const std::string name = GENERATE("heal-after", "forget-after");
  DeclaringCluster cluster({}, Origin::older_release);
  cluster.roll({});
  cluster.config_set("spread-replicas", "yes");
  CHECK(is_healing_unconfirmed(cluster.map));
  SECTION("by command") { cluster.config_set(name, "60"); }
  SECTION("by declaration") { cluster.roll({{name, "60"}}); }
  SECTION("on a member of 0.6.0") { cluster.map.put_setting(name, "60"); }
  CHECK(cluster.value(name) == "60");
  CHECK_FALSE(is_healing_unconfirmed(cluster.map));
  cluster.config_set(name, "0");
  CHECK_FALSE(is_healing_unconfirmed(cluster.map));
}

TEST_CASE("declared: the migration waits for upgraded members' declarations", "[server]") {
  fails_with("declared: the migration records outdated declarations");
  DeclaringCluster cluster({}, Origin::older_release);
  for (uint16_t number = 1; number <= 3; ++number) cluster.announce(number, {});
  const std::vector<ConfigEntry> entries{{.name = "timeout", .value = "30"}};
  cluster.put({first_setting(topology::kAdoptedSetting, {}),
               first_setting(kClusterConfigSetting, entries)});
  // After a full stop, the leader sees the map before the other members have announced their start.
  const std::string current = cluster.map.members.front().program;
  for (size_t i = 1; i < 3; ++i) cluster.map.members[i].program = "0.5.0";
  cluster.lead();
  for (topology::Member& member : cluster.map.members) member.program = current;
  for (uint16_t number = 1; number <= 3; ++number) cluster.announce(number, {{"timeout", "0"}});
  cluster.lead();
  CHECK(has_adoption_records(cluster.map));
  CHECK(config_entries(cluster.map) == entries);
}

TEST_CASE("declared: replicaof neither erases data nor undoes a promotion", "[server]") {
  fails_with("declared: replicaof erases the first member's data");
  const Flags standby{{"replicaof", "east 6379"}};
  const DeclaringCluster filled(standby, Origin::with_data);
  CHECK(source_in_force(filled.map) == "no one");
  CHECK(filled.condition() == "pending");

  DeclaringCluster cluster(standby);
  cluster.roll({{"replicaof", "no one"}});
  CHECK(source_in_force(cluster.map) == "east 6379");
  cluster.map.put_setting(kSourceSetting, format_no_source(1));
  cluster.roll(standby);
  CHECK(cluster.condition() == "overridden");
  cluster.roll({{"replicaof", "west 6379"}});
  CHECK(source_in_force(cluster.map) == "no one");
  CHECK(cluster.condition() == "pending");
}

}  // namespace quoris::server::adoption_test
