// CodePages: limits the resident memory of the program's and its libraries' code and constants.
//
// A page of code stays mapped once it or a neighbor has run, even if that was only at the start. So
// the resident code would approach the size of the files. An unmapped page stays in the page cache,
// where the kernel can reclaim it, and returns with a minor fault when it is needed again.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace quoris::net {

class CodePages {
 public:
  // Finds the mappings. That walks the page tables, so it is done before there is any data.
  CodePages();

  // Unmaps all of these pages if files take more than `bytes` of the resident memory. It looks at
  // most once a second, because the faults that follow take about a millisecond.
  void release_above(uint64_t bytes);

 private:
  struct Mapping {
    uintptr_t begin = 0;
    uintptr_t end = 0;
  };

  std::vector<Mapping> mappings_;
  std::chrono::steady_clock::time_point next_look_;
};

}  // namespace quoris::net
