// A dump that comes in parts.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "rdb/crc64.h"
#include "rdb/file_stream.h"

namespace quoris::rdb::file_stream_test {
namespace {

using Found = FileStream::Found;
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
  uint64_t checksum = crc64(file);
  for (int i = 0; i < 8; ++i, checksum >>= 8) file += static_cast<char>(checksum & 0xFF);
  return file;
}

// What it yields: a line for each key, and how it ends.
std::vector<std::string> read(const std::string& file, size_t part, uint64_t key_max = kNoLimit) {
  std::vector<std::string> lines;
  FileStream stream(key_max);
  for (size_t at = 0;; at += part) {
    const bool all_there = at + part >= file.size();
    if (at < file.size()) stream.add(std::string_view(file).substr(at, part));
    while (true) {
      FileKey key;
      const Result<Found> found = stream.next(key, all_there);
      if (!found) {
        lines.push_back("error: " + found.error().message);
        return lines;
      }
      if (*found == Found::nothing) break;
      if (*found == Found::end) {
        lines.push_back("end, " + std::to_string(stream.rest().size()) + " bytes behind it");
        return lines;
      }
      lines.push_back(std::to_string(raw(key.db)) + " " + std::string(key.key) + " " +
                      std::to_string(key.expire_at_ms) + " " + std::to_string(key.idle_s) + " " +
                      std::to_string(key.value.elements.size()) + " " +
                      std::to_string(key.bytes_of_value.size()));
    }
    REQUIRE_FALSE(all_there);
  }
}

const std::vector<std::string> kWhole = {"0 plain -1 -1 1 4", "0 ends 21542142465 7 1 4",
                                         "3 list -1 -1 3 7", "end, 0 bytes behind it"};

}  // namespace

TEST_CASE("file stream: a dump cut anywhere is the same dump", "[rdb]") {
  const std::string file = dump();
  for (size_t part = 1; part <= file.size(); ++part) {
    CAPTURE(part);
    CHECK(read(file, part) == kWhole);
  }
}

TEST_CASE("file stream: each damaged byte is an error, or tells another dump", "[rdb]") {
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

TEST_CASE("file stream: what only Redis 8 has is named and read over", "[rdb]") {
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
  FileStream stream(kNoLimit);
  stream.add(file);
  std::vector<std::string> lines;
  while (true) {
    FileKey key;
    const Result<Found> found = stream.next(key, true);
    REQUIRE(found);
    if (*found == Found::end) break;
    lines.push_back(std::string(key.library) + std::string(key.key) + ": " + key.left_out +
                    std::string(key.value.lacks));
  }
  CHECK(lines == std::vector<std::string>{
                     "#!lua name=a\n: ", "vectors: a value of the module type vectorset",
                     "array: an array", "plain: a module's key metadata"});
}

TEST_CASE("file stream: a dump that ends too early is an error", "[rdb]") {
  const std::string file = dump();
  for (size_t size = 0; size < file.size(); ++size) {
    CAPTURE(size);
    CHECK(read(file.substr(0, size), 5).back().starts_with("error: "));
  }
}

TEST_CASE("file stream: a key above the limit is refused before it is there", "[rdb]") {
  std::string file = "REDIS0010";
  file += std::string("\0", 1) + text("big") + "\x80" + std::string("\x7F\0\0\0", 4) + "abc";
  FileStream stream(1000);
  stream.add(file);
  FileKey key;
  const Result<Found> found = stream.next(key, false);
  REQUIRE_FALSE(found);
  CHECK(found.error().code == Errc::limit_exceeded);
}

}  // namespace quoris::rdb::file_stream_test
