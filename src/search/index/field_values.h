// Reads the fields of a hash or a JSON document, for indexing and for replies.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "base/memory_guard.h"
#include "command/geo/geohash.h"
#include "search/work.h"
#include "store/entry.h"
#include "types/json/document/value.h"

namespace quoris::types::json {
struct Path;
}  // namespace quoris::types::json

namespace quoris::search {

// The time at which no field of a hash has expired.
inline constexpr int64_t kBeforeAllExpiry = std::numeric_limits<int64_t>::min();

// Parses the value of a NUMERIC field in a hash. The result is never NaN or -0.
[[nodiscard]] std::optional<double> parse_field_number(std::string_view text);

// Parses "longitude,latitude", also with a blank between them. Fails outside the map.
[[nodiscard]] std::optional<command::geo::Place> parse_field_place(std::string_view text);

// A parsed JSON path. An invalid path matches nothing.
class FieldPath {
 public:
  explicit FieldPath(std::string_view text);

  // Returns all matches, or nothing if the path exceeds a limit of JSON commands, or the memory.
  // The values are valid until the document changes.
  [[nodiscard]] std::optional<std::vector<types::json::Value>> find(types::json::Value root,
                                                                    Work& work, Breath& breath,
                                                                    MemoryGuard& memory) const;

  // Returns true if `test` accepts every match, and the path exceeds no limit. It keeps no match.
  [[nodiscard]] bool all_matches(types::json::Value root, Work& work, Breath& breath,
                                 const std::function<bool(types::json::Value)>& test) const;

 private:
  std::shared_ptr<const types::json::Path> path_;  // shared, because a Path can't be copied
};

}  // namespace quoris::search
