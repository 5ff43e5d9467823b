// What SCAN, SSCAN, HSCAN and ZSCAN have in common: the cursor and the options.
//
// Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "command/args.h"

namespace quoris::command {

// "*" is by far the commonest pattern.
[[nodiscard]] inline bool matches_pattern(std::string_view pattern, std::string_view text) {
  return pattern == "*" || glob_match(pattern, text);
}

struct ScanOptions {
  size_t count = 10;
  std::string_view pattern = "*";
  std::string_view type;  // SCAN alone
  bool any_type = true;
  bool no_values = false;  // HSCAN alone
  bool no_scores = false;  // ZSCAN alone

  [[nodiscard]] bool matches(std::string_view text) const { return matches_pattern(pattern, text); }
};

[[nodiscard]] Parsed<uint64_t> parse_cursor(std::string_view text);

// A transaction across partitions scans all keys in one order, and a plain SCAN of a cluster scans
// partition by partition. Cursors are bucket boundaries, so their lowest bit is free to tell which.
inline constexpr uint64_t kTransactionCursorBit = 1;

[[nodiscard]] constexpr bool is_transaction_cursor(uint64_t cursor) {
  return (cursor & kTransactionCursorBit) != 0;
}

// The next bit marks a cursor from before the cluster's split. Afterwards such a scan starts over.
inline constexpr uint64_t kUnsplitCursorBit = 2;

enum class ScanKind : uint8_t { keys, elements, fields, scored_members };

// The words behind the cursor. TYPE is an option of `keys` only, NOVALUES of `fields` only.
[[nodiscard]] Parsed<ScanOptions> parse_scan_options(std::span<const std::string_view> words,
                                                     ScanKind kind);

}  // namespace quoris::command
