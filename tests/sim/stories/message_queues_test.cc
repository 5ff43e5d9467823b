// The memory of Pub/Sub messages that wait in the links: docs/internals/load.md, "Memory".
#include <catch2/catch.hpp>

#include "cluster/member/member.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::message_queues_test {
namespace {

TEST_CASE("message queues: all links together have a limit", "[sim][stories]") {
  tell("member: messages fill every link", [] {
    ScriptedCluster cluster({.settings = {{"replication-buffer-limit", "4mb"}},
                             .is_unsplit = true,
                             .has_large_items = true});
    World& world = cluster.world();
    Machine& publisher = world.machine(kSequencer);
    std::vector<Connection*> subscribers;
    for (const Role node : {kCoordinator, kReplica1, kReplica2, kPrimaryX, kPrimaryY}) {
      subscribers.push_back(&cluster.connect(node));
      subscribers.back()->ask("SUBSCRIBE news");
      world.network().set_quality(publisher.host(), world.machine(node).host(),
                                  {.bytes_per_second = 4'000'000});
    }
    cluster.connect(kSequencer)
        .send(R"(EVAL "for i = 1, 40 do redis.call('PUBLISH', 'news', ('v'):rep(1e5)) end" 0)");

    member::Member& member = *publisher.node()->runtime().cluster();
    size_t queued = 0;
    for (const topology::Member& peer : member.map().members)
      queued += member.links().queued_bytes(peer.number, bus::LinkKind::data);
    cluster.run(3'000);
    for (const Connection* subscriber : subscribers)
      CHECK(subscriber->unparsed().size() > 4'000'000);
    return queued < 10'000'000;
  });
}

}  // namespace
}  // namespace quoris::sim::stories::message_queues_test
