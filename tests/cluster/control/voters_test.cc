#include "cluster/control/leader/voters.h"

#include <catch2/catch.hpp>
#include <set>

#include "cluster/topology/degraded.h"
#include "tests/cluster/topology/located_cluster.h"
#include "tests/fails_with.h"

namespace quoris::control {
namespace {

using topology::testing::LocatedCluster;

constexpr VoterFitness kFitToVote{.is_promotable = true, .is_responsive = true};

// The first nodes are the voters, as in a cluster of an older release. Node 1 leads.
struct Electorate {
  explicit Electorate(const LocatedCluster::Layout& layout)
      : map(LocatedCluster(layout).map),
        fitness(map.members.size(), kFitToVote),
        labels(layout.racks.empty() ? layout.hosts : layout.racks) {
    for (size_t i = 0; i < voters_wanted(labels.size()); ++i) voters.insert(map.members[i].number);
  }

  void set_away(size_t index, bool is_away) {
    map.members[index].state = is_away ? topology::MemberState::down : topology::MemberState::up;
    fitness[index] = is_away ? VoterFitness{.is_long_away = true} : kFitToVote;
  }

  void set_domain_away(char label, bool is_away) {
    for (size_t i = 0; i < labels.size(); ++i) {
      if (labels[i] == label) set_away(i, is_away);
    }
  }

  [[nodiscard]] bool has_quorum() const {
    const auto responsive = std::ranges::count_if(
        voters, [this](NodeNumber voter) { return fitness[raw(voter) - 1U].is_responsive; });
    return static_cast<size_t>(responsive) > voters.size() / 2;
  }

  // Applies changes until there is none left, and returns the voters' sorted labels.
  std::string settle() {
    for (size_t changes = 0; has_quorum(); ++changes) {
      REQUIRE(changes < 20);
      const auto change = next_voter_change(
          map, {.voters = {voters.begin(), voters.end()}, .learners = {}}, fitness, NodeNumber{1});
      if (!change) break;
      if (change->kind == raft::ChangeKind::promote) {
        voters.insert(change->node);
      } else {
        voters.erase(change->node);
      }
      REQUIRE(voters.size() <= raft::kVotersMax);
      REQUIRE(has_quorum());
    }
    std::string found;
    for (const NodeNumber voter : voters) found += labels[raw(voter) - 1U];
    std::ranges::sort(found);
    return found;
  }

  void place_replicas(std::initializer_list<uint16_t> numbers) {
    map.partitions.front().replicas = topology::testing::nodes(numbers);
  }

  [[nodiscard]] bool has_voters(std::initializer_list<uint16_t> numbers) const {
    return std::ranges::equal(voters, topology::testing::nodes(numbers));
  }

  [[nodiscard]] bool must_leader_go() const {
    return is_leader_misplaced(map, {.voters = {voters.begin(), voters.end()}, .learners = {}},
                               fitness, NodeNumber{1});
  }

