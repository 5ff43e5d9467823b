#include "cluster/control/bootstrap/start_decision.h"

#include <catch2/catch.hpp>

namespace quoris::control {
namespace {

// A node with an empty directory and no flags.
struct StartCase {
  using Kind = StartDecision::Kind;

  Self self{.directory = "data", .identity = std::string(40, 'a'), .program = "1.0"};
  StoredNode stored;
  StartConfig config;

  // Makes the directory that of node 1 in a cluster of `members` nodes and four partitions.
  void store_member(uint16_t members) {
    stored.file.cluster_name = "shop";
    stored.file.number = NodeNumber{1};
    stored.file.boot = BootNumber{6};
    stored.file.name = "first";
    stored.file.secret = "old";
    stored.raft.snapshot = std::make_shared<const raft::Snapshot>();
    stored.map.id = "id";
    stored.map.partitions.resize(4);
    for (uint16_t number = 1; number <= members; ++number) {
      stored.map.members.emplace_back().number = NodeNumber{number};
    }
    stored.map.members.front().identity = self.identity;
  }

  [[nodiscard]] Result<StartDecision> decide() const {
    return decide_start(self, stored, stored.map, config);
  }

  [[nodiscard]] StartDecision accepted() const {
    const Result<StartDecision> decision = decide();
    REQUIRE(decision.has_value());
    return *decision;
  }

  [[nodiscard]] std::string refusal() const {
    const Result<StartDecision> decision = decide();
    REQUIRE_FALSE(decision.has_value());
    return decision.error().message;
  }
};

}  // namespace

TEST_CASE_METHOD(StartCase, "start decision: only a node without seeds bootstraps", "[start]") {
  CHECK(accepted().kind == Kind::bootstrap);
  CHECK(accepted().self.host == config.local_host);

  config.seeds = {{.host = "seed", .port = 1}, {.host = "seed", .port = 1}};
  CHECK(accepted().kind == Kind::join);
  CHECK(accepted().self.host.empty());
  CHECK(accepted().self.file.contacts.size() == 1);

  // The seed of an earlier start still counts, even if the other flags change.
  stored.file = accepted().self.file;
  config.seeds.clear();
  config.name = "other";
  CHECK(accepted().kind == Kind::join);
  CHECK(accepted().self.file.name == "other");
}

TEST_CASE_METHOD(StartCase, "start decision: a member resumes if it has Raft state", "[start]") {
  store_member(3);
  config.rack = "ignored";
  CHECK(accepted().kind == Kind::resume);
  CHECK(accepted().self.number == NodeNumber{1});
  CHECK(accepted().self.file.boot == BootNumber{7});
  CHECK(accepted().self.file.rack.empty());

  stored.raft = {};
  CHECK(accepted().kind == Kind::join);
  CHECK(accepted().self.number == topology::kNoNode);
}

TEST_CASE_METHOD(StartCase, "start decision: contradictions are refused", "[start]") {
  config.name = "12";
  CHECK_THAT(refusal(), Catch::Contains("only digits"));
  store_member(3);
  CHECK_THAT(refusal(), Catch::Contains("node-id first"));
  config.name = "first";
  config.cluster_name = "bank";
  CHECK_THAT(refusal(), Catch::Contains("cluster-name shop"));
  config.cluster_name = "shop";
  config.partitions = 8;
  CHECK_THAT(refusal(), Catch::Contains("partitions 4"));
  config.partitions = 4;
  CHECK(accepted().kind == Kind::resume);
  self.identity = std::string(40, 'b');
  CHECK_THAT(refusal(), Catch::Contains("belongs to another node"));
}

TEST_CASE_METHOD(StartCase, "start decision: a new secret waits for other members", "[start]") {
  const uint16_t members = GENERATE(as<uint16_t>{}, 1, 3);
  store_member(members);
  CHECK_FALSE(accepted().self.old_secret.has_value());
  config.secret = "new";
  CHECK(accepted().self.file.secret == "new");
  CHECK(accepted().self.old_secret.value_or("none") == (members == 1 ? "none" : "old"));
}

}  // namespace quoris::control
