#include "server/stats/key_set_sampler.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "base/field_codec.h"
#include "base/key_slot.h"

namespace quoris::server::key_set_sampler_test {
namespace {

void offer(KeySetSampler& sampler, const std::string& key) {
  sampler.count(true);
  if (sampler.draw()) sampler.add({.keys = {key}});
}

TEST_CASE("key sets: early and late requests are sampled alike, and few are looked at",
          "[server]") {
  KeySetSampler sampler;
  REQUIRE(sampler.open(1, 1'000));
  for (int i = 0; i < 100'000; ++i) offer(sampler, i < 50'000 ? "early" : "late");
  int drawn = 0;
  for (int i = 0; i < 10'000; ++i) drawn += sampler.draw() ? 1 : 0;
  CHECK(drawn < 100);
  sampler.count(false);
  const TrafficSample sample = sampler.close(1);
  CHECK(sample.requests == 100'001);
  CHECK(sample.candidates == 100'000);
  REQUIRE(sample.sets.size() == KeySetSampler::kSetsMax);
  const auto early =
      std::ranges::count_if(sample.sets, [](const KeySet& set) { return set.keys[0] == "early"; });
  CHECK(early > 215);
  CHECK(early < 297);
}

TEST_CASE("key sets: the sample lasts as long as its readers", "[server]") {
  KeySetSampler sampler;
  offer(sampler, "before");
  REQUIRE(sampler.open(1, 1'000));
  REQUIRE(sampler.open(2, 2'000));
  offer(sampler, "during");
  CHECK(sampler.close(1).sets.size() == 1);
  sampler.expire(2'000);
  CHECK(sampler.is_open(2));
  sampler.expire(2'001);
  CHECK_FALSE(sampler.is_on());
  REQUIRE(sampler.open(3, 3'000));
  CHECK(sampler.close(3).requests == 0);
  for (uint64_t reader = 0; reader < KeySetSampler::kReadersMax; ++reader)
    REQUIRE(sampler.open(reader, 3'000));
  CHECK_FALSE(sampler.open(KeySetSampler::kReadersMax, 3'000));
}

TEST_CASE("key sets: long keys stay distinct, and keep a common hash tag", "[server]") {
  const std::string padding(100'000, 'x');
  const std::string tag = GENERATE_REF(std::string("{t}"), "{" + padding + "}");
  KeySet untagged;
  for (const char* const end : {"a", "b", "a"}) untagged.add("user:7:" + padding + end);
  REQUIRE(untagged.keys.size() == 2);
  CHECK(untagged.keys[1].starts_with("user:7:"));
  CHECK(untagged.keys[1].size() == KeySet::kKeyBytesMax);

  KeySet tagged;
  tagged.add(tag + "short");
  tagged.add(padding + tag);
  CHECK(key_slot::slot_of(tagged.keys.front()) == key_slot::slot_of(tagged.keys.back()));
}

TEST_CASE("key sets: the largest sample is smaller than a frame between nodes", "[server]") {
  const size_t length = GENERATE(size_t{10}, size_t{46}, size_t{1'000});
  KeySet set;
  for (int i = 10; i < 100; ++i) set.add(std::to_string(i) + std::string(length, 'x'));
  const TrafficSample sample{.sets = std::vector<KeySet>(KeySetSampler::kSetsMax, set)};
  CHECK(encode_fields(sample).size() < 900'000);
}

}  // namespace
}  // namespace quoris::server::key_set_sampler_test
