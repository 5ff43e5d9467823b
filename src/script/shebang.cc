#include "script/shebang.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/text.h"
#include "script/engine.h"

namespace quoris::script {

namespace {

constexpr auto kFlagNames = std::to_array<std::pair<std::string_view, uint32_t>>({
    {"no-writes", no_writes},
    {"allow-oom", allow_oom},
    {"allow-stale", allow_stale},
    {"no-cluster", no_cluster},
    {"allow-cross-slot-keys", allow_cross_slot_keys},
});

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  if (text.empty()) return parts;
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find(separator, at), text.size());
    parts.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  return parts;
}

}  // namespace

Result<Shebang, std::string> parse_shebang(std::string_view body) {
  constexpr std::string_view kFlags = "flags=";
  Shebang shebang;
  if (!body.starts_with("#!")) return shebang;
  shebang.size = body.find('\n');
  if (shebang.size > kShebangBytesMax) return std::string("ERR Invalid script shebang");
  shebang.flags = has_flags;
  const std::vector<std::string_view> words = split(body.substr(0, shebang.size), ' ');
  if (words.front() != "#!lua") {
    return "ERR Unexpected engine in script shebang: " + std::string(words.front());
  }
  for (size_t i = 1; i < words.size(); ++i) {
    if (words[i].empty()) continue;
    if (!words[i].starts_with(kFlags)) {
      return "ERR Unknown lua shebang option: " + std::string(words[i]);
    }
    for (const std::string_view name : split(words[i].substr(kFlags.size()), ',')) {
      const auto* const flag =
          std::ranges::find(kFlagNames, name, [](auto row) { return row.first; });
      if (flag == kFlagNames.end()) {
        return "ERR Unexpected flag in script shebang: " + std::string(name);
      }
      shebang.flags |= flag->second;
    }
  }
  return shebang;
}

uint32_t flag_named(std::string_view name) {
  const auto* const flag = std::ranges::find_if(
      kFlagNames, [name](const auto& row) { return equals_ignoring_case(row.first, name); });
  return flag == kFlagNames.end() ? 0 : flag->second;
}

std::vector<std::string_view> names_of_flags(uint32_t flags) {
  std::vector<std::string_view> names;
  for (const auto& [name, flag] : kFlagNames) {
    if ((flags & flag) != 0) names.push_back(name);
  }
  return names;
}

}  // namespace quoris::script
