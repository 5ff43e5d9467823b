#include "cluster/topology/function_texts.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/hash.h"
#include "base/text.h"

namespace quoris::topology {

namespace {

std::string mark_of(std::string_view bytes) {
  return fmt::format("{:016x}", hash_bytes(bytes, HashSecret{}));
}

std::string piece_name(std::string_view text_mark, size_t index) {
  return kFunctionPiece.of(fmt::format("{}-{:03}", text_mark, index)).name;
}

size_t pieces_of(std::string_view code) {
  return (code.size() + kSettingValueMax - 1) / kSettingValueMax;
}

// What names a library's text: its mark and how many pieces it has.
std::string head_of(std::string_view code) {
  return fmt::format("{} {}", mark_of(code), pieces_of(code));
}

// The text that a head names, if all of it is there.
std::optional<std::string> text_in(const ClusterMap& map, std::string_view head) {
  const size_t space = std::min(head.find(' '), head.size());
  const auto pieces = parse_uint64(head.substr(std::min(space + 1, head.size())));
  if (!pieces || *pieces > kFunctionSettingsMax) return std::nullopt;
  std::string text;
  for (size_t i = 0; i < *pieces; ++i) {
    const std::string* const piece = map.find_setting(piece_name(head.substr(0, space), i));
    if (piece == nullptr) return std::nullopt;
    text += *piece;
  }
  return text;
}

}  // namespace

std::string function_head_name(std::string_view library) {
  return kFunctionHead.of(mark_of(library)).name;
}

std::vector<std::string> function_piece_names(std::string_view code) {
  std::vector<std::string> names;
  const std::string mark = mark_of(code);
  names.reserve(pieces_of(code));
  for (size_t i = 0; i < pieces_of(code); ++i) names.push_back(piece_name(mark, i));
  return names;
}

std::vector<Setting> function_settings(std::string_view library, std::string_view code) {
  std::vector<Setting> settings;
  size_t at = 0;
  for (std::string& name : function_piece_names(code)) {
    settings.push_back(
        {.name = std::move(name), .value = std::string(code.substr(at, kSettingValueMax))});
    at += kSettingValueMax;
  }
  settings.push_back({.name = function_head_name(library), .value = head_of(code)});
  return settings;
}

std::vector<std::string> function_texts(const ClusterMap& map) {
  std::vector<std::string> texts;
  for (const Setting& setting : map.settings) {
    if (!kFunctionHead.includes(setting.name)) continue;
    if (auto text = text_in(map, setting.value)) texts.push_back(std::move(*text));
  }
  return texts;
}

}  // namespace quoris::topology
