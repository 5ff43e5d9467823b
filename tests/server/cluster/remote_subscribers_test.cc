// The count of patterns is kept up to date, instead of being computed for each PUBSUB NUMPAT.
#include <catch2/catch.hpp>

#include "tests/server/cluster/inline_client.h"

namespace quoris::server::remote_subscribers_test {

TEST_CASE("remote subscribers: a pattern counts once, wherever its subscribers are", "[server]") {
  ThreeMembers members(0, 1);
  InlineClient own(members, 0);
  InlineClient second(members, 1);
  InlineClient third(members, 2);
  const auto patterns = [&] { return members.ask(0, {"PUBSUB", "NUMPAT"}); };
  second.ask("PSUBSCRIBE a* b*;SUBSCRIBE channel");
  third.ask("PSUBSCRIBE b* c*;SUBSCRIBE channel");
  CHECK(patterns() == ":3\r\n");
  CHECK(members.ask(0, {"PUBSUB", "CHANNELS"}) == "*1\r\n$7\r\nchannel\r\n");
  own.ask("PSUBSCRIBE a* d*");
  CHECK(patterns() == ":4\r\n");
  own.ask("PUNSUBSCRIBE");
  CHECK(patterns() == ":3\r\n");
  second.ask("PUNSUBSCRIBE");
  CHECK(patterns() == ":2\r\n");
  members.kill(2);
  CHECK(members.run_until([&] { return patterns() == ":0\r\n"; }));
}

}  // namespace quoris::server::remote_subscribers_test
