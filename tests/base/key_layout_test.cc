#include "base/key_layout.h"

#include <catch2/catch.hpp>
#include <string>

namespace quoris::key_layout_test {

TEST_CASE("key layout: a group's name is hashed like a hash tag", "[base]") {
  const KeyLayout layout = KeyLayout::parse("bull:*: queue,retry,stat: a*-*/ queue:x b").value();
  const auto [key, group] = GENERATE(table<std::string, std::string>({
      {"bull:mail:7", "bull:mail:"},
      {"bull:mail:7:logs", "bull:mail:"},
      {"bull::7", "bull::"},
      {"bull:mail", "b"},  // `*` has no end, so a later rule applies
      {"queues", "queue"},
      {"queue:x", "queue"},
      {"stat:processed", "queue"},
      {"a/1-2/3", "a/1-2/"},
      {"retry{}", "queue"},
  }));
  CHECK(layout.group_of(key) == group);
  CHECK(layout.tag_of(key) == group);
  CHECK(layout.slot_of(key) == key_slot::slot_of("{" + group + "}"));
}

TEST_CASE("key layout: a hash tag wins, and other keys keep their slots", "[base]") {
  const KeyLayout layout = KeyLayout::parse("bull:*: stat:").value();
  for (const std::string_view key : {"bull:{a}:1", "stat:{b}", "stat", "Stat:1", "xstat:", ""}) {
    CHECK_FALSE(layout.group_of(key));
    CHECK(layout.slot_of(key) == key_slot::slot_of(key));
  }
  CHECK(KeyLayout().slot_of("bull:a:1") == key_slot::slot_of("bull:a:1"));
}

TEST_CASE("key layout: a lone star puts the remaining keys beside the sequencer", "[base]") {
  const KeyLayout layout = KeyLayout::parse("user:*: *").value();
  for (const std::string_view key : {"user:1", "other", ""}) {
    CHECK(layout.group_of(key) == "*");
    CHECK(layout.slot_of(key) == Slot{0});
  }
  CHECK(layout.slot_of("user:1:a") == key_slot::slot_of("user:1:"));
  CHECK(layout.slot_of("{a}") == key_slot::slot_of("a"));
}

TEST_CASE("key layout: the text has one form", "[base]") {
  CHECK(KeyLayout::parse("  a:*:\t\n b,c ").value().text() == "a:*: b,c");
  CHECK(KeyLayout::parse(" ").value() == KeyLayout());
  CHECK(KeyLayout::parse("a b").value() != KeyLayout::parse("b a").value());
}

TEST_CASE("key layout: an invalid rule is named", "[base]") {
  std::string most;
  std::string longest;
  for (size_t i = 0; i < KeyLayout::kPrefixesMax / 2; ++i) most += "a,b ";
  for (int i = 0; i < 8; ++i) longest += std::string(KeyLayout::kPrefixBytesMax - 1, 'a') + ' ';
  REQUIRE(KeyLayout::parse(most));
  REQUIRE(KeyLayout::parse(longest));
  const auto [text, message] = GENERATE_COPY(table<std::string, std::string>({
      {"a user:*", "\"user:*\" needs the character"},
      {"a**:", "needs the character"},
      {"a:*:,b", "commas join only plain prefixes"},
      {"a,", "empty prefix"},
      {",a", "empty prefix"},
      {"* a", "\"a\" never applies"},
      {"a\x01", "control character"},
      {"\"a b\"", "a quote"},
      {std::string(KeyLayout::kPrefixBytesMax + 1, 'a'), "over 128 bytes"},
      {most + "c", "\"c\" exceeds the limit of 32 prefixes"},
      {longest + "c", "\"c\" exceeds the limit of 1024 bytes"},
  }));
  CHECK_THAT(KeyLayout::parse(text).error().message, Catch::Contains(message));
}

}  // namespace quoris::key_layout_test
