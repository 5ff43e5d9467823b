// Fields of RESP2 replies. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "resp/reply_parser.h"

namespace quoris::tools {

// Returns a value from an array of alternating names and values; a null value if it is missing.
[[nodiscard]] inline resp::Value field_of(const resp::Value& map, std::string_view name) {
  for (size_t i = 0; i + 1 < map.items.size(); i += 2) {
    if (map.items[i].text == name) return map.items[i + 1];
  }
  return {};
}

// Returns the lines of INFO that begin with the prefix, without it.
[[nodiscard]] inline std::vector<std::string_view> info_lines(const resp::Value& info,
                                                              const std::string& prefix) {
  const std::string label = "\n" + prefix;
  const std::string_view text = info.text;
  std::vector<std::string_view> lines;
  for (size_t at = text.find(label); at != std::string_view::npos; at = text.find(label, at)) {
    at += label.size();
    lines.push_back(text.substr(at, text.find('\r', at) - at));
  }
  return lines;
}

// Returns a field of INFO; an empty string if it is missing.
[[nodiscard]] inline std::string info_field(const resp::Value& info, const std::string& name) {
  const std::vector<std::string_view> lines = info_lines(info, name + ":");
  return std::string(lines.empty() ? "" : lines.front());
}

// Returns a value from "ip=10.0.0.1,port=6379".
[[nodiscard]] inline std::string info_attribute(const std::string& line, const std::string& name) {
  const size_t at = ("," + line).find("," + name + "=");
  if (at == std::string::npos) return {};
  const size_t begin = at + name.size() + 1;
  return line.substr(begin, line.find(',', begin) - begin);
}

[[nodiscard]] inline uint64_t info_number(const resp::Value& info, const std::string& name) {
  return parse_uint64(info_field(info, name)).value_or(0);
}

}  // namespace quoris::tools
