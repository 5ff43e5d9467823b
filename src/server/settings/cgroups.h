// Reads the control groups of this process. Pure: files are read through ConfigFiles.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/settings/config_file.h"

namespace quoris::server {

struct CgroupFolder {
  std::string path;
  bool is_version_2 = false;
};

// Returns the folders that may hold limits of `controller`: those of the process's cgroup and of
// its ancestors.
[[nodiscard]] std::vector<CgroupFolder> cgroup_folders(std::string_view controller,
                                                       const ConfigFiles& files);

// Returns the number that follows `label`. Returns nothing if the file is missing or has a word
// there, such as "max".
[[nodiscard]] std::optional<uint64_t> number_in_file(const std::string& path,
                                                     std::string_view label,
                                                     const ConfigFiles& files);

// Returns how many whole cores the lowest CPU quota allows, or UINT64_MAX without a quota.
[[nodiscard]] uint64_t cores_in_quota(const ConfigFiles& files);

}  // namespace quoris::server
