// Streams: whatever is done to one, it shows what a simple model of it shows.
#include "types/stream/value/stream_value.h"

#include <catch2/catch.hpp>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/store/test_rng.h"

namespace quoris::store::stream_value_test {
namespace {

using testing::TestRng;

using Fields = std::vector<std::string>;
using Model = std::map<StreamId, Fields>;

constexpr StreamLimits kLimits{.bytes = 300, .entries = 6};

Fields fields_of(const StreamEntry& entry) {
  Fields fields;
  char digits[21];
  entry.for_each([&](const StringView& field, const StringView& value) {
    fields.emplace_back(field.text(digits));
    fields.emplace_back(value.text(digits));
  });
  return fields;
}

// Compares without copying: some values are long.
bool has_fields(const StreamEntry& entry, const Fields& fields) {
  size_t next = 0;
  bool is_equal = true;
  char digits[21];
  entry.for_each([&](const StringView& field, const StringView& value) {
    is_equal = is_equal && next + 1 < fields.size() && field.text(digits) == fields[next] &&
               value.text(digits) == fields[next + 1];
    next += 2;
  });
  return is_equal && next == fields.size();
}

void put(StreamValue& stream, StreamId id, const Fields& fields) {
  std::vector<StringView> elements;
  for (const std::string& field : fields) elements.push_back(packed::best_element(field));
  stream.put(id, elements, kLimits);
}

Fields random_fields(TestRng& rng) {
  const Fields usual = {"name", std::to_string(rng.below(1000)), "text",
                        std::string(rng.below(20), 'x')};
  if (rng.below(4) != 0) return usual;
  if (rng.below(20) == 0) return {"long", std::string(70'000, 'l')};
  return {"other" + std::to_string(rng.below(2)), "-5"};
}

StreamId random_id(TestRng& rng) {
  if (rng.below(50) == 0) return {.ms = ~uint64_t{0} - rng.below(3), .seq = rng.below(3)};
  return {.ms = rng.below(60) * 1000, .seq = rng.below(4)};
}

std::vector<StreamId> ids_of(const StreamValue& stream, StreamId from, StreamId to, bool back) {
  std::vector<StreamId> ids;
  const auto visit = [&ids](const StreamEntry& entry) {
    ids.push_back(entry.id);
    return true;
  };
  if (back) {
    stream.backward(from, to, visit);
  } else {
    stream.forward(from, to, visit);
  }
  return ids;
}

// Counts the nodes from the definition: by the bytes that follow each prefix of a key.
size_t count_radix_nodes(const StreamValue& stream) {
  std::map<std::string, std::set<char>> followers;
  for (const StreamBlock& block : stream.blocks()) {
    std::string prefix;
    for (const uint64_t half : {block.base().ms, block.base().seq}) {
      for (int shift = 56; shift >= 0; shift -= 8) {
        followers[prefix].insert(static_cast<char>(half >> shift));
        prefix += static_cast<char>(half >> shift);
      }
    }
  }
  size_t nodes = stream.blocks().size();
  for (const auto& [prefix, bytes] : followers) {
    const bool continues_run = !prefix.empty() && bytes.size() == 1 &&
                               followers.at(prefix.substr(0, prefix.size() - 1)).size() == 1;
    if (!continues_run) ++nodes;
  }
  return std::max<size_t>(nodes, 1);
}

void check_equal(const StreamValue& stream, const Model& model, TestRng& rng) {
  REQUIRE(stream.size() == model.size());
  REQUIRE(stream.first_id() == (model.empty() ? kNoStreamId : model.begin()->first));
  REQUIRE(stream.last_entry_id() == (model.empty() ? kNoStreamId : model.rbegin()->first));
  size_t blocks = sizeof(StreamBlock) * stream.blocks().size();
  auto at = model.begin();
  stream.forward({}, kStreamIdMax, [&](const StreamEntry& entry) {
    REQUIRE(entry.id == at->first);
    if (!has_fields(entry, at->second)) REQUIRE(fields_of(entry) == at->second);
    ++at;
    return true;
  });
  REQUIRE(at == model.end());
  for (const StreamBlock& block : stream.blocks()) blocks += block.memory();
  REQUIRE(stream.memory() > blocks);
  const StreamId from = random_id(rng);
  const StreamId to = random_id(rng);
  std::vector<StreamId> wanted;
  for (auto one = model.lower_bound(from); one != model.end() && one->first <= to; ++one) {
    wanted.push_back(one->first);
  }
  REQUIRE(ids_of(stream, from, to, false) == wanted);
  std::reverse(wanted.begin(), wanted.end());
  REQUIRE(ids_of(stream, from, to, true) == wanted);
  REQUIRE(stream.contains(from) == model.contains(from));
  StreamValue::Finder finder(stream);
  for (const StreamId id : {from, from, next_id(from), to, next_id(next_id(to)), next_id(to)}) {
    const StreamEntry* const entry = finder.find(id);
    REQUIRE((entry != nullptr) == model.contains(id));
    if (entry != nullptr) REQUIRE(has_fields(*entry, model.at(id)));
  }
}

TEST_CASE("streams: a value shows what a simple model of it shows", "[store]") {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    TestRng rng(seed);
    StreamValue stream;
    Model model;
    for (size_t i = 0; i < 300; ++i) {
      const StreamId last = model.empty() ? kNoStreamId : model.rbegin()->first;
      const uint64_t what = rng.below(10);
      if (what < 6 && last.ms < 1'000'000) {
        const StreamId id = {.ms = last.ms + rng.below(300), .seq = last.seq + 1};
        put(stream, id, model[id] = random_fields(rng));
      } else if (what < 7) {
        const StreamId id = random_id(rng);
        put(stream, id, model[id] = random_fields(rng));
      } else if (what < 9) {
        const auto some = model.lower_bound(random_id(rng));
        const StreamId id = some == model.end() ? random_id(rng) : some->first;
        stream.erase(id);
        model.erase(id);
      } else if (rng.below(4) == 0) {
        const StreamId id = random_id(rng);
        stream.trim(id);
        model.erase(model.begin(), model.upper_bound(id));
      }
      check_equal(stream, model, rng);
      if (i % 50 == 49) REQUIRE(stream.radix_nodes() == count_radix_nodes(stream));
    }
    Breath breath;
    const auto copy = stream.clone(breath);
    check_equal(static_cast<const StreamValue&>(*copy), model, rng);
  }
}

TEST_CASE("streams: the count of radix nodes follows each block that comes or goes", "[store]") {
  TestRng rng(1);
  StreamValue stream;
  const std::vector<StringView> fields = {{.bytes = "name"}, {.bytes = "value"}};
  for (size_t i = 0; i < 1000; ++i) {
    const StreamId id = {.ms = rng.below(2) << 56 | rng.below(2) << 48 | rng.below(2) << 16,
                         .seq = rng.below(2) << 8 | (1 + rng.below(3))};
    if (rng.below(100) == 0) stream.trim(id);
    rng.below(2) == 0 ? stream.put(id, fields, {.entries = 1}) : stream.erase(id);
    REQUIRE(stream.radix_nodes() == count_radix_nodes(stream));
  }
  Breath breath;
  CHECK(static_cast<StreamValue&>(*stream.clone(breath)).radix_nodes() == stream.radix_nodes());
}

TEST_CASE("streams: erasing an entry does not write its block anew", "[store]") {
  const std::vector<StringView> fields = {{.bytes = "name"}, {.bytes = "value"}};
  StreamBlock block({.ms = 1}, fields);
  for (uint64_t i = 2; i <= 100; ++i) block.append({.ms = i * 20, .seq = i % 3 * 127}, fields);
  const auto first_value = [&block] {
    StreamEntry entry;
    StreamBlock::Reader(block).next(entry);
    const void* address = nullptr;
    entry.for_each(
        [&](const StringView&, const StringView& value) { address = value.bytes.data(); });
    return address;
  };
  const void* const address = first_value();
  for (const uint64_t i : {50U, 51U, 49U, 100U, 2U}) {
    block.erase({.ms = i * 20, .seq = i % 3 * 127});
    CHECK(first_value() == address);
  }
  CHECK(block.count() == 95);
  CHECK(block.written() == 100);
  CHECK(block.last() == StreamId{.ms = 1980});
}

TEST_CASE("streams: entries that come behind the newest one fill blocks of the usual size",
          "[store]") {
  StreamValue stream;
  put(stream, {.ms = 0, .seq = 1}, {"name", "first"});
  put(stream, {.ms = 9'000, .seq = 0}, {"name", "newest"});
  for (uint64_t i = 1; i <= 200; ++i) put(stream, {.ms = i, .seq = 0}, {"name", "x"});
  CHECK(stream.size() == 202);
  CHECK(ids_of(stream, kNoStreamId, kStreamIdMax, false).size() == 202);
  for (const StreamBlock& block : stream.blocks()) CHECK(block.count() <= kLimits.entries);
  CHECK(stream.blocks().size() <= 202 / kLimits.entries + 3);
}

TEST_CASE("streams: a retracted entry leaves no trace in its block", "[store]") {
  const std::string large(100'000, 'x');
  const std::vector<StringView> small_fields = {{.bytes = "name"}, {.bytes = "small"}};
  const std::vector<StringView> large_fields = {{.bytes = "other"}, {.bytes = large}};
  StreamBlock block({.ms = 1}, small_fields);
  block.append({.ms = 2, .seq = 7}, small_fields);
  block.append({.ms = 900}, large_fields);
  block.retract({.ms = 900});
  CHECK(block.written() == 2);
  CHECK(block.memory() < 1'000);
  block.append({.ms = 2, .seq = 8}, small_fields);
  std::vector<StreamId> ids;
  StreamBlock::Reader reader(block);
  for (StreamEntry entry; reader.next(entry);) ids.push_back(entry.id);
  CHECK(ids == std::vector<StreamId>{{.ms = 1}, {.ms = 2, .seq = 7}, {.ms = 2, .seq = 8}});
}

TEST_CASE("streams: a trim is planned by whole blocks where it may be approximate", "[store]") {
  StreamValue stream;
  for (uint64_t i = 1; i <= 20; ++i) put(stream, {.ms = i}, {"f", "v"});
  const auto plan = [&stream](const StreamTrim& trim) {
    const StreamValue::Trimmed trimmed = stream.plan(trim);
    return std::pair(trimmed.count, trimmed.up_to.ms);
  };
  using By = StreamTrim::By;
  using Plan = std::pair<size_t, uint64_t>;
  CHECK(plan({}) == Plan{0, 0});
  CHECK(plan({.by = By::length, .length = 11}) == Plan{9, 9});
  CHECK(plan({.by = By::length, .length = 11, .approximate = true}) == Plan{6, 6});
  CHECK(plan({.by = By::length, .length = 1, .approximate = true, .limit = 13}) == Plan{12, 12});
  CHECK(plan({.by = By::length}) == Plan{20, 20});
  CHECK(plan({.by = By::id, .from_id = {.ms = 9}}) == Plan{8, 8});
  CHECK(plan({.by = By::id, .from_id = {.ms = 9}, .approximate = true}) == Plan{6, 6});
  CHECK(plan({.by = By::id, .from_id = kStreamIdMax}) == Plan{20, 20});
}

TEST_CASE("streams: what a group has is counted, and goes with it", "[store]") {
  StreamValue stream;
  const size_t empty = stream.memory();
  StreamGroup& group = stream.group("g");
  StreamConsumer& ann = group.see("ann", 5);
  StreamConsumer& bob = group.see("a consumer with a long name", 6);
  for (uint64_t i = 0; i < 100; ++i) group.deliver({.ms = i}, ann, 7, 1);
  const size_t delivered = stream.memory();
  CHECK(delivered > empty + 100 * 64);
  group.deliver({.ms = 50}, bob, 8, 2);
  CHECK(stream.memory() == delivered);
  CHECK(ann.pending.size() == 99);
  CHECK(group.pending().at({.ms = 50}).consumer == &bob);
  group.settle({.ms = 50});
  group.settle({.ms = 50});
  CHECK(group.pending().size() == 99);
  group.remove("ann");
  CHECK(group.pending().empty());
  CHECK(group.find("ann") == nullptr);
  stream.remove_group("g");
  CHECK(stream.memory() == empty);
}

TEST_CASE("streams: one is freed bit by bit", "[store]") {
  StreamValue stream;
  for (uint64_t i = 1; i <= 20; ++i) put(stream, {.ms = i}, {"f", "v"});
  StreamGroup& group = stream.group("g");
  for (uint64_t i = 0; i < 20; ++i) group.deliver({.ms = i}, group.see("c", 1), 7, 1);
  size_t steps = 0;
  while (stream.free_some(5) > 0) ++steps;
  CHECK(steps >= 7);
  CHECK(stream.blocks().empty());
  CHECK(stream.groups().empty());
}

}  // namespace
}  // namespace quoris::store::stream_value_test
