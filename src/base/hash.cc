#include "base/hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace quoris {

uint64_t hash_bytes(std::string_view bytes, HashSecret secret) noexcept {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), secret.seed);
}

Hash128 hash_128(std::string_view bytes) noexcept {
  const XXH128_hash_t hash = XXH3_128bits(bytes.data(), bytes.size());
  return {.low = hash.low64, .high = hash.high64};
}

}  // namespace quoris
