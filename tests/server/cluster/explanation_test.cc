#include "admin/cluster/explanation.h"

#include <catch2/catch.hpp>

#include "store/version.h"
#include "tests/server/cluster/cluster_views_by_hand.h"
#include "tests/server/cluster/parsed_reply.h"

namespace quoris::server {
namespace {

using resp::Protocol;
using resp::Value;
using testing::field;

constexpr int64_t kNowMs = store::kVersionEpochMs + 60'000;
constexpr Epoch kEpoch{7};

uint64_t version_of(int64_t age_ms) {
  return static_cast<uint64_t>(kNowMs - age_ms - store::kVersionEpochMs)
         << (64 - store::kVersionMsBits);
}

member::Position position(uint64_t synced, uint64_t count) {
  return {.synced = Epoch{synced}, .count = count};
}

// Node 2 is the primary, 4 is about to get a copy.
struct Explained {
  Explained() {
    for (int i = 0; i < 3; ++i) cluster.join();
    explanation.slot = Slot{12182};
    explanation.partition = PartitionIndex{380};
    explanation.entry = {.epoch = kEpoch,
                         .replicas = {NodeNumber{1}, NodeNumber{2}, NodeNumber{3}},
                         .future = {NodeNumber{1}, NodeNumber{2}, NodeNumber{4}},
                         .primary = {.node = NodeNumber{2}},
                         .since = {}};
  }

  void report(uint16_t node, const member::Position& at, uint64_t version = 0) {
    explanation.reports.push_back({.node = NodeNumber{node},
                                   .epoch = kEpoch,
                                   .is_serving = node == 2,
                                   .is_in_sync = at.synced == kEpoch,
                                   .position = at,
                                   .version = version});
  }

  [[nodiscard]] Value reply(Protocol protocol = Protocol::resp3) const {
    return testing::parsed(testing::bytes_of(protocol, [&](resp::ReplyWriter& reply) {
      write_explanation(reply, cluster.map, explanation, kNowMs);
    }));
  }

  topology::testing::TestCluster cluster;
  Explanation explanation;
};

}  // namespace

TEST_CASE("EXPLAIN: where the key belongs, and its copies, the primary's first", "[server]") {
  Explained explained;
  explained.report(3, position(7, 98), version_of(5'000));
  explained.report(2, position(7, 100), version_of(1'000));
  const Value reply = explained.reply();
  CHECK(reply.kind == Value::Kind::map);
  CHECK(field(reply, "slot").integer == 12182);
  CHECK(field(reply, "partition").integer == 380);
  CHECK(field(reply, "epoch").integer == 7);
  CHECK(field(reply, "primary").text == "node2 10.0.0.2:7001");
  CHECK(field(reply, "serving").integer == 1);
  CHECK(field(reply, "hint-pending").integer == 0);
  const std::vector<Value>& replicas = field(reply, "replicas").items;
  REQUIRE(replicas.size() == 4);
  CHECK(field(replicas[0], "number").integer == 2);
  CHECK(field(replicas[0], "role").text == "primary");
  CHECK(field(replicas[0], "lag").integer == 0);
  CHECK(field(replicas[0], "age-ms").integer == 1'000);
  CHECK(field(replicas[2], "name").text == "node3");
  CHECK(field(replicas[2], "role").text == "replica");
  CHECK(field(replicas[2], "in-sync").integer == 1);
  CHECK(field(replicas[2], "position").integer == 98);
  CHECK(field(replicas[2], "lag").integer == 2);
  CHECK(field(replicas[2], "version").integer == static_cast<int64_t>(version_of(5'000)));
  CHECK(field(replicas[3], "role").text == "coming");

  const Value flat = explained.reply(Protocol::resp2);
  CHECK(flat.kind == Value::Kind::array);
  CHECK(field(field(flat, "replicas").items[0], "age-ms").integer == 1'000);
}

TEST_CASE("EXPLAIN: a node that says nothing is shown without figures", "[server]") {
  Explained explained;
  explained.report(1, position(7, 98));
  const Value reply = explained.reply();
  CHECK(field(reply, "serving").integer == 0);
  const std::vector<Value>& replicas = field(reply, "replicas").items;
  CHECK(field(replicas[0], "answered").integer == 0);
  for (const std::string_view name : {"in-sync", "epoch", "position", "lag", "version", "age-ms"}) {
    CHECK(field(replicas[0], name).kind == Value::Kind::null);
  }
  // Nobody knows how far it is behind, and it has no such key.
  CHECK(field(replicas[1], "answered").integer == 1);
  CHECK(field(replicas[1], "lag").kind == Value::Kind::null);
  CHECK(field(replicas[1], "version").kind == Value::Kind::null);
}

TEST_CASE("EXPLAIN: lag is counted where both copies are of one row", "[server]") {
  Explained explained;
  explained.report(2, position(7, 100));
  explained.report(1, position(7, 103));  // asked a moment later
  explained.report(3, position(6, 103));  // a deposed primary has counted on alone
  explained.report(4, position(0, 0));
  const Value reply = explained.reply();
  const std::vector<Value>& replicas = field(reply, "replicas").items;
  CHECK(field(replicas[1], "lag").integer == 0);
  CHECK(field(replicas[2], "lag").kind == Value::Kind::null);
  CHECK(field(replicas[2], "in-sync").integer == 0);
  CHECK(field(replicas[3], "lag").integer == 100);
}

TEST_CASE("EXPLAIN: who follows another epoch is not in line", "[server]") {
  Explained explained;
  explained.report(2, position(7, 100));
  explained.explanation.reports.back().epoch = Epoch{6};
  CHECK(field(field(explained.reply(), "replicas").items[0], "in-sync").integer == 0);
}

}  // namespace quoris::server
