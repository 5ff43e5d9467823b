#include "server/settings/cgroups.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "base/text_file.h"

namespace quoris::server {

std::vector<CgroupFolder> cgroup_folders(std::string_view controller, const ConfigFiles& files) {
  std::vector<CgroupFolder> folders;
  const Result<std::string> cgroups = files.read("/proc/self/cgroup");
  if (!cgroups) return folders;
  for (const std::string_view line : text_file::lines(*cgroups)) {
    // Each line is "ID:CONTROLLERS:PATH". Version 2 names no controllers.
    const size_t first = line.find(':');
    const size_t second = line.find(":/");
    if (second == std::string_view::npos || second == first) continue;
    const std::string controllers(line.substr(first + 1, second - first - 1));
    const auto add_below = [&](const std::string& root) {
      std::string folder = root + std::string(line.substr(second + 1));
      if (folder.ends_with('/')) folder.pop_back();
      for (; folder.size() >= root.size(); folder.resize(folder.rfind('/'))) {
        folders.push_back({.path = folder, .is_version_2 = controllers.empty()});
      }
    };
    if (controllers.empty()) {
      add_below("/sys/fs/cgroup");
    } else if (fmt::format(",{},", controllers).contains(fmt::format(",{},", controller))) {
      // Controllers that are mounted together share a folder, which may have a link for each.
      add_below("/sys/fs/cgroup/" + controllers);
      if (controllers != controller) add_below(fmt::format("/sys/fs/cgroup/{}", controller));
    }
  }
  return folders;
}

std::optional<uint64_t> number_in_file(const std::string& path, std::string_view label,
                                       const ConfigFiles& files) {
  const Result<std::string> text = files.read(path);
  const size_t found = text ? text->find(label) : std::string::npos;
  if (found == std::string::npos) return std::nullopt;
  const size_t begin = std::min(text->find_first_not_of(' ', found + label.size()), text->size());
  return parse_uint64(text->substr(begin, text->find_first_not_of("0123456789", begin) - begin));
}

// Version 2 has "QUOTA PERIOD" in one file. No quota is "max" there, and -1 in version 1.
uint64_t cores_in_quota(const ConfigFiles& files) {
  uint64_t lowest = UINT64_MAX;
  for (const auto& [path, is_version_2] : cgroup_folders("cpu", files)) {
    const std::string quota_file = path + (is_version_2 ? "/cpu.max" : "/cpu.cfs_quota_us");
    const std::optional<uint64_t> quota = number_in_file(quota_file, "", files);
    if (!quota) continue;
    const std::optional<uint64_t> period =
        is_version_2 ? number_in_file(quota_file, " ", files)
                     : number_in_file(path + "/cpu.cfs_period_us", "", files);
    if (period && *period > 0) lowest = std::min(lowest, *quota / *period);
  }
  return lowest;
}

}  // namespace quoris::server
