#include "view/failures.h"

#include <catch2/catch.hpp>

#include "tests/server/cluster/cluster_views_by_hand.h"

namespace quoris::server {
namespace {

using Effects = std::vector<std::string_view>;

// So many nodes, all of them voters, with three copies of everything.
class Voters {
 public:
  explicit Voters(size_t count) : details_(count, {.raft = "voter"}) {
    while (cluster_.map.members.size() < count) cluster_.join();
    cluster_.settle();
  }

  void lose(uint16_t node) { cluster_.set_state(NodeNumber{node}, topology::MemberState::down); }

  [[nodiscard]] Effects effects() const {
    return effects_of_failures(testing::view_of(cluster_.map), details_);
  }

 private:
  topology::testing::TestCluster cluster_;
  std::vector<member::MemberDetails> details_;
};

}  // namespace

TEST_CASE("failures: one stops a cluster of two, and of three when one is down", "[server]") {
  CHECK(Voters(1).effects() == Effects{"-"});
  CHECK(Voters(2).effects() == Effects(2, "the cluster stops"));
  Voters three(3);
  CHECK(three.effects() == Effects(3, "-"));
  three.lose(2);
  CHECK(three.effects() == Effects{"the cluster stops", "-", "the cluster stops"});
}

TEST_CASE("failures: keys stop where two of three copies are gone", "[server]") {
  Voters five(5);
  CHECK(five.effects() == Effects(5, "-"));
  five.lose(5);
  const std::string_view stops = "some keys stop";
  CHECK(five.effects() == Effects{stops, stops, stops, stops, "-"});
}

TEST_CASE("failures: without a majority all waits for those that are gone", "[server]") {
  const std::string_view waits = "cluster unavailable until it is back";
  Voters two(2);
  two.lose(2);
  CHECK(two.effects() == Effects{"-", waits});
  Voters three(3);
  three.lose(1);
  three.lose(3);
  CHECK(three.effects() == Effects{waits, "-", waits});
  // Of five some keys lose two of their three copies.
  Voters five(5);
  five.lose(4);
  five.lose(5);
  const std::string_view stops = "the cluster stops";
  const std::string_view lacks = "some keys unavailable until it is back";
  CHECK(five.effects() == Effects{stops, stops, stops, lacks, lacks});
}

}  // namespace quoris::server
