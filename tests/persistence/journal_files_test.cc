#include "persistence/journal_files.h"

#include <catch2/catch.hpp>

#include "sim/env/sim_env.h"

namespace quoris::persistence::journal_files_test {
namespace {

constexpr uint64_t kFirst = 1'000;
constexpr const char* kFirstPath = "data/journal-00000000000000001000.qjnl";

std::string numbered_bytes(size_t size) {
  std::string bytes;
  while (bytes.size() < size) bytes += std::to_string(bytes.size()) + " ";
  return bytes.substr(0, size);
}

struct Fixture {
  Fixture() { REQUIRE(env.disk().make_directory("data")); }

  std::string read_from(uint64_t offset) {
    std::string bytes;
    while (offset + bytes.size() < files.end()) {
      const Status read =
          files.read(offset + bytes.size(),
                     [&](std::string_view part, int64_t /*time_ms*/) { bytes += part; });
      if (!read) return read.error().message;
    }
    return bytes;
  }

  sim::SimEnv env{1};
  JournalFiles files{env.disk(), "data", kJournalPrefix};
};

TEST_CASE_METHOD(Fixture, "journal files: any offset is readable, across files and ids",
                 "[persistence]") {
  const std::string stream = numbered_bytes(900'000);
  files.size_files_for(5'000'000);
  REQUIRE(files.start("unused", kFirst));
  REQUIRE(files.start("old", kFirst));
  REQUIRE(files.append(stream.substr(0, 500'000), 1));
  REQUIRE(files.start("new", files.end()));
  for (size_t at = 500'000; at < stream.size(); at += 777)
    REQUIRE(files.append(stream.substr(at, 777), 2));
  CHECK(files.disk_bytes() == env.disk().bytes_used());
  REQUIRE(files.open());
  CHECK(files.id() == "new");
  for (const size_t at : {899'999U, 300'000U, 0U, 131'072U, 499'999U, 500'000U, 700'001U})
    CHECK((read_from(kFirst + at) == stream.substr(at)));
  REQUIRE(files.remove_before(kFirst + 500'000));
  CHECK(files.begin() == kFirst + 500'000);
  CHECK(read_from(kFirst) == "data has no journal file for offset 1000");
  REQUIRE(files.shrink_to(0));
  CHECK(env.disk().bytes_used() == 0);
}

TEST_CASE("journal files: a power failure at any step leaves a prefix with all synced bytes",
          "[persistence]") {
  const std::string stream = numbered_bytes(12'000);
  for (uint64_t seed = 0; seed < 200; ++seed) {
    Fixture test;
    JournalFiles& files = test.files;
    files.size_files_for(0);
    REQUIRE(files.start("id", 0));
    test.env.disk().stop_after(seed / 4);
    uint64_t synced = 0;
    while (files.end() < stream.size() && files.append(stream.substr(files.end(), 600), 1)) {
      if (files.end() % 3'000 == 0 && files.sync()) synced = files.end();
    }
    sim::SimRng rng(seed);
    test.env.disk().crash(rng);
    REQUIRE(files.open());
    REQUIRE(files.end() >= synced);
    REQUIRE(files.append(stream.substr(files.end()), 2));
    REQUIRE(files.open());
    REQUIRE(test.read_from(0) == stream);
  }
}

TEST_CASE_METHOD(Fixture, "journal files: damage to any synced byte is not taken for a torn tail",
                 "[persistence]") {
  REQUIRE(files.start("id", kFirst));
  REQUIRE(files.append("first", 1));
  REQUIRE(files.sync());
  const uint64_t synced = files.disk_bytes();
  REQUIRE(files.append("second", 2));
  for (uint64_t at = 0; at < env.disk().bytes_used(); ++at) {
    env.disk().flip_byte(kFirstPath, at);
    CHECK(files.open().has_value() == (at >= synced));
    CHECK(read_from(kFirst) == (at >= synced ? "first" : ""));
    env.disk().flip_byte(kFirstPath, at);
  }
}

TEST_CASE_METHOD(Fixture, "journal files: a missing file is reported", "[persistence]") {
  files.size_files_for(0);
  REQUIRE(files.start("id", kFirst));
  REQUIRE(files.append(numbered_bytes(10'000), 1));
  REQUIRE(env.disk().remove("data/" + env.disk().list("data")->at(1)));
  REQUIRE(files.open());
  CHECK(read_from(kFirst).ends_with("the file after it is missing"));
}

}  // namespace
}  // namespace quoris::persistence::journal_files_test
