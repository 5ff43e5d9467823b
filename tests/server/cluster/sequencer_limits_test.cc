// The limits of transactions on keys of which the sequencer has no replica.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>

#include "cluster/data/transactions/pin_keeper.h"
#include "cluster/topology/pins.h"
#include "command/errors.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::sequencer_limits_test {
namespace {

class RemoteValues : public ThreeMembers {
 public:
  static constexpr size_t kLimitBytes = 12'000;

  explicit RemoteValues(uint16_t partitions = kPartitions) : ThreeMembers(0, partitions) {
    set_factor("1");
    while (!shared().is_led_here(DbIndex{0})) ++sequencer;
    local_key = key_led_by(sequencer);
  }

  // Creates a list that is too large to fetch, in a partition that the sequencer lacks.
  std::string add_large_list() {
    for (size_t i = 0; i < 3; ++i) {
      machine(i).node().runtime().replication()->set_transaction_limit(kLimitBytes);
    }
    while (shared().is_led_here(shared().database_of(std::to_string(next_key_)))) ++next_key_;
    std::string key = std::to_string(next_key_++);
    REQUIRE(ask(0, {"RPUSH", key, std::string(kLimitBytes, 'v'), "job"}) == ":2\r\n");
    return key;
  }

  std::string move_job() { return ask(0, {"RPOPLPUSH", add_large_list(), local_key}); }

  size_t pins() { return topology::valid_pins(world.control(0).map()).size(); }

  size_t sequencer = 0;
  std::string local_key;

 private:
  const SharedData& shared() { return *machine(sequencer).node().shared_data(); }

  int next_key_ = 0;
};

std::string error_reply(std::string_view text) { return fmt::format("-{}\r\n", text); }

}  // namespace

TEST_CASE("sequencer limits: a value that is only counted needs no pin", "[server]") {
  fails_with("values: every command fetches its values");
  RemoteValues members;
  const std::string script = "return redis.call('EXISTS', KEYS[1], KEYS[2])";
  CHECK(members.ask(0, {"EVAL", script, "2", members.add_large_list(), members.local_key}) ==
        ":1\r\n");
  CHECK(members.pins() == 0);
}

TEST_CASE("sequencer limits: large values are pinned, up to the limit of pins", "[server]") {
  fails_with("pins: a transaction does not wait for the move");
  fails_with("pins: their number has no limit");
  RemoteValues members(32);
  for (size_t i = 0; i < data::PinKeeper::kPinsMax; ++i)
    REQUIRE(members.move_job() == "$3\r\njob\r\n");
  CHECK(members.move_job() == error_reply(command::errors::kSequencedTooLarge));
  CHECK(members.pins() == data::PinKeeper::kPinsMax);
}

TEST_CASE("sequencer limits: nothing is pinned to a node that is nearly full", "[server]") {
  fails_with("pins: maxmemory is ignored");
  RemoteValues members;
  DurableMachine& sequencer = members.machine(members.sequencer);
  sequencer.host().heap_bytes = 100'000'000;
  sequencer.set("maxmemory", "1200000");  // an empty node counts as 1,000,000 bytes
  members.run(3'000);
  CHECK(members.move_job() == error_reply(command::errors::kSequencedTooLarge));
  CHECK(members.pins() == 0);
}

TEST_CASE("sequencer limits: a script that keeps finding new keys is aborted", "[server]") {
  fails_with("overload: reruns have no limit");
  RemoteValues members;
  const std::string link = "for i = 0, 200 do redis.call('SET', i, i + 1) end return 1";
  REQUIRE(members.ask(0, {"EVAL", link, "0"}) == ":1\r\n");
  members.world.network().set_quality({.latency_us = 20'000});
  const std::string follow = "local key = 0 while key do key = redis.call('GET', key) end";
  CHECK(members.ask(0, {"EVAL", follow, "0"}) == error_reply(command::errors::kSequencedUnstable));
}

}  // namespace quoris::server::sequencer_limits_test
