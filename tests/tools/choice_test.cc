#include "tools/restore/choice.h"

#include <catch2/catch.hpp>

namespace quoris::tools::restore {
namespace {

using data::Completeness;
using data::ReplicaState;

ReplicaState replica_at(uint64_t epoch, uint64_t count,
                        Completeness completeness = Completeness::complete) {
  ReplicaState state;
  state.position = {.synced = Epoch{epoch}, .count = count};
  state.completeness = completeness;
  return state;
}

TEST_CASE("choice: of each partition the copy at the highest place is taken", "[restore]") {
  const std::vector<std::vector<ReplicaState>> replicas = {
      {replica_at(2, 900), replica_at(3, 7), ReplicaState()},
      {replica_at(3, 5), replica_at(3, 8, Completeness::truncated), replica_at(1, 0)},
  };
  const Choice choice = choose_replicas(replicas);
  CHECK(choice.sources == std::vector<std::optional<size_t>>{1, 1, 1});
  CHECK(choice.missing == 0);
  CHECK(choice.unfinished == 0);
}

TEST_CASE("choice: an unfinished copy is taken only if there is no other", "[restore]") {
  const std::vector<std::vector<ReplicaState>> replicas = {
      {replica_at(9, 900, Completeness::partial), replica_at(9, 900, Completeness::partial),
       ReplicaState()},
      {replica_at(3, 5), ReplicaState(), ReplicaState()},
  };
  const Choice choice = choose_replicas(replicas);
  CHECK(choice.sources == std::vector<std::optional<size_t>>{1, 0, std::nullopt});
  CHECK(choice.missing == 1);
  CHECK(choice.unfinished == 1);
}

}  // namespace
}  // namespace quoris::tools::restore
