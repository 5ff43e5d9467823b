#include "server/settings/config_file.h"

#include <fmt/format.h>

#include <map>
#include <optional>
#include <utility>

#include "base/join_strings.h"
#include "base/text.h"
#include "base/text_file.h"
#include "server/settings/buffer_limits.h"

namespace quoris::server {
namespace {

class Parser {
 public:
  explicit Parser(const ConfigFiles& files) : files_(files) {}

  void parse(std::string_view text, const std::string& name, int depth) {
    if (text_file::is_utf16(text)) return complain(name, std::string(text_file::kUtf16Problem));
    int number = 0;
    for (const std::string_view line : text_file::lines(text)) {
      if (is_endless_) return;
      ++number;
      if (text_file::is_blank_or_comment(line)) continue;
      const std::string place = fmt::format("{}:{}", name, number);
      std::optional<std::vector<std::string>> words = split_arguments(line);
      if (!words || words->empty()) {
        complain(place, "a quote is not closed");
        continue;
      }
      const std::string setting = to_lower(words->front());
      words->erase(words->begin());
      if (setting == "include") {
        include(*words, place, depth);
        continue;
      }
      found_.push_back({.name = setting,
                        .words = std::move(*words),
                        .source = SettingSource::file,
                        .where = fmt::format("{}: {}", place, shown_word(setting)),
                        .is_included = depth > 0});
    }
  }

  [[nodiscard]] std::vector<Assignment> take() { return std::move(found_); }

 private:
  void include(const std::vector<std::string>& words, const std::string& place, int depth) {
    if (words.size() != 1 || words[0].empty()) return complain(place, "include takes one path");
    if (depth >= kIncludeDepthMax) {
      is_endless_ = true;
      return complain(place,
                      fmt::format("more than {} nested includes; does a file include itself?",
                                  kIncludeDepthMax));
    }
    if (words[0].find_first_of("*?[") == std::string::npos) {
      return include_file(words[0], place, depth);
    }
    const Result<std::vector<std::string>> paths = files_.match(words[0]);
    if (!paths) return complain(place, paths.error().message);
    for (const std::string& path : *paths) include_file(path, place, depth);
  }

  void include_file(const std::string& path, const std::string& place, int depth) {
    const Result<std::string> text = files_.read(path);
    if (!text) return complain(place, text.error().message);
    parse(*text, path, depth + 1);
  }

  void complain(const std::string& place, std::string problem) {
    found_.push_back({.name = {},
                      .words = {},
                      .source = SettingSource::file,
                      .where = place,
                      .problem = std::move(problem)});
  }

  const ConfigFiles& files_;
  std::vector<Assignment> found_;
  bool is_endless_ = false;  // a file that includes itself twice would take 2^16 readings to end
};

// A file while it is rewritten.
class Rewriter {
 public:
  explicit Rewriter(std::string_view text) {
    for (const std::string_view line : text_file::lines(text)) {
      if (line == kRewriteMarker) has_marker_ = true;
      note_setting(line);
      lines_.emplace_back(line);
    }
  }

  void put(const SettingRow& row, const SettingValues& values, const RewriteForms& forms) {
    const SettingValues defaults = defaults_beside(values);
    const auto found = places_.find(&row);
    const bool is_there = found != places_.end();
    const std::string_view name = is_there ? found->second.name : row.name;
    std::vector<std::string> wanted = setting_lines(row, values, name);
    if (const auto form = forms.find(&row); form != forms.end()) {
      if (!form->second) return;
      wanted = {fmt::format("{} {}", name, *form->second)};
    }
    if (!is_there && wanted == setting_lines(row, defaults, name)) return;
    // The map has it, and may change it without this file.
    if (!is_there && row.has(in_map) && values.cluster_port != 0) return;
    const std::vector<size_t> places = is_there ? found->second.lines : std::vector<size_t>{};
    for (size_t i = 0; i < wanted.size(); ++i) {
      if (i < places.size()) {
        lines_[places[i]] = wanted[i];
      } else {
        add(wanted[i]);
      }
    }
    for (size_t i = wanted.size(); i < places.size(); ++i) lines_[places[i]].reset();
  }

  [[nodiscard]] std::string text() const {
    std::string text;
    bool was_empty = false;
    for (const std::optional<std::string>& line : lines_) {
      if (!line) continue;
      if (line->empty() && was_empty) continue;
      was_empty = line->empty();
      text += *line;
      text += '\n';
    }
    return text;
  }

 private:
  // Where a setting stands in the file, and by which of its names.
  struct Places {
    std::string_view name;
    std::vector<size_t> lines;
  };

  void note_setting(std::string_view line) {
    if (text_file::is_blank_or_comment(line)) return;
    const std::optional<std::vector<std::string>> words = split_arguments(line);
    if (!words || words->empty()) return;
    const SettingRow* row = find_setting(words->front());
    if (row == nullptr) return;
    Places& places = places_[row];
    places.name = equals_ignoring_case(words->front(), row->alias) ? row->alias : row->name;
    places.lines.push_back(lines_.size());
  }

  void add(std::string line) {
    if (!has_marker_) {
      has_marker_ = true;
      lines_.emplace_back("");
      lines_.emplace_back(kRewriteMarker);
    }
    lines_.emplace_back(std::move(line));
  }

  std::vector<std::optional<std::string>> lines_;  // nothing: taken out
  std::map<const SettingRow*, Places> places_;
  bool has_marker_ = false;
};

}  // namespace

std::vector<Assignment> parse_config(std::string_view text, const std::string& name,
                                     const ConfigFiles& files) {
  Parser parser(files);
  parser.parse(text, name, 0);
  return parser.take();
}

std::vector<Assignment> parse_includes(std::span<const std::string> paths,
                                       const ConfigFiles& files) {
  std::string text;
  for (const std::string& path : paths) {
    text += fmt::format("include {}\n", quote_for_display(path));
  }
  return parse_config(text, "--include", files);
}

std::string rewrite_config(std::string_view old_text, const SettingValues& values,
                           const RewriteForms& forms) {
  Rewriter rewriter(old_text);
  for (const SettingRow& row : setting_rows()) {
    // Nothing but the start gives commands other names: such lines stay as they are, wherever.
    if (row.name != "rename-command") rewriter.put(row, values, forms);
  }
  return rewriter.text();
}

std::string describe_config(const SettingValues& values) {
  const SettingValues defaults = defaults_beside(values);
  std::string text;
  for (const SettingRow& row : setting_rows()) {
    const std::vector<std::string> lines = setting_lines(row, values, row.name);
    if (lines == setting_lines(row, defaults, row.name)) continue;
    if (row.has(sensitive)) {
      text += fmt::format("# {} is given\n", row.name);
    } else {
      text += fmt::format("{}\n", join_strings(lines, "\n"));
    }
  }
  return text;
}

}  // namespace quoris::server
