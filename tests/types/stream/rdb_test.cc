// Streams in Redis's format: out and in again, each version, and what is damaged.
//
// That the bytes are redis-server's: redis-tests/migration/test_dump.py.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "rdb/value_reader.h"
#include "rdb/value_writer.h"
#include "tests/store/test_rng.h"
#include "types/stream/rdb_format.h"
#include "types/stream/value/stream_records.h"

namespace quoris::rdb::streams_test {
namespace {

using store::StreamId;
using store::StreamRecords;
using store::StreamValue;

using Fields = std::vector<std::string_view>;

// All of a stream in one run of records.
std::string shown(const StreamValue& stream) {
  store::StreamPieces pieces;
  StreamRecords records;
  pieces.take(stream, ~size_t{0}, records);
  return std::string(records.bytes());
}

void fill(StreamValue& stream) {
  StreamRecords records;
  const std::string lengths[] = {std::string(63, 'a'), std::string(64, 'b'), std::string(4095, 'c'),
                                 std::string(4096, 'd'), std::string(16'378, 'e')};
  uint64_t added = 0;
  for (const std::string_view text : lengths) {
    ++added;
    records.added(added, {.ms = added * 70'000}, Fields{"name", text, text, "5"});
  }
  for (const std::string_view number : {"127", "-1", "4095", "-4097", "40000", "9000000",
                                        "-3000000000", "9223372036854775807", "007"}) {
    ++added;
    records.added(added, {.ms = 400'000, .seq = added}, Fields{"name", number});
  }
  ++added;
  records.added(added, store::kStreamIdMax, Fields{"", ""});
  records.erased({.ms = 140'000});
  records.state({.last_id = store::kStreamIdMax, .erased_id = {.ms = 140'000}, .added = added});
  for (const std::string_view name : {"12", "70000", "empty", "workers"}) {
    records.group(name, {.ms = 400'000}, name == "empty" ? store::StreamGroup::kUnknown : 5);
  }
  records.consumer("-5", 1'700'000'000'000);
  records.consumer("ann", 1'700'000'000'001);
  records.pending({.ms = 70'000}, 1'700'000'000'001, 1);
  records.pending({.ms = 140'000}, 1'700'000'000'002, 300);
  apply_records(stream, records.bytes(), {});
}

std::string written(const StreamValue& stream) {
  std::string bytes;
  append_stream(bytes, stream, [](size_t) {});
  return bytes;
}

std::unique_ptr<StreamValue> read(ValueType type, std::string_view bytes) {
  ByteReader reader(bytes);
  Breath breath;
  auto stream = read_stream(type, reader, breath);
  if (stream != nullptr) CHECK(reader.at_end());
  return stream;
}

// 16 bytes, as nodes and what is pending have it.
std::string id(uint64_t ms, uint64_t seq) {
  std::string bytes;
  append_big(bytes, ms, sizeof ms);
  append_big(bytes, seq, sizeof seq);
  return bytes;
}

// A node of 5-1 {n: v}, 5-2 that was erased, and 6-0 {m: 7}.
std::string node() {
  const std::string parts =
      std::string("\2\1\1\1\1\1\x81n\2\0\1", 11) +  // two, one erased, one name, the end
      std::string("\2\1\0\1\0\1\x81v\2\4\1", 11) +  // names of the node, 0, 0, v
      std::string("\3\1\0\1\1\1\x81w\2\4\1", 11) +  // the same, and erased
      std::string("\0\1\1\1\xDF\xFF\2\1\1\x81m\2\7\1\6\1", 16);  // 1, -1, one field
  std::string listpack;
  append_little(listpack, parts.size() + 7, 4);
  append_little(listpack, 22, 2);
  std::string bytes = "\x10" + id(5, 1);
  append_string(bytes, listpack + parts + '\xFF');
  return bytes;
}

TEST_CASE("rdb streams: what is written is read again", "[rdb]") {
  StreamValue stream;
  const std::string none = written(stream);
  CHECK(none == std::string(10, '\0'));
  CHECK(shown(*read(ValueType::stream_2, none)) == shown(stream));
  fill(stream);
  const std::string bytes = written(stream);
  const auto copy = read(ValueType::stream_2, bytes);
  REQUIRE(copy != nullptr);
  CHECK(shown(*copy) == shown(stream));
  CHECK(written(*copy) == bytes);
}

TEST_CASE("rdb streams: the versions of Redis 5 and 7.2", "[rdb]") {
  const std::string length_and_last = "\2\7\1";
  const std::string group = "\1\1g\5\1";  // up to 5-1
  const std::string pending = "\1" + id(5, 1) + std::string("\x10\0\0\0\0\0\0\0\3", 9);
  const std::string seen("\x20\0\0\0\0\0\0\0", 8);
  const std::string consumer = "\1\1c" + seen;
  const auto old = read(ValueType::stream, "\1" + node() + length_and_last + group + pending +
                                               consumer + "\1" + id(5, 1));
  REQUIRE(old != nullptr);
  CHECK(old->size() == 2);
  CHECK(old->contains({.ms = 5, .seq = 1}));
  CHECK(old->contains({.ms = 6, .seq = 0}));
  CHECK(old->state() == store::StreamState{.last_id = {.ms = 7, .seq = 1}, .added = 2});
  const store::StreamGroup* workers = old->find_group("g");
  REQUIRE(workers != nullptr);
  CHECK(workers->entries_read == 1);  // found out from the entries
  CHECK(workers->find("c")->seen_ms == 0x20);
  CHECK(workers->pending().at({.ms = 5, .seq = 1}).deliveries == 3);
  const std::string facts("\5\1\5\2\x09", 5);  // first, highest erased, ever added
  const auto newer =
      read(ValueType::stream_3, "\1" + node() + length_and_last + facts + group + "\x04" + pending +
                                    consumer + seen + "\1" + id(5, 1));
  REQUIRE(newer != nullptr);
  CHECK(newer->state() == store::StreamState{.last_id = {.ms = 7, .seq = 1},
                                             .erased_id = {.ms = 5, .seq = 2},
                                             .added = 9});
  CHECK(newer->find_group("g")->entries_read == 4);
}

TEST_CASE("rdb streams: what consumers gave back, as Redis 8.8 writes it", "[rdb]") {
  const std::string state = "\2\7\1" + std::string("\5\1\5\2\x09", 5);
  const std::string given_back = id(5, 1) + std::string(8, '\0') + "\1";
  const std::string pending = "\2" + given_back + id(6, 0) + std::string("\x10\0\0\0\0\0\0\0\3", 9);
  const std::string seen("\x20\0\0\0\0\0\0\0", 8);
  const std::string group = "\1\1g\6" + std::string("\0\2", 2) + pending + "\1\1c" + seen + seen +
                            "\1" + id(6, 0) + "\1" + id(5, 1);
  // For 100 seconds and 100 ids of a producer; one of them, by "p"; one came once more.
  const std::string producers = "\x40\x64\x40\x64\1\1p\1\1i\5\1\1\1";
  const std::string bytes = "\1" + node() + state + group + producers;
  ByteReader reader(bytes);
  Breath breath;
  const auto found = read_stream(ValueType::stream_5, reader, breath);
  REQUIRE(found != nullptr);
  CHECK(reader.at_end());
  REQUIRE(found->producers() != nullptr);
  CHECK(found->producers()->state == store::IdmpState{.added = 1, .duplicates = 1});
  CHECK(found->producers()->find("p", "i")->entry == StreamId{.ms = 5, .seq = 1});
  const store::StreamGroup* workers = found->find_group("g");
  REQUIRE(workers != nullptr);
  CHECK(workers->pending().at({.ms = 6}).consumer->name == "c");
  CHECK(workers->pending().at({.ms = 5, .seq = 1}).is_released());
  CHECK(workers->pending().at({.ms = 5, .seq = 1}).visible_delivered_ms() == 0);
  for (size_t size = 0; size < bytes.size(); ++size) {
    CHECK(read(ValueType::stream_5, std::string_view(bytes).substr(0, size)) == nullptr);
  }
  // Redis 8.6 has no list of what was given back.
  const std::string group_of_8_6 = "\1\1g\5\1\1" + std::string("\0\0", 2);
  const std::string no_producers = "\x40\x64\x40\x64" + std::string("\0\0\0", 3);
  const std::string of_8_6 = "\1" + node() + state + group_of_8_6 + no_producers;
  ByteReader other(of_8_6);
  CHECK(read_stream(ValueType::stream_4, other, breath)->producers() == nullptr);
  CHECK(other.at_end());
}

TEST_CASE("rdb streams: no damage does harm", "[rdb]") {
  StreamValue stream;
  fill(stream);
  const std::string bytes = written(stream);
  for (size_t size = 0; size < bytes.size(); size += size < 100 ? 1 : 97) {
    CHECK(read(ValueType::stream_2, std::string_view(bytes).substr(0, size)) == nullptr);
  }
  store::testing::TestRng rng(5);
  size_t refused = 0;
  for (size_t i = 0; i < 3'000; ++i) {
    std::string changed = bytes;
    const size_t near = rng.below(2) == 0 ? changed.size() : 400;  // texts are long
    changed[changed.size() - 1 - rng.below(near)] = static_cast<char>(rng.below(256));
    ByteReader reader(changed);
    Breath breath;
    const auto read = read_stream(ValueType::stream_2, reader, breath);
    if (read == nullptr) {
      ++refused;
    } else {
      static_cast<void>(shown(*read));
    }
  }
  CHECK(refused > 100);
}

// One node with entries that have one field, whose name stands there once.
std::string named(size_t name_bytes, uint64_t entries) {
  StreamValue stream;
  const std::string name(name_bytes, 'n');
  const store::StringView fields[] = {store::packed::best_element(name),
                                      store::packed::best_element("1")};
  for (uint64_t i = 1; i <= entries; ++i) stream.put({.ms = i}, fields, {.bytes = 0, .entries = 0});
  return written(stream);
}

TEST_CASE("rdb streams: names that entries share don't fill the memory", "[rdb]") {
  CHECK(read(ValueType::stream_2, named(100'000, 50'000)) == nullptr);
  CHECK(read(ValueType::stream_2, named(60'000, 3'000)) == nullptr);
  // As Redis makes them: a hundred entries share a node.
  CHECK(read(ValueType::stream_2, named(60'000, 100)) != nullptr);
  CHECK(read(ValueType::stream_2, named(2'000, 3'000)) != nullptr);
}

TEST_CASE("rdb streams: a long node becomes several blocks, a short one stays one", "[rdb]") {
  CHECK(read(ValueType::stream_2, named(4, 1'000))->blocks().size() == 1);
  const auto stream = read(ValueType::stream_2, named(4, 80'000));
  CHECK(stream->blocks().size() > 2);
  CHECK(stream->size() == 80'000);
}

TEST_CASE("rdb streams: no delivery was before 1970", "[rdb]") {
  const std::string early(8, '\xFF');
  const std::string group = "\1\1g\5\1\1" + id(5, 1) + early + "\3\1\1c" + early + "\1" + id(5, 1);
  const auto stream = read(ValueType::stream, "\1" + node() + "\2\7\1" + group);
  REQUIRE(stream != nullptr);
  CHECK(stream->find_group("g")->find("c")->seen_ms == 0);
  CHECK(stream->find_group("g")->pending().begin()->second.delivered_ms == 0);
}

}  // namespace
}  // namespace quoris::rdb::streams_test