  topology::ClusterMap map;
  std::vector<VoterFitness> fitness;
  std::string labels;
  std::set<NodeNumber> voters;
};

}  // namespace

TEST_CASE("voters: no rack or host keeps a majority", "[control]") {
  fails_with("control: the number of voters ignores racks");
  fails_with("control: voters stay in their racks");
  const auto [layout, wanted] =
      GENERATE(table<std::string, std::string>({{"aabc", "abc"},
                                                {"aaabc", "abc"},
                                                {"aaaaabbc", "aabbc"},
                                                {"aaaabbbbcccc", "aabbbcc"},
                                                {"aaaabb", "aaabb"}}));
  CHECK(Electorate({.racks = layout}).settle() == wanted);
  CHECK(Electorate({.hosts = layout}).settle() == wanted);
}

TEST_CASE("voters: they tolerate as many node failures as the replicas", "[control]") {
  CHECK(Electorate({.racks = "aaabc", .factor = 5}).settle() == "aaabc");
}

TEST_CASE("voters: the outage of a rack gives no other rack the majority", "[control]") {
  Electorate cluster({.racks = "abcabcabcabc"});
  cluster.set_domain_away('c', true);
  CHECK(cluster.settle() == "aaabbbc");
  cluster.set_domain_away('c', false);
  CHECK(std::ranges::count(cluster.settle(), 'c') == 2);
}

TEST_CASE("voters: a voter that is away is replaced from its own rack", "[control]") {
  Electorate cluster({.racks = "abcb"});
  cluster.set_away(GENERATE(1U, 2U), true);
  CHECK(cluster.settle() == "abc");
  CHECK(cluster.voters.contains(NodeNumber{4}) == cluster.fitness[1].is_long_away);
}

TEST_CASE("voters: one partition has as few as its replication factor allows", "[control]") {
  fails_with("control: spares add to the voters");
  const auto [factor, wanted] =
      GENERATE(table<uint8_t, size_t>({{1, 3}, {3, 3}, {4, 3}, {5, 5}, {7, 7}}));
  const std::string racks = GENERATE("aaaaaaaaa", "abcabcabc");
  CHECK(Electorate({.racks = racks, .partitions = 1, .factor = factor}).settle().size() == wanted);
}

TEST_CASE("voters: a spare votes only while a replica's node is away", "[control]") {
  fails_with("control: a spare keeps its vote");
  Electorate cluster({.racks = GENERATE("aaaaaaaaa", "abcabcabc"), .partitions = 1});
  cluster.place_replicas({1, 8, 9});
  cluster.settle();
  CHECK(cluster.has_voters({1, 8, 9}));
  cluster.set_away(8, true);
  CHECK(cluster.settle().size() == 3);
  CHECK_FALSE(cluster.voters.contains(NodeNumber{9}));
  cluster.set_away(8, false);
  cluster.settle();
  CHECK(cluster.has_voters({1, 8, 9}));
  CHECK_FALSE(cluster.must_leader_go());
}

TEST_CASE("voters: a spare that leads gives way to a replica's node", "[control]") {
  Electorate cluster({.racks = "abcabc", .partitions = 1});
  cluster.place_replicas({4, 5, 6});
  CHECK_FALSE(cluster.must_leader_go());
  cluster.settle();
  CHECK(cluster.must_leader_go());
  cluster.set_away(3, true);
  CHECK_FALSE(cluster.must_leader_go());
}

TEST_CASE("voters: a spare that leads does not give way to degraded voters", "[control]") {
  Electorate cluster({.racks = "abcabc", .partitions = 1});
  cluster.place_replicas({4, 5, 6});
  cluster.settle();
  REQUIRE(cluster.must_leader_go());
  for (const NodeNumber voter : cluster.voters) {
    if (voter == NodeNumber{1}) continue;
    const auto mark = topology::mark_degraded(voter, topology::Degradation::slow);
    cluster.map.put_setting(mark.name, mark.value.value_or(""));
  }
  CHECK_FALSE(cluster.must_leader_go());
}

TEST_CASE("voters: a spare votes if a rack would otherwise have the majority", "[control]") {
  Electorate cluster({.racks = "aabc", .partitions = 1});
  cluster.place_replicas({1, 2, 3});
  CHECK(cluster.settle() == "abc");
}

TEST_CASE("voters: changes end and keep the spread, whichever nodes fail", "[control]") {
  const auto seed = GENERATE(range(0U, 150U));
  std::mt19937 random(seed);
  LocatedCluster::Layout layout = topology::testing::random_layout(random);
  layout.partitions = seed % 2 == 0 ? 1 : 2;
  Electorate cluster(layout);
  const bool can_spread =
      layout.factor < 5 && std::set<char>(layout.racks.begin(), layout.racks.end()).size() >= 3;
  for (int round = 0; round < 30; ++round) {
    CAPTURE(seed, layout.racks, layout.hosts, round);
    const std::string racks = cluster.settle();
    CAPTURE(racks);
    REQUIRE(racks.size() == voters_wanted(cluster.map));
    for (const char rack : can_spread ? racks : "") {
      REQUIRE(2 * static_cast<size_t>(std::ranges::count(racks, rack)) < racks.size());
    }
    for (size_t i = 1; i < layout.racks.size(); ++i) cluster.set_away(i, random() % 4 == 0);
  }
}

}  // namespace quoris::control
