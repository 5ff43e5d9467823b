// Request: a parsed FT.SEARCH, FT.AGGREGATE, FT.TAGVALS or FT.INFO, bound to a schema.
//
// It owns its data and is cheap to copy. Another node parses the same words again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/query_settings.h"

namespace quoris::search {

struct RequestPlan;
struct Schema;

enum class RequestKind : uint8_t { search, aggregate, tag_values, info };

inline constexpr int64_t kCursorIdleMsMax = 300'000;

struct CursorOptions {
  size_t count = 1000;
  int64_t idle_ms = kCursorIdleMsMax;
};

struct Request {
  RequestKind kind = RequestKind::search;
  // Both are immutable, and shared with the jobs, the merge and the cursor.
  std::shared_ptr<const Schema> schema{};
  std::shared_ptr<const RequestPlan> plan{};
  // The caller enforces it. It is always positive: TIMEOUT 0 and larger values become one day.
  int64_t timeout_ms = kDefaultTimeoutMs;
  // If true, several parts must first sum their Statistics. A single part counts its own.
  bool needs_statistics = false;
  std::optional<CursorOptions> cursor{};
  int dialect = 0;                      // 0 without a query string
  bool has_configured_dialect = false;  // the words alone would mean dialect 1
};

// `words` are the whole command: its name, the index's name, and the rest.
[[nodiscard]] Result<Request> parse_request(std::span<const std::string_view> words,
                                            std::shared_ptr<const Schema> schema,
                                            const QuerySettings& settings = {});

// Returns the words for the request's parts. Their nodes parse them without settings, so that all
// parts agree while a setting changes.
[[nodiscard]] std::vector<std::string_view> words_for_parts(
    const Request& request, std::span<const std::string_view> words);

}  // namespace quoris::search
