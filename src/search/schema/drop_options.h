// The options of FT.DROPINDEX and FT.DROP. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "base/result.h"

namespace quoris::search {

inline constexpr size_t kAllDocuments = SIZE_MAX;

struct DropOptions {
  bool deletes_documents = false;
  size_t count = kAllDocuments;  // an index with more documents loses this many, and stays
  std::optional<std::string_view> digest{};  // of the definition that an earlier step has seen
};

// `words` are the whole command. `deletes_by_default` is true for FT.DROP.
[[nodiscard]] Result<DropOptions> parse_drop(std::span<const std::string_view> words,
                                             bool deletes_by_default);

// Returns the number of a valid COUNT in such a command, or else kAllDocuments.
[[nodiscard]] size_t drop_count(std::span<const std::string_view> words);

}  // namespace quoris::search
