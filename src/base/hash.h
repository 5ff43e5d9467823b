// XXH3 with a secret: the hash of keys. Clients who don't know the secret can't build collisions.
//
// The secret is drawn once per data directory (in a cluster once per cluster): SCAN cursors,
// the order of a walk and Merkle leaves are the hash's top bits and depend on it.
// Source: xxHash 0.8.1, XXH3_64bits_withSeed.
#pragma once

#include <cstdint>
#include <string_view>

namespace quoris {

// What makes the hash ours. Compared by value; zero only in tests.
struct HashSecret {
  uint64_t seed = 0;
};

[[nodiscard]] uint64_t hash_bytes(std::string_view bytes, HashSecret secret) noexcept;

struct Hash128 {
  uint64_t low = 0;
  uint64_t high = 0;
};

// XXH3-128 without a secret, for hashes that other programs must be able to reproduce.
[[nodiscard]] Hash128 hash_128(std::string_view bytes) noexcept;

// Spreads a number so that each bit depends on all of its bits. The finalizer of SplitMix64
// (Steele, Lea and Flood 2014).
[[nodiscard]] constexpr uint64_t mix_bits(uint64_t number) noexcept {
  number = (number ^ (number >> 30)) * 0xBF58476D1CE4E5B9ULL;
  number = (number ^ (number >> 27)) * 0x94D049BB133111EBULL;
  return number ^ (number >> 31);
}

}  // namespace quoris
