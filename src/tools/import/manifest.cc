#include "tools/import/manifest.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace quoris::tools::importing {

namespace {

struct Line {
  std::string name;
  std::string type;
};

Result<Line> parse_line(std::string_view text, size_t number) {
  const Error wrong{Errc::corrupt, fmt::format("line {} of the manifest is damaged", number)};
  const auto words = split_arguments(text);
  if (!words || words->size() % 2 != 0) return wrong;
  Line line;
  for (size_t i = 0; i < words->size(); i += 2) {
    if ((*words)[i] == "file") line.name = (*words)[i + 1];
    if ((*words)[i] == "type") line.type = (*words)[i + 1];
  }
  const bool is_known_type = line.type == "b" || line.type == "i" || line.type == "h";
  if (line.name.empty() || line.name.find('/') != std::string::npos || !is_known_type) {
    return wrong;
  }
  return line;
}

}  // namespace

Result<std::vector<std::string>> files_of_manifest(std::string_view text) {
  std::vector<std::string> base;
  std::vector<std::string> later;
  for (size_t number = 1; !text.empty(); ++number) {
    const size_t end = std::min(text.find('\n'), text.size());
    std::string_view words = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (words.ends_with('\r')) words.remove_suffix(1);
    if (words.empty() || words.front() == '#') continue;
    Result<Line> line = parse_line(words, number);
    if (!line) return line.error();
    if (line->type == "b") base.push_back(line->name);
    if (line->type == "i") later.push_back(line->name);
  }
  if (base.size() > 1) return Error{Errc::corrupt, "the manifest names two base files"};
  base.insert(base.end(), later.begin(), later.end());
  return base;
}

}  // namespace quoris::tools::importing
