// A dump that comes in parts.
#include "types/loader/dump_reader.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "rdb/crc64.h"
#include "rdb/value_writer.h"

namespace quoris::loader::dump_reader_test {
namespace {

using Found = DumpReader::Found;
constexpr uint64_t kNoLimit = uint64_t{1} << 30;

// `bytes` with zeros in them.
template <size_t kSize>
std::string raw(const char (&bytes)[kSize]) {
  return {bytes, kSize - 1};
}

std::string text(const std::string& bytes) {
  return std::string(1, static_cast<char>(bytes.size())) + bytes;
}

// Two databases, an expiry, an idle time, a note on the file, a list, an end with its checksum.
std::string dump() {
  std::string file = "REDIS0010";
  file += "\xFA" + text("redis-ver") + text("7.0.15");
  file += std::string("\xFE\0\xFB\2\1", 5);
  file += std::string("\0", 1) + text("plain") + text("one");
  file += std::string("\xFC\1\2\3\4\5\0\0\0", 9) + "\xF8\x07";
  file += std::string("\0", 1) + text("ends") + text("two");
  file += "\xFE\x03";
  file += "\x01" + text("list") + "\x03" + text("a") + text("b") + text("c");
  file += "\xFF";
  uint64_t checksum = rdb::crc64(file);
  for (int i = 0; i < 8; ++i, checksum >>= 8) file += static_cast<char>(checksum & 0xFF);
  return file;
}

// What it yields: a line for each key, and how it ends.
std::vector<std::string> read(const std::string& file, size_t part) {
  std::vector<std::string> lines;
  ByteInput input(kNoLimit);
  DumpReader reader(input, true);
  for (size_t at = 0;; at += part) {
    const bool all_there = at + part >= file.size();
    input.add(std::string_view(file).substr(at, part), all_there);
    while (true) {
      const DumpKey& key = reader.key();
      const Result<Found> found = reader.next();
      if (!found) {
        lines.push_back("error: " + found.error().message);
        return lines;
      }
      if (*found == Found::nothing) break;
      if (*found == Found::end) {
        lines.push_back("end, " + std::to_string(input.rest().size()) + " bytes behind it");
        return lines;
      }
      lines.push_back(std::to_string(raw(key.db)) + " " + key.name + " " +
                      std::to_string(key.expire_at_ms) + " " + std::to_string(key.idle_s) + " " +
                      std::to_string(key.outline.size) + " " + std::to_string(key.bytes.size()));
    }
    REQUIRE_FALSE(all_there);
  }
}

const std::vector<std::string> kWhole = {"0 plain -1 -1 3 4", "0 ends 21542142465 7 3 4",
                                         "3 list -1 -1 7 7", "end, 0 bytes behind it"};

}  // namespace

TEST_CASE("dump reader: a dump cut anywhere is the same dump", "[rdb]") {
  const std::string file = dump();
  for (size_t part = 1; part <= file.size(); ++part) {
    CAPTURE(part);
    CHECK(read(file, part) == kWhole);
  }
}

TEST_CASE("dump reader: each damaged byte is an error, or tells another dump", "[rdb]") {
  const std::string file = dump();
  for (size_t at = 0; at < file.size(); ++at) {
    for (const char damage : {'\x00', '\x01', '\x7F', '\xFF'}) {
      std::string damaged = file;
      if (damaged[at] == damage) continue;
      damaged[at] = damage;
      CAPTURE(at, damage);
      // At the end the checksum tells, however late; 0 in its place would mean that there is none.
      CHECK(read(damaged, 3).back().starts_with("error: "));
    }
  }
}

TEST_CASE("dump reader: what only Redis 8 has is named and read over", "[rdb]") {
  // As redis-server 8.8 writes them: a library, a vector set, an array of each kind of element.
  const std::string vectors = raw("\x81\xBD\xE7\x2D\xA2\xBB\x1E\xB4\0\2\3\5\2el\0");
  const std::string elements =
      raw("\4\1\2"
          "\0\1\7\0\0\0\0\0\0\0"
          "\1\2\0\0\0\0\0\0\x0C\x40"
          "\2\3\1x"
          "\3\0\1y");
  // What a module notes of a key.
  const std::string noted = raw("\xF3\1tag1\2\5\0");
  std::string file = "REDIS0014\xF5" + text("#!lua name=a\n");
  file += "\x07" + text("vectors") + vectors;
  file += "\x1C" + text("array") + elements;
  file +=
      noted + std::string("\0", 1) + text("plain") + text("one") + "\xFF" + std::string(8, '\0');
  ByteInput input(kNoLimit);
  DumpReader reader(input, true);
  input.add(file, true);
  std::vector<std::string> lines;
  while (true) {
    const DumpKey& key = reader.key();
    const Result<Found> found = reader.next();
    REQUIRE(found);
    if (*found == Found::end) break;
    lines.push_back(key.library + key.name + ": " + key.outline.left_out + std::string(key.lacks));
  }
  CHECK(lines == std::vector<std::string>{
                     "#!lua name=a\n: ", "vectors: a value of the module type vectorset",
                     "array: an array", "plain: a module's key metadata"});
}

TEST_CASE("dump reader: hashes with templates become plain ones, wherever the dump is cut",
          "[rdb]") {
  const std::string values = text(std::string(6, '\0') + "\5\1\x83one\4\2\1\xFF");
  std::string file = "REDIS0015\xF2\5\2" + text("x") + text("yy");
  file += "\x1E" + text("listpack") + values;
  file += "\x20" + text("array") + "\5" + text("one") + "\xC0\2";
  file += "\x1D" + text("own") + "\1\2" + text("x") + text("yy") + values + "\xFF";
  rdb::append_little(file, rdb::crc64(file), 8);
  const std::vector<std::string> whole = {"0 listpack -1 -1 12 12", "0 array -1 -1 12 12",
                                          "0 own -1 -1 24 24", "end, 0 bytes behind it"};
  for (size_t part = 1; part <= file.size(); ++part) CHECK(read(file, part) == whole);
  for (size_t size = 0; size < file.size(); ++size) {
    CHECK(read(file.substr(0, size), 5).back().starts_with("error: "));
  }
  ByteInput input{std::string_view(file)};
  DumpReader reader(input, true);
  for (int i = 0; i < 2; ++i) {
    REQUIRE(reader.next());
    CHECK(rdb::ValueType{reader.key().rdb_type} == rdb::ValueType::hash);
    CHECK(reader.key().bytes == "\2" + text("x") + text("one") + text("yy") + text("2"));
  }
  const std::string without_template = "REDIS0015\x20" + text("array") + "\5" + text("one");
  CHECK(read(without_template, 5).back().starts_with("error: it is damaged"));
}

TEST_CASE("dump reader: a newer dump is read as far as its types are known", "[rdb]") {
  const auto lines = [](std::string file, uint64_t damage = 0) {
    file += '\0' + text("plain") + text("one") + "\xFF";
    rdb::append_little(file, rdb::crc64(file) ^ damage, 8);
    return read(file, 3);
  };
  const std::string path_hash = "\x17" + text("paths") + "\1" + text("p") + "\1\1f\1v";
  CHECK(lines("VALKEY081" + path_hash) == std::vector<std::string>{"0 paths -1 -1 0 8",
                                                                   "0 plain -1 -1 3 4",
                                                                   "end, 0 bytes behind it"});
  CHECK(lines("REDIS0016").back().starts_with("end"));
  CHECK(lines("REDIS0016", 1).back().starts_with("error: it is damaged"));
  CHECK_THAT(lines("REDIS0015" + path_hash).back(), Catch::Contains("type or opcode 23"));
  // Valkey's numbers have their own meanings.
  CHECK_THAT(lines("VALKEY082\x18").back(), Catch::Contains("type or opcode 24"));
  CHECK_THAT(lines("VALKEY080\xF3").back(), Catch::Contains("SLOT_IMPORT"));
}

TEST_CASE("dump reader: a dump that ends too early is an error", "[rdb]") {
  const std::string file = dump();
  for (size_t size = 0; size < file.size(); ++size) {
    CAPTURE(size);
    CHECK(read(file.substr(0, size), 5).back().starts_with("error: "));
  }
}

TEST_CASE("dump reader: an element above the limit is refused before it is there", "[rdb]") {
  ByteInput input(1000);
  input.add("REDIS0010\1" + text("big") + raw("\1\x80\0\1\0\0") + "abc", false);
  const Result<Found> found = DumpReader(input, true).next();
  REQUIRE_FALSE(found);
  CHECK(found.error().code == Errc::limit_exceeded);
}

TEST_CASE("dump reader: a large value passes through an input that holds one part", "[rdb]") {
  const size_t piece = GENERATE(size_t{997}, size_t{65'536});
  std::string value;
  const bool is_list = GENERATE(true, false);
  if (is_list) {
    rdb::append_length(value, 3'000);
    for (int i = 0; i < 3'000; ++i) value += "\x43\xE8" + std::string(1'000, 'x');
  } else {
    // LZF: one literal byte, and references of 264 bytes each.
    value = "\xC3";
    rdb::append_length(value, 2 + 3 * 5'000);
    rdb::append_length(value, 1 + 264 * 5'000);
    value += raw("\0x");
    for (int i = 0; i < 5'000; ++i) value += raw("\xE0\xFF\0");
  }
  const std::string file = "REDIS0010" + std::string(1, is_list ? '\1' : '\0') + text("k") + value;
  ByteInput input(kValuePartBytes + 2'000);
  std::string passed;
  DumpReader reader(input, true, [&passed](std::string_view bytes) {
    passed += bytes;
    return ok();
  });
  for (size_t at = 0; reader.next().value() == Found::nothing; at += piece)
    input.add(std::string_view(file).substr(at, piece), false);
  CHECK_FALSE(reader.key().outline.is_whole);
  CHECK(reader.key().outline.size == (is_list ? value.size() : 1 + 264 * 5'000));
  CHECK((passed == value));
}

}  // namespace quoris::loader::dump_reader_test
