// Host: what the node tells about the machine and the process it runs on, and the few things it
// asks of them.
//
// Implemented by: src/net/process.h, test hosts, the simulator. All values are true ones; 0 or
// empty where the system doesn't tell.
#pragma once

#include <cstdint>
#include <string>

#include "base/relocator.h"

namespace quoris {

// What doesn't change in a process's life.
struct HostFacts {
  int64_t pid = 0;
  std::string executable;        // absolute path
  std::string os;                // "Linux 6.1.0 x86_64"
  std::string machine;           // "x86_64"
  std::string hostname;          // "db1"
  std::string compiler_version;  // "12.2.0"
  std::string allocator;         // "jemalloc-5.3.0", "libc"
  std::string multiplexing_api;  // "epoll"
  std::string monotonic_clock;   // "POSIX clock_gettime"
  std::string notify_socket{};   // where systemd waits for news of a start; empty: nowhere
  int arch_bits = 0;
  uint64_t total_memory_bytes = 0;
};

struct CpuTime {
  int64_t user_us = 0;
  int64_t system_us = 0;
};

struct CpuUsage {
  CpuTime process;
  CpuTime thread;  // the calling one
  CpuTime children;
};

// Bytes. `allocated` is what the program asked for, `active` the pages that hold it, `resident`
// what the allocator has in memory, `mapped` and `retained` what it has of the address space.
// An allocator that tells less leaves zeros.
struct AllocatorStats {
  uint64_t allocated = 0;
  uint64_t active = 0;
  uint64_t metadata = 0;
  uint64_t resident = 0;
  uint64_t mapped = 0;
  uint64_t retained = 0;
  uint64_t free_pages = 0;  // the part of `resident` that is kept for reuse

  // Returns the unused bytes in the active pages.
  [[nodiscard]] uint64_t fragmentation() const {
    return active > allocated ? active - allocated : 0;
  }
};

class Host {
 public:
  virtual ~Host() = default;

  [[nodiscard]] virtual const HostFacts& facts() const = 0;

  // Resident memory of the process. Reads a file of the system: per INFO, not per command.
  [[nodiscard]] virtual uint64_t resident_bytes() = 0;

  [[nodiscard]] virtual CpuUsage cpu_usage() = 0;

  // Exact; costs the allocator tens of microseconds.
  [[nodiscard]] virtual AllocatorStats allocator_stats() = 0;

  // What the calling thread has allocated and not freed: a nanosecond, for limits that are checked
  // per command. Off by what other threads allocated or freed for it; 0 where unknown.
  [[nodiscard]] virtual uint64_t thread_heap_bytes() = 0;

  // Returns the bytes that the calling thread has ever allocated, plus those that it has freed. As
  // cheap as thread_heap_bytes(); 0 where unknown.
  [[nodiscard]] virtual uint64_t thread_heap_turnover() { return 0; }

  // What the kernel holds in the send queues of all connections, as it was last measured. As cheap
  // as thread_heap_bytes().
  [[nodiscard]] virtual uint64_t send_queue_bytes() { return 0; }

  // Measures the queues again that were not empty, with a system call for each.
  virtual void refresh_send_queues() {}

  // Null where the allocator does not say how its allocations stand.
  [[nodiscard]] virtual Relocator* relocator() { return nullptr; }

  // Gives freed memory back to the system (MEMORY PURGE).
  virtual void purge_allocator() = 0;

  // Releases the resident pages of code if they take more than `bytes`. Those in use come back.
  virtual void release_code_above(uint64_t /*bytes*/) {}

  // Raises the limit on open files towards `wanted`, never lowers it; returns the limit in force.
  [[nodiscard]] virtual uint64_t raise_open_files(uint64_t wanted) = 0;
};

}  // namespace quoris
