// Forwarder: carries the Coordinator's requests to their primaries, this node included.
#pragma once

#include "cluster/data/admission.h"
#include "cluster/data/coordinator.h"
#include "cluster/data/kept_values.h"

namespace quoris::data {

class Forwarder final : public Coordinator::Way {
 public:
  Forwarder(Surroundings& around, Admission& admission, KeptValues& kept_values)
      : around_(around), admission_(admission), kept_values_(kept_values) {}

  [[nodiscard]] uint64_t now_us() const override { return around_.now_us(); }

  [[nodiscard]] uint64_t working_us() const override { return around_.busy().working_us(); }

  [[nodiscard]] uint64_t paused_us(PartitionIndex partition) const override {
    return around_.paused_us(partition);
  }

  [[nodiscard]] const topology::Partition* entry(PartitionIndex partition) const override {
    return around_.entry(partition);
  }

  [[nodiscard]] bool is_current(const topology::Primary& primary) const override {
    return around_.is_current(primary);
  }

  [[nodiscard]] bool is_busy(NodeNumber node) const override {
    return around_.busy().is_busy(node);
  }

  [[nodiscard]] bool is_blocked(PartitionIndex partition, Level level) const override {
    return around_.is_blocked(partition, level);
  }

  [[nodiscard]] std::optional<bool> keeps_results(NodeNumber node) const override;
  [[nodiscard]] bool has_offered(PartitionIndex partition) override;
  uint64_t send(NodeNumber to, Request request) override;
  bool take_back(PartitionIndex partition, const topology::Primary& executor,
                 uint64_t position) override;
  void cancel(NodeNumber at, Cancellation cancellation) override;
  void ask_copies(CopyQuestion question) override;

 private:
  Surroundings& around_;
  Admission& admission_;
  KeptValues& kept_values_;
};

}  // namespace quoris::data
