#include "tools/backup/archive.h"

#include <catch2/catch.hpp>
#include <string>

#include "rdb/file_writer.h"

namespace quoris::tools {
namespace {

Manifest sample_manifest(uint64_t keys) {
  std::string all_bytes;
  for (int byte = 0; byte < 256; ++byte) all_bytes += static_cast<char>(byte);
  return {.began_s = 1'800'000'000,
          .keys = keys,
          .databases = {DbIndex{3}},
          .libraries = {all_bytes},
          .users = {"user ann on ~\"a' (+get ~b)"},
          .settings = {"consistency read one"}};
}

std::string sample_archive(uint64_t keys, const Manifest& manifest) {
  std::string bytes;
  ArchiveWriter writer([&bytes](std::string_view piece) {
    bytes += piece;
    return ok();
  });
  rdb::FileWriter dump("7.0.0");
  const std::string value{'\0', '\1', 'x'};
  for (uint64_t i = 0; i < keys; ++i) dump.add(DbIndex{3}, "key:" + std::to_string(i), -1, value);
  dump.end();
  REQUIRE(writer.add(dump.take()));
  REQUIRE(writer.finish(manifest));
  return bytes;
}

}  // namespace

Result<Archive> open_archive(std::string_view bytes) { return Archive::open({.bytes = bytes}); }

TEST_CASE("archive: keys and manifest come back as they were written", "[tools]") {
  const uint64_t keys = GENERATE(0U, 1U, 30'000U);
  const std::string bytes = sample_archive(keys, sample_manifest(keys));
  const Result<Archive> archive = open_archive(bytes);
  REQUIRE(archive);
  CHECK(archive->manifest() == sample_manifest(keys));
  uint64_t matching = 0;
  CHECK(archive->keys()([&matching](SourceKey&& key) {
    if (key.db == DbIndex{3} && key.name == "key:" + std::to_string(matching)) ++matching;
    return ok();
  }));
  CHECK(matching == keys);
}

TEST_CASE("archive: one that is cut or changed at any byte, or extended, is refused", "[tools]") {
  const std::string bytes = sample_archive(200, sample_manifest(200));
  REQUIRE(open_archive(bytes));
  for (size_t at = 0; at < bytes.size(); ++at) {
    INFO(at);
    REQUIRE_FALSE(open_archive(bytes.substr(0, at)));
    for (unsigned bit = 0; bit < 8; ++bit) {
      std::string changed = bytes;
      changed[at] = static_cast<char>(changed[at] ^ (1 << bit));
      REQUIRE_FALSE(open_archive(changed));
    }
  }
  CHECK_FALSE(open_archive(bytes + '\0'));
  CHECK_FALSE(open_archive(bytes + bytes));
}

TEST_CASE("archive: the keys are counted against the manifest", "[tools]") {
  const std::string bytes = sample_archive(2, sample_manifest(3));
  CHECK_FALSE(open_archive(bytes)->validate_values());
}

}  // namespace quoris::tools
