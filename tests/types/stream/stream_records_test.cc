// Stream records: bytes that came from outside are checked before anything is done.
#include "types/stream/value/stream_records.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/store/test_rng.h"

namespace quoris::store::stream_records_test {
namespace {

// All kinds in one run.
std::string all_kinds() {
  StreamRecords records;
  records.state({.last_id = {.ms = 9, .seq = 1}, .erased_id = {.ms = 4}, .added = 12});
  const std::vector<std::string_view> fields = {"name", "value", "17", "-5"};
  records.added(13, {.ms = 10}, fields);
  records.added(14, kStreamIdMax, fields);
  records.erased({.ms = 10});
  records.trimmed({.ms = 3});
  records.group("g", {.ms = 5, .seq = 6}, StreamGroup::kUnknown);
  records.consumer("ann", 1'700'000'000'000);
  records.pending({.ms = 5, .seq = 6}, 1'700'000'000'001, 3);
  records.consumer("bob", -1);
  records.no_consumer("bob");
  records.group("h", {}, 7);
  records.in_group("g");
  records.settled({.ms = 8});
  records.no_group("h");
  records.no_idmp();
  records.idmp({.added = 9});
  for (const std::string_view producer : {"p", "12"}) {
    for (const std::string_view iid : {"a", "7", "c"}) records.iid(producer, iid, {.ms = 10});
  }
  records.no_iid("p", "a");
  return std::string(records.bytes());
}

TEST_CASE("stream records: all kinds do what they say", "[store]") {
  const std::string run = all_kinds();
  REQUIRE(are_records(run));
  StreamValue stream;
  apply_records(stream, run, {});
  CHECK(stream.state() ==
        StreamState{.last_id = kStreamIdMax, .erased_id = {.ms = 4}, .added = 14});
  CHECK(stream.size() == 1);
  CHECK(stream.groups().size() == 1);
  const StreamGroup* group = stream.find_group("g");
  REQUIRE(group != nullptr);
  CHECK(group->last_id == StreamId{.ms = 5, .seq = 6});
  CHECK(group->consumers().size() == 1);
  CHECK(group->find("ann")->seen_ms == 1'700'000'000'000);
  const StreamPending& pending = group->pending().at({.ms = 5, .seq = 6});
  CHECK(pending.delivered_ms == 1'700'000'000'001);
  CHECK(pending.deliveries == 3);
  CHECK(stream.producers()->by_age().size() == 5);
  CHECK(stream.producers()->find("12", "7")->entry == StreamId{.ms = 10});
  // Once more over what it gave: the same.
  apply_records(stream, run, {});
  CHECK(stream.size() == 1);
  CHECK(stream.find_group("g")->pending().size() == 1);
}

TEST_CASE("stream records: no change of their bytes does harm", "[store]") {
  const std::string run = all_kinds();
  testing::TestRng rng(3);
  size_t refused = 0;
  for (size_t cut = 0; cut < run.size(); ++cut) {
    if (!are_records(std::string_view(run).substr(0, cut))) ++refused;
  }
  CHECK(refused > run.size() / 2);
  for (size_t i = 0; i < 20'000; ++i) {
    std::string changed = run;
    for (size_t n = 1 + rng.below(3); n > 0; --n) {
      changed[rng.below(changed.size())] = static_cast<char>(rng.below(256));
    }
    if (!are_records(changed)) continue;
    StreamValue stream;
    apply_records(stream, changed, {});
  }
}

TEST_CASE("stream records: what needs a group or a consumer is refused without", "[store]") {
  const auto refused = [](auto write) {
    StreamRecords records;
    write(records);
    return !are_records(records.bytes());
  };
  CHECK(refused([](StreamRecords& records) { records.consumer("c", 1); }));
  CHECK(refused([](StreamRecords& records) { records.settled({.ms = 1}); }));
  CHECK(refused([](StreamRecords& records) {
    records.in_group("g");
    records.pending({.ms = 1}, 1, 1);
  }));
  CHECK(refused([](StreamRecords& records) { records.added(1, {.ms = 1}, {}); }));
  CHECK(refused([](StreamRecords& records) { records.iid("p", "i", {.ms = 1}); }));
  CHECK(refused([](StreamRecords& records) { records.idmp({.config = {.max_size = 0}}); }));
}

TEST_CASE("stream records: pieces of any size make up the stream", "[store]") {
  StreamValue stream;
  apply_records(stream, all_kinds(), {});
  StreamRecords records;
  for (uint64_t i = 20; i < 60; ++i) {
    const std::string n = std::to_string(i);
    const std::vector<std::string_view> fields = {"n", n};
    records.added(i, {.ms = i}, fields);
  }
  for (const std::string_view name : {"a", "b", "c"}) {
    records.group(name, {.ms = 3}, 4);
    for (const std::string_view consumer : {"", "x", "y"}) {
      records.consumer(consumer, 5, static_cast<int64_t>(consumer.size()) - 1);
      const uint64_t from = consumer.size() * 100 + static_cast<uint64_t>(consumer == "y") * 50;
      for (uint64_t i = 0; i < 30; ++i) records.pending({.ms = from + i}, 6, i);
    }
  }
  apply_records(stream, records.bytes(), {});
  const auto whole_in_pieces = [&stream](size_t bytes, size_t& count) {
    StreamValue copy;
    StreamPieces pieces;
    StreamRecords piece;
    for (; !pieces.is_through(); ++count) {
      REQUIRE(count < 10'000);
      piece.clear();
      pieces.take(stream, bytes, piece);
      REQUIRE(are_records(piece.bytes()));
      apply_records(copy, piece.bytes(), {});
    }
    StreamPieces all;
    piece.clear();
    all.take(copy, ~size_t{0}, piece);
    return std::string(piece.bytes());
  };
  size_t one = 0;
  const std::string wanted = whole_in_pieces(~size_t{0}, one);
  CHECK(one == 1);
  for (const size_t bytes : {1, 20, 100, 1000}) {
    size_t count = 0;
    CHECK(whole_in_pieces(bytes, count) == wanted);
    CHECK(count > 3);
  }
}

TEST_CASE("stream records: names that entries have in common stand there once", "[store]") {
  const std::string name(100, 'n');
  const std::vector<std::string_view> fields = {name, "value"};
  StreamRecords added;
  for (uint64_t i = 1; i <= 50; ++i) added.added(i, {.ms = i}, fields);
  CHECK(added.bytes().size() > 50 * name.size());
  StreamValue stream;
  apply_records(stream, added.bytes(), {});
  StreamRecords all;
  StreamPieces pieces;
  pieces.take(stream, ~size_t{0}, all);
  CHECK(all.bytes().size() < 10 * name.size());
  StreamValue copy;
  apply_records(copy, all.bytes(), {});
  CHECK(copy.size() == 50);
}

TEST_CASE("stream records: a loaded stream has the blocks of its original", "[store]") {
  const StreamLimits limits = GENERATE(StreamLimits(), StreamLimits{.bytes = 300, .entries = 0});
  testing::TestRng rng(1);
  StreamRecords added;
  std::string name = "a";
  for (uint64_t i = 1; i <= 1'000; ++i) {
    if (rng.below(20) == 0) name = std::string(1 + rng.below(2), 'a');
    const std::string text(rng.below(60), 'v');
    const std::string number = std::to_string(rng.next() >> (1 + rng.below(63)));
    added.added(i, {.ms = i / 3, .seq = i}, std::vector<std::string_view>{name, text, "7", number});
  }
  const auto records_of = [](const StreamValue& stream) {
    StreamRecords all;
    StreamPieces().take(stream, ~size_t{0}, all);
    return std::string(all.bytes());
  };
  StreamValue stream;
  apply_records(stream, added.bytes(), limits);
  StreamValue copy;
  apply_records(copy, records_of(stream), limits);
  CHECK(copy.memory() == stream.memory());
  CHECK(std::ranges::equal(copy.blocks(), stream.blocks(), {}, &StreamBlock::last,
                           &StreamBlock::last));
  apply_records(copy, records_of(stream), limits);
  CHECK((records_of(copy) == records_of(stream)));
}

}  // namespace
}  // namespace quoris::store::stream_records_test
