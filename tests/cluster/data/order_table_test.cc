#include "cluster/data/coordinator/order_table.h"

#include <catch2/catch.hpp>

namespace quoris::data {
namespace order_table_test {
namespace {

constexpr bool kHeld = true;
constexpr bool kStarted = false;

// A partition has the slots 32 * partition and up.
OrderedWork request(WriteRank rank, uint16_t slot) {
  return {.partition = static_cast<PartitionIndex>(slot / 32),
          .order = {.rank = rank, .slot = Slot{slot}}};
}

OrderedWork strict(OrderedWork work) {
  work.order.is_strict = true;
  return work;
}

TEST_CASE("order table: a write waits exactly for lower ranks in other lanes", "[data]") {
  const auto ranks = {WriteRank::none, WriteRank::plain, WriteRank::remove, WriteRank::push};
  for (const WriteRank earlier : ranks) {
    for (const WriteRank later : ranks) {
      OpenWork open;
      open.add(request(earlier, 0), kStarted);
      CHECK(open.may_start(request(later, 1)));
      CHECK(open.may_start(request(later, 32)) == (earlier == WriteRank::none || later <= earlier));
    }
  }
}

TEST_CASE("order table: writes wait for the lowest rank in a MULTI, but its like don't", "[data]") {
  const auto block = [](WriteRank lowest, uint16_t slot) {
    OrderedWork work = request(WriteRank::push, slot);
    work.order.lower_rank = lowest;
    return work;
  };
  OpenWork open;
  open.add(block(WriteRank::plain, 0), kStarted);
  CHECK(open.may_start(block(WriteRank::plain, 32)));
  CHECK(open.may_start(request(WriteRank::plain, 32)));
  CHECK(open.may_start(request(WriteRank::remove, 1)));
  CHECK_FALSE(open.may_start(request(WriteRank::remove, 32)));
  CHECK_FALSE(open.may_start(request(WriteRank::push, 32)));
  CHECK_FALSE(open.may_start(block(WriteRank::push, 32)));
}

TEST_CASE("order table: a write waits for a read at ALL, and holds its partition", "[data]") {
  OrderedWork read = request(WriteRank::none, 0);
  read.order.is_voted = true;
  OpenWork open;
  open.add(read, kStarted);
  CHECK(open.may_start(read));
  CHECK_FALSE(open.may_start(request(WriteRank::plain, 1)));
  open.add(request(WriteRank::plain, 1), kHeld);
  CHECK_FALSE(open.may_start(read));
}

TEST_CASE("order table: a held write is not ahead in its lane", "[data]") {
  OpenWork open;
  open.add(request(WriteRank::remove, 0), kHeld);
  CHECK_FALSE(open.may_start(request(WriteRank::push, 1)));
}

TEST_CASE("order table: a held request holds its slot, and a script its partition", "[data]") {
  const OrderedWork script{.kind = Work::script, .partition = PartitionIndex{0}};
  OpenWork open;
  open.add(request(WriteRank::push, 0), kHeld);
  CHECK_FALSE(open.may_start(request(WriteRank::none, 0)));
  CHECK_FALSE(open.may_start(script));
  CHECK_FALSE(open.may_start({.kind = Work::hint, .partition = PartitionIndex{0}}));
  CHECK(open.may_start(request(WriteRank::plain, 1)));
  open.add(script, kHeld);
  CHECK_FALSE(open.may_start(request(WriteRank::plain, 1)));
  CHECK(open.may_start(request(WriteRank::plain, 32)));
}

TEST_CASE("order table: a held message lets only data commands pass", "[data]") {
  const OrderedWork message{.kind = Work::message, .order = {.rank = WriteRank::message}};
  OpenWork open;
  open.add(request(WriteRank::none, 0), kStarted);
  CHECK(open.may_start(message));
  open.add(request(WriteRank::push, 0), kStarted);
  CHECK_FALSE(open.may_start(message));
  open.add(message, kHeld);
  CHECK(open.may_start({.kind = Work::command}));
  CHECK(open.may_start(request(WriteRank::plain, 64)));
  for (const Work kind : {Work::script, Work::transaction, Work::local_command, Work::publish}) {
    CHECK_FALSE(open.may_start({.kind = kind}));
  }
}

TEST_CASE("order table: transactions follow each other, and nothing else passes", "[data]") {
  const OrderedWork transaction{.kind = Work::transaction};
  OpenWork open;
  open.add(transaction, kStarted);
  CHECK(open.may_start(transaction));
  for (const Work kind : {Work::request, Work::script, Work::message, Work::hint}) {
    CHECK_FALSE(open.may_start({.kind = kind}));
  }
  open.add(transaction, kHeld);
  CHECK_FALSE(open.may_start(transaction));
}

TEST_CASE("order table: a strict request waits for other lanes, but not for its own command",
          "[data]") {
  OpenWork open;
  open.add(request(WriteRank::none, 0), kStarted);
  CHECK(open.may_start(strict(request(WriteRank::none, 1))));
  CHECK_FALSE(open.may_start(strict(request(WriteRank::none, 32))));
  CHECK_FALSE(open.may_start(strict({.kind = Work::local_command})));

  OpenWork parts;
  parts.add({.kind = Work::plan}, kStarted);
  parts.add(request(WriteRank::none, 0), kStarted);
  CHECK(parts.may_start(strict(request(WriteRank::none, 32))));
}

}  // namespace
}  // namespace order_table_test
}  // namespace quoris::data
