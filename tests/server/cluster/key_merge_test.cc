// Keys that nodes had of their own become the cluster's: of a node that ran alone and founds one,
// and of members that have kept theirs apart.
#include "routing/key_merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>

#include "config/map_functions.h"
#include "routing/shared_data.h"
#include "tests/server/cluster/members.h"
#include "view/keyspace_figures.h"

namespace quoris::server::key_merge_test {
namespace {

constexpr uint16_t kPartitions = 8;
constexpr int kKeys = 60;
constexpr std::string_view kLoading = "-LOADING";

std::string bulk(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

// A node that has run alone, with keys of all types.
class Founder : public Members {
 public:
  explicit Founder(size_t nodes, bool has_snapshot) : Members(nodes, kPartitions) {
    DurableMachine& alone = machine(0);
    REQUIRE(alone.start());
    DurableMachine::Client client = alone.connect();
    const auto tell = [&](std::initializer_list<std::string_view> words) {
      REQUIRE(alone.ask(client, words).front() != '-');
    };
    for (int i = 0; i < kKeys; ++i) {
      const std::string n = fmt::format("{}", i);
      tell({"SET", "text:" + n, "value " + n});
      tell({"RPUSH", "list:" + n, "a", n, "b"});
    }
    tell({"SET", "number", "12345"});
    tell({"SET", "lasting", "x", "PX", "86400000"});
    tell({"SET", "short", "x", "PX", "500"});
    tell({"HSET", "hash", "f", "v", "g", "7"});
    tell({"SADD", "set", "1", "2", "3"});
    tell({"ZADD", "zset", "1.5", "m", "2.5", "n"});
    // One that goes in several pieces.
    const std::string long_value(1'000, 'v');
    for (int i = 0; i < 300; ++i) tell({"HSET", "large", fmt::format("{}", i), long_value});
    if (has_snapshot) tell({"SAVE"});
    tell({"DEL", "text:0"});
    alone.advance_ms(3'000);
    alone.kill();
    world.node(0).config.has_own_data = true;
  }

  [[nodiscard]] bool is_merging(size_t index = 0) {
    return machine(index).node().runtime().is_merging();
  }

  // All commands at one node.
  void check_all(size_t index = 0) {
    run(300);  // what has expired goes
    const auto says = [&](std::initializer_list<std::string_view> words) {
      return ask(index, words);
    };
    CHECK(says({"DBSIZE"}) == fmt::format(":{}\r\n", 2 * kKeys - 1 + 6));
    for (int i = 1; i < kKeys; i += 7) {
      const std::string n = fmt::format("{}", i);
      CHECK(says({"GET", "text:" + n}) == bulk("value " + n));
      CHECK(says({"LINDEX", "list:" + n, "1"}) == bulk(n));
    }
    CHECK(says({"GET", "text:0"}) == "$-1\r\n");
    CHECK(says({"INCR", "number"}) == ":12346\r\n");
    CHECK(says({"DECR", "number"}) == ":12345\r\n");
    CHECK(says({"PTTL", "lasting"}).size() == std::string_view(":86300000\r\n").size());
    CHECK(says({"GET", "short"}) == "$-1\r\n");
    CHECK(says({"HGET", "hash", "g"}) == bulk("7"));
    CHECK(says({"SCARD", "set"}) == ":3\r\n");
    CHECK(says({"ZSCORE", "zset", "n"}) == bulk("2.5"));
    CHECK(says({"HLEN", "large"}) == ":300\r\n");
  }
};

}  // namespace

TEST_CASE("handover: a node that ran alone founds a cluster with its keys", "[server]") {
  Founder founder(1, GENERATE(false, true));
  REQUIRE(founder.begin_life(0));
  CHECK(founder.is_merging());
  CHECK(founder.machine(0).ask({"GET", "number"}).substr(0, kLoading.size()) == kLoading);
  CHECK(founder.machine(0).ask({"PING"}) == "+PONG\r\n");
  REQUIRE(founder.run_until([&] { return !founder.is_merging(); }));
  founder.check_all();
  const bool is_killed = GENERATE(true, false);
  for (int life = 0; life < 2; ++life) {
    if (is_killed) {
      founder.kill(0);
    } else {
      founder.crash(0);
    }
    REQUIRE(founder.begin_life(0));
    founder.run();
    CHECK_FALSE(founder.is_merging());
    founder.check_all();
  }
}

TEST_CASE("handover: functions come along, as far as a map takes them", "[server]") {
  const auto library = [](std::string_view name, size_t size) {
    return fmt::format(
        "#!lua name={0}\n-- {1}\nredis.register_function('{0}', function() return '{0}' end)", name,
        std::string(size, 'x'));
  };
  Members founder(1, kPartitions);
  REQUIRE(founder.machine(0).start());
  script::LibrarySet libraries;
  const auto load = [&](const std::string& code) {
    REQUIRE(founder.machine(0).node().exec().functions().add(libraries, code, false));
    return functions_to_found_with(Functions::dump(libraries));
  };
  CHECK(functions_to_found_with(Functions::dump(libraries))->empty());
  CHECK_FALSE(functions_to_found_with("garbage"));
  CHECK(load(library("small", 0))->size() == 2);
  const std::vector<topology::Setting> both = *load(library("large", 10'000));
  CHECK(both.size() == 2 + 4);
  CHECK_FALSE(load(library("huge", 600'000)));
  libraries.clear();
  founder.machine(0).kill();

  founder.world.node(0).config.has_own_data = true;
  founder.world.node(0).config.settings = both;
  REQUIRE(founder.begin_life(0));
  REQUIRE(founder.run_until([&] { return !founder.machine(0).node().runtime().is_merging(); }));
  CHECK(founder.ask(0, {"FCALL", "large", "0"}) == "$5\r\nlarge\r\n");
  CHECK(founder.ask(0, {"FCALL", "small", "0"}) == "$5\r\nsmall\r\n");
  CHECK(founder.ask(0, {"FUNCTION", "DELETE", "large"}) == "+OK\r\n");
  CHECK(founder.ask(0, {"FCALL", "large", "0"}) == "-ERR Function not found\r\n");
}

TEST_CASE("handover: a crash at any moment loses nothing", "[server]") {
  const bool is_power_cut = GENERATE(true, false);
  const int steps = GENERATE(range(4, 28, 3));
  Founder founder(1, steps % 2 == 0);
  founder.machine(0).disk().stop_after(static_cast<uint64_t>(steps));
  static_cast<void>(founder.begin_life(0));
  founder.run(200);
  if (is_power_cut) {
    founder.crash(0);
  } else {
    founder.kill(0);
  }
  REQUIRE(founder.begin_life(0));
  REQUIRE(founder.run_until([&] { return !founder.is_merging(); }));
  founder.check_all();
}

TEST_CASE("handover: on a full disk a snapshot is tried now and then, until there is room",
          "[server]") {
  Founder founder(1, false);
  DurableMachine& machine = founder.machine(0);
  machine.set("appendonly", "no");
  REQUIRE(founder.begin_life(0));
  machine.disk().fail(sim::SimDisk::Operation::write,
                      {.code = Errc::no_space, .count = sim::SimDisk::kUnlimited});
  founder.run(15'000);
  CHECK(founder.is_merging());
  const auto has_failed = [](const std::string& line) {
    return line.find("the snapshot failed") != std::string::npos;
  };
  const auto failures = std::ranges::count_if(machine.log_lines(), has_failed);
  CHECK(failures > 3);
  CHECK(failures < 15);
  machine.disk().stop_failing(sim::SimDisk::Operation::write);
  REQUIRE(founder.run_until([&] { return !founder.is_merging(); }));
  founder.check_all();
}

TEST_CASE("handover: newcomers get copies of what the founder had", "[server]") {
  Founder founder(3, false);
  REQUIRE(founder.begin_life(0));
  const bool is_early = GENERATE(false, true);
  if (!is_early) REQUIRE(founder.run_until([&] { return !founder.is_merging(); }));
  for (const size_t newcomer : {1, 2}) static_cast<void>(founder.begin_life(newcomer));
  const auto has_all = [&](size_t index) {
    return !founder.is_merging(index) &&
           held_keys(founder.machine(index).node().modules()) >= 2 * kKeys + 5;
  };
  REQUIRE(founder.run_until([&] { return has_all(1) && has_all(2); }, 30'000));
  founder.run(2'000);
  founder.check_all(1);
  // The others are a majority, and have it all by themselves.
  founder.kill(0);
  founder.run(3'000);
  founder.check_all(2);
}

namespace {

// Three members that answer from their own keys.
class Apart : public Members {
 public:
  Apart() : Members(3, kPartitions) {
    for (size_t i = 0; i < 3; ++i) world.node(i).config.shares_data = false;
    start();
    REQUIRE(run_until([&] { return world.is_settled(); }));
    run(500);
    for (int i = 0; i < kKeys; ++i) {
      for (const size_t at : {0, 1, 2}) {
        const std::string value = fmt::format("of {}", at);
        REQUIRE(ask(at, {"SET", fmt::format("{}:{}", at, i), value}) == "+OK\r\n");
      }
    }
    // The last one of these is the newest.
    for (const size_t at : {2, 0, 1}) {
      run(5);
      REQUIRE(ask(at, {"SET", "common", fmt::format("of {}", at)}) == "+OK\r\n");
    }
  }

  void start() {
    for (size_t i = 0; i < 3; ++i) static_cast<void>(begin_life(i));
  }

  void upgrade() {
    for (size_t i = 0; i < 3; ++i) kill(i);
    for (size_t i = 0; i < 3; ++i) world.node(i).config.shares_data = true;
  }

  [[nodiscard]] bool is_one(size_t index) {
    Node& node = machine(index).node();
    return node.shared_data() != nullptr && !node.runtime().is_merging();
  }

  void check_all(size_t index) {
    CHECK(ask(index, {"DBSIZE"}) == fmt::format(":{}\r\n", 3 * kKeys + 1));
    for (const size_t of : {0, 1, 2}) {
      CHECK(ask(index, {"GET", fmt::format("{}:7", of)}) == bulk(fmt::format("of {}", of)));
    }
    CHECK(ask(index, {"GET", "common"}) == bulk("of 1"));
  }
};

}  // namespace

TEST_CASE("handover: members that kept their keys apart bring them together", "[server]") {
  Apart apart;
  CHECK(apart.ask(0, {"DBSIZE"}) == fmt::format(":{}\r\n", kKeys + 1));
  CHECK(apart.ask(0, {"GET", "1:7"}) == "$-1\r\n");
  apart.upgrade();
  // A crash on the way, of one or all.
  const int crashed = GENERATE(0, 1, 3);
  apart.start();
  if (crashed > 0) {
    apart.run(GENERATE(150, 400));
    for (int i = 0; i < crashed; ++i) apart.crash(static_cast<size_t>(i));
    for (int i = 0; i < crashed; ++i) static_cast<void>(apart.begin_life(static_cast<size_t>(i)));
  }
  REQUIRE(apart.run_until([&] { return apart.is_one(0) && apart.is_one(1) && apart.is_one(2); },
                          20'000));
  for (const size_t at : {0, 1, 2}) apart.check_all(at);
}

TEST_CASE("handover: nothing changes while a member runs an older program", "[server]") {
  Apart apart;
  apart.upgrade();
  apart.start();
  bus::Links& links = apart.world.node(2).member().links();
  bus::LocalNode old = links.local();
  old.versions = {.min = 1, .max = 2};
  links.set_local(std::move(old));
  apart.run(3'000);
  CHECK(apart.ask(0, {"GET", "0:7"}) == bulk("of 0"));
  CHECK(apart.ask(0, {"GET", "1:7"}) == "$-1\r\n");
  bool is_named = false;
  for (const size_t at : {0, 1, 2}) {
    is_named = is_named || apart.world.node(at).has_logged("until all members are upgraded");
  }
  CHECK(is_named);
}

}  // namespace quoris::server::key_merge_test
