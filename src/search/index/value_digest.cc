#include "search/index/value_digest.h"

#include "base/fault_point.h"
#include "base/text.h"

namespace quoris::search {

std::optional<ValueDigest> digest_values(std::span<const FieldContent> contents, HashSecret secret,
                                         Work& work) {
  constexpr size_t kDigestedBytesMin = 128;
  constexpr size_t kDigestedBytesPerStep = 64;
  size_t bytes = 0;
  for (const FieldContent& content : contents) {
    bytes += total_length(content.texts) + content.numbers.size() * sizeof(double) +
             content.vectors.size();
  }
  if (bytes < QUORIS_LIMIT("search: all documents have digests", kDigestedBytesMin, size_t{1})) {
    return std::nullopt;
  }
  work.spend(bytes / kDigestedBytesPerStep);
  ValueDigest digest{secret.seed, mix_bits(~secret.seed)};
  const auto add = [&digest](std::string_view value) {
    for (uint64_t& half : digest) half = hash_bytes(value, {.seed = half});
  };
  for (const FieldContent& content : contents) {
    for (uint64_t& half : digest) half += content.is_present ? content.texts.size() + 1 : 0;
    for (const std::string_view text : content.texts) add(text);
    const auto numbers = std::as_bytes(std::span(content.numbers));
    add({reinterpret_cast<const char*>(numbers.data()), numbers.size()});
    add(content.vectors);
  }
  return digest;
}

}  // namespace quoris::search
