// Process: Host as Linux and the allocator tell it.
//
// Allocator statistics come from jemalloc's mallctl where the program is linked with it
// (QUORIS_JEMALLOC), else from the C library, which knows less.
// From the reactor thread only.
#pragma once

#include "base/host.h"
#include "net/code_pages.h"

namespace quoris::net {

// No transparent huge pages for this process: where the system gives them unasked, a page of 2 MiB
// stays as long as anything in it does, and memory that was freed doesn't come back.
void disable_huge_pages();

class Process final : public Host {
 public:
  Process();

  [[nodiscard]] const HostFacts& facts() const override { return facts_; }

  [[nodiscard]] uint64_t resident_bytes() override;
  [[nodiscard]] CpuUsage cpu_usage() override;
  [[nodiscard]] AllocatorStats allocator_stats() override;
  [[nodiscard]] uint64_t thread_heap_bytes() override;
  [[nodiscard]] uint64_t thread_heap_turnover() override;
  [[nodiscard]] uint64_t send_queue_bytes() override;
  void refresh_send_queues() override;
  [[nodiscard]] Relocator* relocator() override;
  void purge_allocator() override;
  void release_code_above(uint64_t bytes) override;
  [[nodiscard]] uint64_t raise_open_files(uint64_t wanted) override;

 private:
  HostFacts facts_;
  CodePages code_pages_;
};

}  // namespace quoris::net
