// What the allocator that the program is linked with tells and does.
//
// Sources: jemalloc(3), mallctl namespace; mallinfo2(3).
#pragma once

#include <cstdint>
#include <string>

#include "base/host.h"

namespace quoris::net {

// "jemalloc-5.3.0" as INFO's mem_allocator; "libc".
[[nodiscard]] std::string allocator_name();

[[nodiscard]] AllocatorStats read_allocator_stats();

[[nodiscard]] uint64_t read_thread_heap_bytes();

// See Host::thread_heap_turnover().
[[nodiscard]] uint64_t read_thread_heap_turnover();

// Returns all free pages to the system. Waits up to about 0.1 s for a purge in the background.
void purge_allocator_pages();

// Null where the allocator has no such thing.
[[nodiscard]] Relocator* allocator_relocator();

}  // namespace quoris::net
