#include "server/connection/client_pause.h"

#include <catch2/catch.hpp>

#include "command/spec.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::client_pause_test {
namespace {

TEST_CASE("client pause: WRITE holds back commands that write, and no others", "[server]") {
  TestNode node;
  TestClient client = node.connect();
  const ClientPause& pause = node.node().connections().client_pause();
  CHECK_FALSE(pause.holds_back(command::write));
  client.ask({"CLIENT", "PAUSE", "1000", "WRITE"});
  CHECK(pause.holds_back(command::write));
  CHECK_FALSE(pause.holds_back(command::readonly));
}

}  // namespace
}  // namespace quoris::server::client_pause_test
