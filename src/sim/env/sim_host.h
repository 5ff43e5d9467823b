// SimHost: what a simulated process tells about its machine: figures that are made up, and the
// same in every run.
#pragma once

#include <functional>

#include "base/host.h"

namespace quoris::sim {

class SimHost final : public Host {
 public:
  [[nodiscard]] const HostFacts& facts() const override { return facts_; }

  [[nodiscard]] uint64_t resident_bytes() override { return 10'000'000; }

  [[nodiscard]] CpuUsage cpu_usage() override {
    if (on_cpu_clock) on_cpu_clock();
    return {};
  }

  [[nodiscard]] AllocatorStats allocator_stats() override { return allocator; }

  [[nodiscard]] uint64_t thread_heap_bytes() override {
    return heap_bytes + (more_heap_bytes ? more_heap_bytes() : 0);
  }

  [[nodiscard]] uint64_t send_queue_bytes() override { return counted_send_queues; }

  void refresh_send_queues() override { counted_send_queues = send_queues; }

  [[nodiscard]] Relocator* relocator() override { return mover; }

  void purge_allocator() override { ++purges; }

  [[nodiscard]] uint64_t raise_open_files(uint64_t wanted) override { return wanted; }

  uint64_t heap_bytes = 1'000'000;
  // Simulated nodes share one real heap, so a node's own is computed (sim/heap_model.h).
  std::function<uint64_t()> more_heap_bytes;
  std::function<void()> on_cpu_clock;
  uint64_t send_queues = 0;
  uint64_t counted_send_queues = 0;
  AllocatorStats allocator;
  Relocator* mover = nullptr;
  int purges = 0;

 private:
  HostFacts facts_ = {.pid = 42,
                      .executable = "/usr/bin/quoris",
                      .os = "Linux",
                      .machine = "x86_64",
                      .hostname = "host",
                      .compiler_version = "12.2.0",
                      .allocator = "libc",
                      .multiplexing_api = "epoll",
                      .monotonic_clock = "simulated",
                      .arch_bits = 64,
                      .total_memory_bytes = 1 << 30};
};

}  // namespace quoris::sim
