#include "sentinel/sentinel_replies.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "cluster/topology/sentinel_ports.h"
#include "cluster/topology/tls_ports.h"
#include "tests/server/cluster/cluster_views_by_hand.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::sentinel_replies_test {
namespace {

using resp::Protocol;
using testing::bytes_of;
using testing::id;
using topology::testing::TestCluster;

// Three nodes at 10.0.0.1 to 10.0.0.3.
class Trio : public TestCluster {
 public:
  Trio() : TestCluster(2, 2) {
    join();
    join();
  }
};

SentinelView view_of(const topology::ClusterMap& map, uint16_t self = 1) {
  return {.cluster = testing::view_of(map, self),
          .names = master_names(map, "", SentinelChannel::data_port)};
}

std::string bulk(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

// A field and its value, as they follow each other in both protocols.
bool has_field(const std::string& reply, std::string_view name, std::string_view value) {
  return reply.find(bulk(name) + bulk(value)) != std::string::npos;
}

std::string replicas_of(const SentinelView& view) {
  return bytes_of(Protocol::resp2,
                  [&](resp::ReplyWriter& reply) { write_replicas(reply, view, "mymaster"); });
}

std::string master_of(SentinelView view, bool serves) {
  view.knows_master = serves;
  return bytes_of(Protocol::resp2,
                  [&](resp::ReplyWriter& reply) { write_master(reply, view, "mymaster"); });
}

std::string quorum_of(const SentinelView& view) {
  return bytes_of(Protocol::resp2,
                  [&](resp::ReplyWriter& reply) { write_quorum(reply, view, "mymaster"); });
}

}  // namespace

TEST_CASE("SENTINEL: a node names itself as the master, by host and port", "[server]") {
  const Trio cluster;
  const std::string address = bytes_of(Protocol::resp2, [&](resp::ReplyWriter& reply) {
    write_master_address(reply, view_of(cluster.map, 2), "mymaster");
  });
  CHECK(address == "*2\r\n$8\r\n10.0.0.2\r\n$4\r\n7001\r\n");
}

TEST_CASE("SENTINEL: a cut-off sentinel port names a member beyond the partition", "[server]") {
  const Trio cluster;
  SentinelView view = view_of(cluster.map, 1);
  view.channel = SentinelChannel::sentinel_port;
  view.knows_master = false;
  view.cluster.statuses[2].is_linked = false;
  const auto named_with_master = [&view](uint16_t master) {
    view.cluster.master = NodeNumber{master};
    return bytes_of(Protocol::resp2, [&](resp::ReplyWriter& reply) {
      write_master_address(reply, view, "mymaster");
    });
  };
  CHECK(named_with_master(2) == "*-1\r\n");  // it is only catching up
  view.is_cut_off = true;
  CHECK_THAT(named_with_master(2), Catch::Contains("10.0.0.3"));
  view.cluster.statuses[1].is_linked = false;
  CHECK_THAT(named_with_master(3), Catch::Contains("10.0.0.3"));
  CHECK_THAT(named_with_master(1), Catch::Contains("10.0.0.2"));
}

TEST_CASE("SENTINEL: a client that speaks TLS is told ports for that", "[server]") {
  Trio cluster;
  for (const NodeNumber number : topology::testing::nodes({1, 2})) {
    cluster.must(topology::tls_port_is(number, 6380));
  }
  SentinelView view = view_of(cluster.map, 2);
  view.cluster.is_for_tls = true;
  const std::string address = bytes_of(Protocol::resp2, [&](resp::ReplyWriter& reply) {
    write_master_address(reply, view, "mymaster");
  });
  CHECK(address == "*2\r\n$8\r\n10.0.0.2\r\n$4\r\n6380\r\n");
  const std::string replicas = replicas_of(view);
  CHECK(has_field(replicas, "name", "10.0.0.1:6380"));
  CHECK(has_field(replicas, "master-port", "6380"));
  CHECK(has_field(replicas, "name", "10.0.0.3:7001"));
}

TEST_CASE("SENTINEL: the cluster answers to its own name and to mymaster", "[server]") {
  Trio cluster;
  cluster.map.name = "shop";
  SentinelView view = view_of(cluster.map);
  CHECK(view.has_name("shop"));
  CHECK(view.has_name("mymaster"));
  CHECK_FALSE(view.has_name("Shop"));
  const auto masters = [&](Protocol protocol) {
    return bytes_of(protocol,
                    [&](resp::ReplyWriter& reply) { write_masters(reply, view, "mymaster"); });
  };
  CHECK(masters(Protocol::resp2).starts_with("*2\r\n*40\r\n$4\r\nname\r\n$8\r\nmymaster\r\n"));
  CHECK(masters(Protocol::resp3).starts_with("*2\r\n%20\r\n$4\r\nname\r\n$8\r\nmymaster\r\n"));
  CHECK(has_field(masters(Protocol::resp2), "name", "shop"));
  cluster.map.name = "mymaster";
  view = view_of(cluster.map);
  CHECK(masters(Protocol::resp3).starts_with("*1\r\n%20\r\n"));
}

TEST_CASE("SENTINEL: a master counts the others that live, and is down without a majority",
          "[server]") {
  Trio cluster;
  const std::string master = master_of(view_of(cluster.map), true);
  CHECK(has_field(master, "runid", id(1)));
  CHECK(has_field(master, "flags", "master"));
  CHECK(has_field(master, "num-other-sentinels", "2"));
  CHECK(has_field(master, "quorum", "2"));
  cluster.map.find(NodeNumber{3})->state = topology::MemberState::down;
  CHECK(has_field(master_of(view_of(cluster.map), true), "num-slaves", "1"));
  CHECK(has_field(master_of(view_of(cluster.map), false), "flags", "master,s_down,o_down"));
}

TEST_CASE("SENTINEL: sentinels and replicas are the others, without those under suspicion",
          "[server]") {
  const Trio cluster;
  SentinelView view = view_of(cluster.map, 2);
  std::string replicas = replicas_of(view);
  CHECK(replicas.starts_with("*2\r\n*42\r\n"));
  CHECK(has_field(replicas, "name", "10.0.0.1:7001"));
  CHECK(has_field(replicas, "master-host", "10.0.0.2"));
  view.cluster.statuses[0].state = member::DisplayState::suspect;
  replicas = replicas_of(view);
  CHECK(replicas.starts_with("*1\r\n"));
  CHECK(has_field(replicas, "name", "10.0.0.3:7001"));
  const std::string sentinels = bytes_of(
      Protocol::resp3, [&](resp::ReplyWriter& reply) { write_sentinels(reply, view, "mymaster"); });
  CHECK(sentinels.starts_with("*1\r\n%14\r\n"));
  CHECK(has_field(sentinels, "name", id(3)));
  CHECK(has_field(sentinels, "flags", "sentinel"));
}

TEST_CASE("SENTINEL: the sentinel port lists only members that have one", "[server]") {
  Trio cluster;
  cluster.must(topology::announce_sentinel_port(NodeNumber{2}, 26379));
  SentinelView view = view_of(cluster.map);
  view.channel = SentinelChannel::sentinel_port;
  CHECK(has_field(master_of(view, true), "num-other-sentinels", "1"));
  CHECK(replicas_of(view).starts_with("*1\r\n"));
  CHECK(has_field(replicas_of(view), "name", "10.0.0.2:7001"));
}

TEST_CASE("SENTINEL CKQUORUM: a majority lives, or not", "[server]") {
  Trio cluster;
  cluster.map.find(NodeNumber{3})->state = topology::MemberState::down;
  CHECK(quorum_of(view_of(cluster.map)) ==
        "+OK 2 usable Sentinels. Quorum and failover authorization can be reached\r\n");
  cluster.map.find(NodeNumber{2})->state = topology::MemberState::down;
  CHECK(quorum_of(view_of(cluster.map)).starts_with("-NOQUORUM 1 usable Sentinels. "));
}

TEST_CASE("SENTINEL alone: unknown, as to a redis-server that is no Sentinel", "[server]") {
  TestNode node;
  TestClient client = node.connect();
  CHECK(client.ask({"SENTINEL", "masters"}) ==
        "-ERR unknown command 'SENTINEL', with args beginning with: 'masters' \r\n");
}

}  // namespace quoris::server::sentinel_replies_test
