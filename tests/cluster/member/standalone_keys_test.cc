// Keys that a node had of its own, as they go to the primaries of a cluster.
#include "cluster/member/standalone_keys.h"

#include <catch2/catch.hpp>

namespace quoris::member {

TEST_CASE("own keys: equal versions of two members become two, the lower number's the higher",
          "[member]") {
  const store::Version version{uint64_t{77} << 11};
  const store::Version first = version_in_cluster(version, NodeNumber{1});
  const store::Version second = version_in_cluster(version, NodeNumber{2});
  CHECK(first > second);
  CHECK(second > version);
  CHECK(first < store::Version{uint64_t{78} << 11});
  CHECK(version_in_cluster(first, NodeNumber{2}) == first);
}

}  // namespace quoris::member
