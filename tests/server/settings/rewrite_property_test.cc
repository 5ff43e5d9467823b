// Property: a start reads back the settings and users that CONFIG REWRITE wrote.
#include <array>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "access/user_lines.h"
#include "admin/rows/rows.h"
#include "config/start_users.h"
#include "server/settings/config_file.h"
#include "tests/store/test_rng.h"

namespace quoris::server::rewrite_property_test {
namespace {

using store::testing::TestRng;

constexpr uint64_t kSeeds = 60;

// Characters that mean something to a config file or to a rule.
constexpr auto kTextPieces = std::to_array<std::string_view>(
    {"a", "B", "7", "'",  "'",  "\"", "\\",    "#",        "(",    ")",
     "*", "-", " ", "\t", "\n", "\r", "\\x41", "\xc3\xa9", "\xff", std::string_view("\0", 1)});

// Values that settings of the other kinds accept.
constexpr auto kTypedValues = std::to_array<std::string_view>(
    {"yes", "no", "0", "1", "64", "777", "-1", "1000", "3mb", "1025kb", "50%", "60 5 7 0", "KEA",
     "Elg", "99.9 0.001", "raft,gossip", "READ ONE WRITE ALL", "pubsub 1mb 1000 5", "[::1]:7 b:8"});

template <class Items>
std::string pick(TestRng& rng, const Items& items) {
  return std::string(items[rng.next() % items.size()]);
}

std::string random_text(TestRng& rng) {
  std::string text;
  for (uint64_t left = rng.next() % 4; left > 0; --left) text += pick(rng, kTextPieces);
  return text;
}

std::string random_value(TestRng& rng, const SettingRow& row) {
  if (const auto* choice = std::get_if<Choice>(&row.kind)) return pick(rng, choice->names);
  if (rng.next() % 2 == 0) return pick(rng, kTypedValues);
  return random_text(rng) + (rng.next() % 2 == 0 ? "" : " 6379");
}

access::User random_user(TestRng& rng, const std::string& name) {
  constexpr auto kPrefixes =
      std::to_array<std::string_view>({"~", "%R~", "&", ">", "+select|", "(+get ~", "(&"});
  constexpr auto kFixedRules = std::to_array<std::string_view>(
      {"on", "nopass", "+@read", "-get", "allchannels", "rate=5", "consistency=read:one"});
  const access::RuleContext context{.commands = command_table()};
  access::User user(name, context);
  for (int i = 0; i < 8; ++i) {
    std::string rule = pick(rng, kPrefixes);
    rule += random_text(rng);
    if (rule.starts_with('(')) rule += ')';
    // A refused rule changes nothing.
    static_cast<void>(user.apply(i % 4 == 0 ? pick(rng, kFixedRules) : rule, context));
  }
  return user;
}

Settings start_with(const std::string& text) {
  Settings settings{command_table()};
  const Status applied = settings.apply_all(parse_config(text, "q.conf", {}));
  INFO((applied ? "" : applied.error().message));
  REQUIRE(applied);
  return settings;
}

}  // namespace

TEST_CASE("rewrite: random values of all settings are read back the same", "[config]") {
  std::string text;  // each round rewrites the file of the round before
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    TestRng rng(seed);
    Settings settings{command_table()};
    for (const SettingRow& row : setting_rows()) {
      // A cluster's map holds some settings instead of the file. Users have the next test.
      if (row.name == "cluster-port" || row.has(only_at_start)) continue;
      for (int tries = 0; tries < 8; ++tries) {
        if (settings.take_over(row, random_value(rng, row))) break;
      }
    }
    text = rewrite_config(seed % 4 == 0 ? "" : text, settings.values());
    CAPTURE(seed, text);
    const Settings restarted = start_with(text);
    for (const SettingRow& row : setting_rows()) {
      CAPTURE(row.name);
      REQUIRE(format_setting(row, restarted.values()) == format_setting(row, settings.values()));
    }
  }
}

TEST_CASE("rewrite: random users are read back the same, also from an ACL file", "[config]") {
  const access::RuleContext context{.commands = command_table()};
  for (uint64_t seed = 1; seed <= 4 * kSeeds; ++seed) {
    TestRng rng(seed);
    const std::string name = random_text(rng);
    if (access::has_space_or_zero(name)) continue;
    const access::User user = random_user(rng, name);
    const std::string line = access::line_of(user);
    SettingValues values;
    values.user_lines = {access::words_of(user)};
    const std::string text = rewrite_config("", values);
    CAPTURE(seed, line, text);
    Settings restarted = start_with(text);
    REQUIRE(load_users(restarted, {}));
    REQUIRE(user_configuration(restarted.values()).lines == std::vector{line});
    const auto from_file = access::user_of_line(line + "\n", context);
    REQUIRE(from_file);
    REQUIRE(access::line_of(*from_file) == line);
  }
}

}  // namespace quoris::server::rewrite_property_test
