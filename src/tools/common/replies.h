// Fields of RESP2 replies. Pure.
#pragma once

#include <string>
#include <string_view>

#include "resp/reply_parser.h"

namespace quoris::tools {

// Returns a value from an array of alternating names and values; a null value if it is missing.
[[nodiscard]] inline resp::Value field_of(const resp::Value& map, std::string_view name) {
  for (size_t i = 0; i + 1 < map.items.size(); i += 2) {
    if (map.items[i].text == name) return map.items[i + 1];
  }
  return {};
}

// Returns a field of INFO; an empty string if it is missing.
[[nodiscard]] inline std::string info_field(const resp::Value& info, const std::string& name) {
  const std::string label = "\n" + name + ":";
  const size_t at = info.text.find(label);
  if (at == std::string::npos) return {};
  const size_t begin = at + label.size();
  return info.text.substr(begin, info.text.find('\r', begin) - begin);
}

}  // namespace quoris::tools
