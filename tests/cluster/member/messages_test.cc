#include "cluster/member/messages.h"

#include <catch2/catch.hpp>

namespace quoris::member {

TEST_CASE("messages: no ordinal and no name stands twice, the channel's own included", "[member]") {
  CHECK(AllMessages::kRows.size() == bus::ChannelMessages::kRows.size() +
                                         control::ControlMessages::kRows.size() +
                                         DataMessages::kRows.size() + BusyMessages::kRows.size() +
                                         control::HealthMessages::kRows.size());
}

}  // namespace quoris::member
