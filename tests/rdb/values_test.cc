// Values in Redis's format: each way in which one was ever written, and what is damaged.
//
// The bytes are written here from the formats; what redis-server 7.0.15 writes itself is read in
// redis-tests/migration/test_dump.py.
#include <catch2/catch.hpp>
#include <limits>
#include <string>
#include <vector>

#include "rdb/crc64.h"
#include "rdb/payload.h"
#include "rdb/value_reader.h"
#include "rdb/value_types.h"
#include "rdb/value_writer.h"
#include "tests/store/replica_fixture.h"

namespace quoris::rdb::values_test {
namespace {

using namespace std::string_literals;
using Strings = std::vector<std::string>;

std::string operator+(ValueType type, const std::string& bytes) {
  return std::string(1, static_cast<char>(type)) + bytes;
}

std::string text(const std::string& bytes) {
  return std::string(1, static_cast<char>(bytes.size())) + bytes;
}

// `bytes` with zeros in them.
template <size_t kSize>
std::string raw(const char (&bytes)[kSize]) {
  return {bytes, kSize - 1};
}

struct Read {
  Verdict verdict = Verdict::good;
  Strings elements;
  std::vector<double> scores;
  std::vector<int64_t> times;
  bool at_end = false;
};

Read read(const std::string& bytes) {
  ByteReader reader(bytes);
  Value value;
  Read result;
  result.verdict = read_value(reader.byte(), reader, value);
  result.elements.assign(value.elements.begin(), value.elements.end());
  result.scores = value.scores;
  result.times = value.times;
  result.at_end = reader.at_end();
  return result;
}

void check(const std::string& bytes, const Strings& elements,
           const std::vector<double>& scores = {}) {
  const Read result = read(bytes);
  CHECK(result.verdict == Verdict::good);
  CHECK(result.at_end);
  CHECK(result.elements == elements);
  CHECK(result.scores == scores);
  // However it is cut, nothing is read behind its end.
  for (size_t size = 1; size < bytes.size(); ++size) {
    CHECK(read(bytes.substr(0, size)).verdict == Verdict::damaged);
  }
}

TEST_CASE("rdb: strings in all their forms", "[rdb]") {
  check(ValueType::string + text("abc"), {"abc"});
  check(ValueType::string + text(""), {""});
  check(ValueType::string + raw("\xC0\xFB"), {"-5"});
  check(ValueType::string + raw("\xC1\x00\x80"), {"-32768"});
  check(ValueType::string + raw("\xC2\x00\x00\x01\x00"), {"65536"});
  check(ValueType::string + (raw("\x40\x50") + std::string(80, 'x')), {std::string(80, 'x')});
  // "a", then 19 bytes from one before on.
  check(ValueType::string + raw("\xC3\x05\x14\x00\x61\xE0\x0A\x00"), {std::string(20, 'a')});
}

TEST_CASE("rdb: collections string by string", "[rdb]") {
  check(ValueType::list + ("\x02" + text("b") + text("a")), {"b", "a"});
  check(ValueType::set + ("\x02" + text("b") + text("a")), {"b", "a"});
  check(ValueType::hash + ("\x01" + text("f") + text("v")), {"f", "v"});
  check(ValueType::zset + ("\x02" + text("m") + text("1.5") + text("n") + "\xFF"), {"m", "n"},
        {1.5, -std::numeric_limits<double>::infinity()});
  check(ValueType::zset_2 + ("\x01" + text("m") + raw("\x00\x00\x00\x00\x00\x00\xF8\x3F")), {"m"},
        {1.5});
}

TEST_CASE("rdb: the blocks of small collections", "[rdb]") {
  const std::string header = raw("\0\0\0\0\0\0\0\0\0\0");
  const std::string ziplist =
      header + raw("\x00\x01g\x03\xFE\x07\x03\xC0\x00\x01\x04\xF0\xFF\xFF\xFF\x05\xF4\xFF");
  check(ValueType::list_ziplist + text(ziplist), {"g", "7", "256", "-1", "3"});
  const std::string pairs = header + raw("\x00\x01g\x03\xF3\xFF");
  check(ValueType::hash_ziplist + text(pairs), {"g", "2"});
  check(ValueType::zset_ziplist + text(pairs), {"g"}, {2});
  check(ValueType::list_ziplists + ("\x02" + text(pairs) + text(pairs)), {"g", "2", "g", "2"});

  const std::string listpack =
      raw("\0\0\0\0\0\0\x81g\x02\x05\x01\xDF\xFF\x02\xF1\x00\x01\x03\xF2\xFE\xFF\xFF\x04\xFF");
  const Strings elements = {"g", "5", "-1", "256", "-2"};
  check(ValueType::set_listpack + text(listpack), elements);
  // A node of the list in a block, and one that is a single item.
  check(ValueType::list_listpacks + ("\x02\x02" + text(listpack) + "\x01" + text("plain")),
        {"g", "5", "-1", "256", "-2", "plain"});
  check(ValueType::set_intset + text(raw("\x02\0\0\0\x02\0\0\0\xFF\xFF\x07\0")), {"-1", "7"});
  check(ValueType::hash_zipmap + text(raw("\x01\x01g\x02\x01hi?\xFF")), {"g", "hi"});
}

TEST_CASE("rdb: hashes with fields that expire, as Redis 8.8 and Valkey 9.1 wrote them", "[rdb]") {
  const std::vector<int64_t> times = {33'333'333'333'000, 33'333'333'333'500, store::kNoExpiry};
  const std::string earliest = raw("\x08\x14~\x05Q\x1E\0\0");
  const std::string later = raw("\xFC\x15~\x05Q\x1E\0\0");
  const std::string table = earliest + raw("\x03\x01\x01"
                                           "a\xC0\x01\x41\xF5\x01"
                                           "b\xC0\x02\0\x01"
                                           "c\xC0\x03");
  const std::string listpack = raw("\x2C\0\0\0\x09\0\x81"
                                   "a\x02\x01\x01\xF4") +
                               earliest +
                               raw("\x09\x81"
                                   "b\x02\x02\x01\xF4") +
                               later +
                               raw("\x09\x81"
                                   "c\x02\x03\x01\0\x01\xFF");
  const std::string valkey = raw("\x03\x01"
                                 "a\xC0\x01") +
                             earliest +
                             raw("\x01"
                                 "b\xC0\x02") +
                             later +
                             raw("\x01"
                                 "c\xC0\x03") +
                             std::string(8, '\xFF');
  for (const std::string& bytes :
       {ValueType::hash_timed + table, ValueType::hash_timed_listpack + (earliest + text(listpack)),
        ValueType::hash_valkey + valkey}) {
    check(bytes, {"a", "1", "b", "2", "c", "3"});
    CHECK(read(bytes).times == times);
  }
  // A time before 1970.
  CHECK(read(ValueType::hash_valkey + (raw("\x01\x01"
                                           "a\xC0\x01") +
                                       std::string(8, '\xFE')))
            .verdict == Verdict::damaged);
}

TEST_CASE("rdb: what can't be a value is damaged or unsupported", "[rdb]") {
  CHECK(read(ValueType::list + "\0"s).verdict == Verdict::damaged);
  CHECK(read(ValueType::set + ("\x02" + text("a") + text("a"))).verdict == Verdict::damaged);
  CHECK(read(ValueType::hash + ("\x7F\xFF" + text("a"))).verdict == Verdict::damaged);
  CHECK(read(ValueType::zset + ("\x01" + text("a") + "\xFD")).verdict == Verdict::damaged);
  CHECK(read(ValueType::string + raw("\xC3\x05\x15\x00\x61\xE0\x0A\x00")).verdict ==
        Verdict::damaged);  // one byte more than it makes
  CHECK(read("\x07" + text("module")).verdict == Verdict::unsupported);
}

TEST_CASE("rdb: the checksum of many bytes at once is that of each in turn", "[rdb]") {
  std::string bytes;
  uint64_t in_turn = 0;
  for (unsigned i = 0; i < 300; ++i) {
    bytes += static_cast<char>(i * 167);
    in_turn = crc64(std::string_view(bytes).substr(i), in_turn);
    REQUIRE(crc64(bytes) == in_turn);
  }
}

TEST_CASE("rdb: a list is written with items of every length, and read back", "[rdb]") {
  Strings items = {"-9223372036854775808", "7"};
  for (size_t i = 0; i < 3000; ++i) items.emplace_back(i % 1000 < 900 ? i % 64 : i % 200, 'x');
  const std::vector<std::string_view> views(items.begin(), items.end());
  store::testing::Replicated pair;
  pair.writer().list_insert(pair.key("k"), nullptr, 0, views, "");
  std::string bytes;
  size_t steps = 0;
  append_value(bytes, *pair.find("k"), [&steps](size_t count) { steps += count; });
  CHECK(read(bytes).elements == items);
  CHECK(steps == items.size());
}

TEST_CASE("rdb: a payload has its checksum and a version", "[rdb]") {
  CHECK(crc64("123456789") == 0xe9c6d914c4b8d9ca);
  std::string payload = ValueType::string + text("abc");
  const std::string value = payload;
  append_footer(payload);
  CHECK(value_of(payload) == value);
  for (size_t at = 0; at < payload.size(); ++at) {
    std::string damaged = payload;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    CHECK_FALSE(value_of(damaged));
  }
  CHECK_FALSE(value_of(payload.substr(0, payload.size() - 1)));
  CHECK_FALSE(value_of(""));
}

TEST_CASE("rdb: a payload of any version is read, unless its type is an unknown one of Valkey",
          "[rdb]") {
  const auto is_read = [](ValueType type, unsigned version) {
    std::string payload = type + text("abc");
    append_footer(payload, version);
    return value_of(payload).has_value();
  };
  for (const unsigned version : {6U, 14U, 15U, 79U, 80U, 81U}) {
    CHECK(is_read(ValueType::string, version));
    CHECK(is_read(ValueType::hash_timed, version) == (version < 80));
  }
}

TEST_CASE("rdb: only a payload of Redis 8.10 or later may omit its checksum", "[rdb]") {
  const auto is_read = [](char version) {
    return value_of(ValueType::string + text("abc") + version + std::string(9, '\0')).has_value();
  };
  CHECK(is_read(15));
  CHECK_FALSE(is_read(14));
  CHECK_FALSE(is_read(81));
}

TEST_CASE("rdb: a listpack's element may have either form of its back length", "[rdb]") {
  const auto [size, longer] = GENERATE(std::pair{size_t{16'378}, raw("\0\xFF\xFF")},
                                       std::pair{size_t{2'097'146}, raw("\0\xFF\xFF\xFF")});
  const std::string item(size, 'x');
  for (const std::string& back : {longer, '\x7F' + longer.substr(2)}) {
    std::string block = std::string(6, '\0') + '\xF0';
    append_little(block, size, 4);
    // The next element begins with a zero as well.
    block += item + back + raw("\0\1\xFF");
    std::string value;
    append_string(value, block);
    const Read result = read(ValueType::set_listpack + value);
    CHECK(result.verdict == Verdict::good);
    CHECK((result.elements == Strings{item, "0"}));
  }
}

TEST_CASE("rdb: compact hashes", "[rdb]") {
  const auto listpack = [](const std::string& items) {
    return text(std::string(6, '\0') + items + '\xFF');
  };
  const std::string fields =
      GENERATE_REF('\0' + listpack("\x81x\2\x82yy\3"), "\1\2" + text("x") + text("yy"));
  check(ValueType::hash_compact + fields + text("one") + "\xC0\2", {"x", "one", "yy", "2"});
  const auto with_values = [&](const std::string& values) {
    return ValueType::hash_compact_listpack + fields + listpack("\7\1" + values);
  };
  check(with_values("\x83one\4\2\1"), {"x", "one", "yy", "2"});
  CHECK(read(with_values("\2\1")).verdict == Verdict::damaged);
  CHECK(read(with_values("\2\1\2\1\2\1")).verdict == Verdict::damaged);
  CHECK(read(ValueType::hash_compact + fields + text("one")).verdict == Verdict::damaged);
}

TEST_CASE("rdb: a server's name tells its dialect", "[rdb]") {
  CHECK(dialect_of_server("redis-8.6.2") == Dialect::redis);
  CHECK(dialect_of_server("redis-8.10") == Dialect::redis_8_8);
  CHECK(dialect_of_server("valkey-8.1") == Dialect::redis);
  CHECK(dialect_of_server("valkey-9.0.3") == Dialect::valkey);
  CHECK(dialect_of_server("valkey-10.0") == Dialect::valkey_9_1);
  for (const char* wrong : {"", "redis", "redis-8", "redis-x.1", "other-9.1"}) {
    CHECK_FALSE(dialect_of_server(wrong));
  }
}

}  // namespace
}  // namespace quoris::rdb::values_test
