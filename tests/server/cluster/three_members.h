// Three nodes that keep their data together, all copies in line.
#pragma once

#include "routing/shared_data.h"
#include "tests/server/cluster/members.h"

namespace quoris::server {

class ThreeMembers : public Members {
 public:
  static constexpr uint16_t kPartitions = 8;

  // `spare`: nodes that join later, if at all. With 0 partitions the cluster is growable.
  explicit ThreeMembers(size_t spare = 0, uint16_t partitions = kPartitions)
      : Members(3 + spare, partitions) {
    if (partitions == 0) world.node(0).config.capacity = kPartitions;
    REQUIRE(begin_life(0));
    for (const size_t newcomer : {1, 2}) static_cast<void>(begin_life(newcomer));
    REQUIRE(run_until([this] { return is_settled(); }, 60'000));
  }

  [[nodiscard]] bool is_settled(std::string_view copies = "3") {
    const std::string plan = ask(0, {"CLUSTER", "PLAN"});
    return plan.find("\r\nsettled\r\n") != std::string::npos &&
           plan.find("replication-factor\r\n:" + std::string(copies) + "\r\n") != std::string::npos;
  }

  // Sets the replication factor, and waits until it is in force.
  void set_factor(std::string_view copies) {
    REQUIRE(ask(0, {"CONFIG", "SET", "replication-factor", copies}) == "+OK\r\n");
    REQUIRE(run_until([&] { return is_settled(copies); }, 30'000));
  }

  // A key whose primary is that node.
  [[nodiscard]] std::string key_led_by(size_t index) {
    const SharedData& data = *machine(index).node().shared_data();
    int number = 0;
    while (!data.is_led_here(data.database_of(std::to_string(number)))) ++number;
    return std::to_string(number);
  }

  // All copies are compared with their primaries', and none differs. `nodes`: that are members.
  void check_replicas(size_t nodes = 3) {
    const auto figures = [this](size_t index) {
      return machine(index).node().shared_data()->replication().status().total;
    };
    uint64_t before = 0;
    uint64_t compared = 0;
    for (size_t i = 0; i < nodes; ++i) before += figures(i).replicas_compared;
    for (size_t i = 0; i < nodes; ++i) static_cast<void>(ask(i, {"REPAIR", "NOW"}));
    run(200);
    for (size_t i = 0; i < nodes; ++i) {
      compared += figures(i).replicas_compared;
      CHECK(figures(i).replicas_differed == 0);
      CHECK(figures(i).leaves_differed == 0);
    }
    CHECK(compared >= before + size_t{2} * kPartitions);
  }

  // As the cluster numbers it. REQUIRES: the node is up.
  [[nodiscard]] int64_t number_of(size_t index) { return raw(world.node(index).member().number()); }

  [[nodiscard]] uint64_t now_ms() { return world.queue().now_us() / 1'000; }
};

inline bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

}  // namespace quoris::server
