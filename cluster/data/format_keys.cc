#include "cluster/data/format_keys.h"

#include <fmt/format.h>

#include "base/text.h"

namespace quoris::data {

namespace {

constexpr size_t kKeysMax = 3;
constexpr size_t kBytesMax = 64;

std::string format_key(const store::Mutation& mutation) {
  if (mutation.kind == store::MutationKind::swap) return "all keys of two databases";
  if (mutation.kind == store::MutationKind::flush) return "all keys";
  const bool is_cut = mutation.key.size() > kBytesMax;
  return quote_for_display(mutation.key.substr(0, kBytesMax)) + (is_cut ? "..." : "");
}

}  // namespace

std::string format_keys(std::span<const store::Mutation> batch) {
  std::string text;
  size_t keys = 0;
  std::string_view last;
  for (const store::Mutation& mutation : batch) {
    // Mutations of the same key are adjacent.
    if (keys > 0 && mutation.key == last) continue;
    last = mutation.key;
    if (++keys > kKeysMax) continue;
    if (keys > 1) text += ", ";
    text += format_key(mutation);
  }
  if (keys > kKeysMax) text += fmt::format(" and {} more", keys - kKeysMax);
  return text;
}

}  // namespace quoris::data
