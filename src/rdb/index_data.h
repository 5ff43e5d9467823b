// IndexData: the definitions of search indexes in a dump.rdb, not yet decoded.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quoris::rdb {

// Quoris writes an auxiliary field, because Redis ignores an unknown one. It would refuse a file
// with the data of a module that it lacks.
inline constexpr std::string_view kCatalogField = "quoris-indexes";
inline constexpr std::string_view kSearchModuleType = "ft_index0";

struct IndexData {
  std::string catalog = {};       // the value of kCatalogField
  std::string module_items = {};  // what RediSearch wrote (module_value.h)
  uint32_t module_version = 0;

  [[nodiscard]] bool empty() const { return catalog.empty() && module_items.empty(); }
};

}  // namespace quoris::rdb
