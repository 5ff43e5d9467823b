// Forwarder: carries the Coordinator's requests to their primaries, this node included.
#pragma once

#include "cluster/data/coordinator/connection_order.h"
#include "cluster/data/coordinator/coordinator.h"
#include "cluster/data/invalidations.h"
#include "cluster/data/primary/admission.h"

namespace quoris::data {

class Forwarder final : public Coordinator::Delegate {
 public:
  Forwarder(Context& context, Admission& admission, Invalidations& invalidations,
            ConnectionOrder& order)
      : context_(context), admission_(admission), invalidations_(invalidations), order_(order) {}

  [[nodiscard]] uint64_t now_us() const override { return context_.now_us(); }

  [[nodiscard]] member::Timeouts timeouts() const override { return context_.timeouts(); }

  [[nodiscard]] uint64_t busy_us() const override { return context_.busy().busy_us(); }

  [[nodiscard]] uint64_t paused_us(PartitionIndex partition) const override {
    return context_.paused_us(partition);
  }

  [[nodiscard]] const topology::Partition* entry(PartitionIndex partition) const override {
    return context_.entry(partition);
  }

  [[nodiscard]] bool is_current(const topology::Primary& primary) const override {
    return context_.is_current(primary);
  }

  [[nodiscard]] bool is_busy(NodeNumber node) const override {
    return context_.busy().is_busy(node);
  }

  [[nodiscard]] bool is_blocked(PartitionIndex partition, Level level) const override {
    return context_.is_blocked(partition, level);
  }

  [[nodiscard]] bool is_silent(PartitionIndex partition) const override;
  [[nodiscard]] bool has_heard(NodeNumber node) const override;
  [[nodiscard]] bool has_sent_hints(PartitionIndex partition) override;
  uint64_t send(NodeNumber to, const Request& request) override;
  bool take_back(PartitionIndex partition, const topology::Primary& executor,
                 uint64_t position) override;
  void cancel(NodeNumber at, Cancellation cancellation) override;
  void send_floor(const RequestFloor& floor, bool to_all) override;
  void ask_replicas(ReplicaReadRequest question) override;
  void report_difference(PartitionIndex partition, std::string_view content) override;
  [[nodiscard]] topology::Primary lock_taker() const override;

  void on_ended(const Command& command, Outcome outcome) override {
    order_.on_ended(command, outcome);
  }

  void on_parked(const OpenRequest& request) override { order_.on_parked(request); }

  void on_pop_lost(const Command& pop, std::vector<SuspendedRequest>&& later) override {
    order_.on_pop_lost(pop, std::move(later));
  }

 private:
  uint64_t send_with_attachments(NodeNumber to, Request request);

  Context& context_;
  Admission& admission_;
  Invalidations& invalidations_;
  ConnectionOrder& order_;
};

}  // namespace quoris::data
