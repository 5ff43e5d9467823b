#include "server/settings/usable_memory.h"

#include <algorithm>
#include <optional>

#include "server/settings/cgroups.h"

namespace quoris::server {

uint64_t usable_memory(const ConfigFiles& files) {
  uint64_t lowest = number_in_file("/proc/meminfo", "MemTotal:", files).value_or(0) * 1024;
  // Resource limits count address space. That includes each thread's whole stack, and the gaps
  // between the allocator's blocks, for which a quarter is left.
  constexpr uint64_t kThreadStacksBytes = 64 << 20;
  for (const std::string_view limit : {"Max data size", "Max address space"}) {
    const std::optional<uint64_t> bytes = number_in_file("/proc/self/limits", limit, files);
    if (bytes)
      lowest = std::min(lowest, (*bytes - std::min(*bytes / 2, kThreadStacksBytes)) / 4 * 3);
  }
  const auto lower_to = [&](const std::string& path) {
    lowest = std::min(lowest, number_in_file(path, "", files).value_or(lowest));
  };
  for (const auto& [path, is_version_2] : cgroup_folders("memory", files)) {
    lower_to(path + (is_version_2 ? "/memory.max" : "/memory.limit_in_bytes"));
    // Above this limit the kernel throttles the process so much that it stops answering.
    if (is_version_2) lower_to(path + "/memory.high");
  }
  return lowest;
}

}  // namespace quoris::server
