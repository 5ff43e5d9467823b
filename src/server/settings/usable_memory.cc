#include "server/settings/usable_memory.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "base/text_file.h"

namespace quoris::server {
namespace {

// Returns the number that follows `label`. Returns nothing if the file is missing or has a word
// there, such as "max".
std::optional<uint64_t> number_in_file(const std::string& path, std::string_view label,
                                       const ConfigFiles& files) {
  const Result<std::string> text = files.read(path);
  const size_t found = text ? text->find(label) : std::string::npos;
  if (found == std::string::npos) return std::nullopt;
  const size_t begin = std::min(text->find_first_not_of(' ', found + label.size()), text->size());
  return parse_uint64(text->substr(begin, text->find_first_not_of("0123456789", begin) - begin));
}

}  // namespace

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
  const Result<std::string> cgroups = files.read("/proc/self/cgroup");
  if (!cgroups) return lowest;
  for (const std::string_view line : text_file::lines(*cgroups)) {
    // Each line is "ID:CONTROLLERS:PATH". Version 2 names no controllers.
    const size_t first = line.find(':');
    const size_t second = line.find(":/");
    if (second == std::string_view::npos || second == first) continue;
    const std::string controllers(line.substr(first + 1, second - first - 1));
    const auto lower_to = [&](const std::string& root, const char* file) {
      std::string folder = root + std::string(line.substr(second + 1));
      for (; folder.size() >= root.size(); folder.resize(folder.rfind('/'))) {
        lowest = std::min(lowest, number_in_file(folder + file, "", files).value_or(lowest));
      }
    };
    if (controllers.empty()) {
      lower_to("/sys/fs/cgroup", "/memory.max");
      // Above this limit the kernel throttles the process so much that it stops answering.
      lower_to("/sys/fs/cgroup", "/memory.high");
    } else if (fmt::format(",{},", controllers).find(",memory,") != std::string::npos) {
      // Controllers that are mounted together share a folder, which may have a link for each.
      lower_to("/sys/fs/cgroup/" + controllers, "/memory.limit_in_bytes");
      lower_to("/sys/fs/cgroup/memory", "/memory.limit_in_bytes");
    }
  }
  return lowest;
}

}  // namespace quoris::server
