// How the libraries of functions stand among a map's settings.
//
// A library's text stands in pieces under names that come from the text, and one setting more, its
// head, names the library and its text. That one is written last: a library is there whole or not
// at all.
// Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

// Settings of all libraries together: as many as all others leave room for.
inline constexpr size_t kFunctionSettingsMax = 200;

[[nodiscard]] std::string function_head_name(std::string_view library);
[[nodiscard]] std::vector<std::string> function_piece_names(std::string_view code);

// A library as the map has it, in the order in which that is written.
[[nodiscard]] std::vector<Setting> function_settings(std::string_view library,
                                                     std::string_view code);

// Of the libraries that are there whole.
[[nodiscard]] std::vector<std::string> function_texts(const ClusterMap& map);

}  // namespace quoris::topology
