#include "persistence/spill_file.h"

#include <catch2/catch.hpp>

#include "persistence/data_directory.h"
#include "sim/env/sim_env.h"

namespace quoris::persistence::spill_file_test {

struct Fixture {
  Fixture() { REQUIRE(env.disk().make_directory("data")); }

  sim::SimEnv env{1};
  sim::SimRng rng{2};
  SpillFile file{env.disk(), "data", 100};
  std::string out;
};

TEST_CASE_METHOD(Fixture, "spill file: any range reads back, from little memory", "[persistence]") {
  std::string expected;
  for (int round = 0; round < 200; ++round) {
    const std::string bytes(rng.below(350) + 1, static_cast<char>(round));
    REQUIRE(file.append(bytes));
    expected += bytes;
    const size_t offset = rng.below(expected.size());
    const size_t count = rng.below(expected.size() - offset + 1);
    out.clear();
    REQUIRE(file.read(offset, count, out));
    REQUIRE(out == expected.substr(offset, count));
  }
  CHECK(file.size() == expected.size());
  CHECK(file.memory() < expected.size() / 5);
}

TEST_CASE_METHOD(Fixture, "spill file: damage is reported", "[persistence]") {
  REQUIRE(file.append(std::string(300, 'x')));
  env.disk().flip_byte("data/spill-1.tmp", 150);
  CHECK(file.read(0, 100, out));
  CHECK(file.read(0, 200, out).error().code == Errc::corrupt);
}

TEST_CASE_METHOD(Fixture, "spill file: leaves the last disk space to the log", "[persistence]") {
  env.disk().set_capacity(SpillFile::kDiskReserveBytes + 1000);
  REQUIRE(file.append(std::string(500, 'x')));
  CHECK(file.append(std::string(5000, 'y')).error().code == Errc::no_space);
  env.disk().heal();
  CHECK_FALSE(file.append("z"));
  REQUIRE(file.read(0, 500, out));
  CHECK(out == std::string(500, 'x'));
}

TEST_CASE_METHOD(Fixture, "spill file: its owner or the next start removes it", "[persistence]") {
  REQUIRE(file.append(std::string(100, 'x')));
  {
    SpillFile second(env.disk(), "data", 100);
    REQUIRE(second.append(std::string(100, 'y')));
    CHECK(env.disk().content("data/spill-2.tmp"));
  }
  CHECK_FALSE(env.disk().content("data/spill-2.tmp"));
  env.disk().kill();
  CHECK(env.disk().content("data/spill-1.tmp"));
  REQUIRE(DataDirectory::open(env.disk(), rng, "data"));
  CHECK_FALSE(env.disk().content("data/spill-1.tmp"));
}

}  // namespace quoris::persistence::spill_file_test
