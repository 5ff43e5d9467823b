// A Coordinator with a delegate that records what it sends.
#pragma once

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "cluster/data/coordinator/coordinator.h"

namespace quoris::data {

// A partition whose primary is node 1, and whatever is sent there.
struct Desk : Coordinator::Delegate {
  Desk() {
    placement.epoch = Epoch{1};
    placement.primary = {.node = NodeNumber{1}, .boot = BootNumber{1}};
  }

  [[nodiscard]] uint64_t now_us() const override { return now; }

  [[nodiscard]] const topology::Partition* entry(PartitionIndex /*partition*/) const override {
    return &placement;
  }

  [[nodiscard]] bool is_current(const topology::Primary& primary) const override {
    return primary == reachable;
  }

  uint64_t send(NodeNumber /*to*/, const Request& request) override {
    sent.push_back(request);
    return sent.size();
  }

  bool take_back(PartitionIndex /*partition*/, const topology::Primary& /*executor*/,
                 uint64_t position) override {
    return position > last_left;
  }

  [[nodiscard]] uint64_t busy_us() const override { return held_us; }

  [[nodiscard]] uint64_t paused_us(PartitionIndex /*partition*/) const override { return 0; }

  [[nodiscard]] bool is_busy(NodeNumber node) const override { return node == busy; }

  [[nodiscard]] bool is_blocked(PartitionIndex /*partition*/, Level /*level*/) const override {
    return false;
  }

  [[nodiscard]] bool has_heard(NodeNumber /*node*/) const override { return is_heard; }

  [[nodiscard]] bool is_silent(PartitionIndex /*partition*/) const override { return is_quiet; }

  void cancel(NodeNumber /*at*/, Cancellation cancellation) override {
    cancelled.insert(cancelled.end(), cancellation.ids.begin(), cancellation.ids.end());
  }

  void send_floor(const RequestFloor& floor, bool /*to_all*/) override {
    floors.push_back(floor.floor);
  }

  void ask_replicas(ReplicaReadRequest question) override {
    questions.push_back(std::move(question));
  }

  void ask(const std::string& content, bool is_read = false,
           std::vector<PartitionIndex> batched = {}) {
    coordinator.submit({.connection = 1,
                        .is_read = is_read,
                        .content = content,
                        .key = is_read && batched.empty() ? content : std::string(),
                        .batched = std::move(batched)},
                       [this, content](Outcome outcome, std::string&& reply) {
                         const char* names[] = {"", "done", "refused", "uncertain", "hopeless"};
                         ends.push_back(content + ": " + names[static_cast<int>(outcome)] + reply);
                       });
  }

  void answer(size_t index, Outcome outcome) {
    coordinator.on_answer(
        {.id = sent[index].id, .attempt = sent[index].attempt, .outcome = outcome, .reply = {}});
  }

  void begin_epoch(uint64_t epoch) {
    placement.epoch = Epoch{epoch};
    coordinator.look_again();
  }

  // Returns true if the only request is sent again once the new primary is reachable.
  [[nodiscard]] bool is_retried() {
    const topology::Primary before = std::exchange(reachable, placement.primary);
    coordinator.look_again();
    reachable = before;
    return sent.size() == 2;
  }

  uint64_t now = 1'000;
  uint64_t held_us = 0;  // by long commands on this node
  NodeNumber busy{0};
  bool is_quiet = false;
  bool is_heard = true;
  std::vector<uint64_t> cancelled;
  std::vector<uint64_t> floors;
  uint64_t last_left = UINT64_MAX;  // later requests are still on this node
  topology::Partition placement;
  topology::Primary reachable{.node = NodeNumber{1}, .boot = BootNumber{1}};
  std::vector<Request> sent;
  std::vector<ReplicaReadRequest> questions;
  std::vector<std::string> ends;
  Coordinator coordinator{*this};
};

}  // namespace quoris::data
