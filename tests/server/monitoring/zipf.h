// Keys whose frequencies follow Zipf's law, from a seed.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <string>
#include <vector>

#include "base/xoshiro.h"

namespace quoris::server {

class ZipfKeys {
 public:
  ZipfKeys(size_t count, double exponent, uint64_t seed) : random_{seed, 1, 2, 3} {
    double sum = 0;
    for (size_t rank = 0; rank < count; ++rank) {
      sum += 1 / std::pow(static_cast<double>(rank + 1), exponent);
      sums_.push_back(sum);
    }
  }

  // The most frequent one has rank 0.
  [[nodiscard]] static std::string name(size_t rank) { return "key:" + std::to_string(rank); }

  [[nodiscard]] std::string next() {
    constexpr unsigned kFractionBits = 53;
    const double drawn = std::ldexp(
        static_cast<double>(next_xoshiro(random_) >> (64 - kFractionBits)), -int{kFractionBits});
    // This is std::lower_bound, which is many times slower without optimization.
    const double wanted = drawn * sums_.back();
    const double* const sums = sums_.data();
    size_t low = 0;
    for (size_t high = sums_.size(); low < high;) {
      const size_t middle = low + (high - low) / 2;
      if (sums[middle] < wanted) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return name(low);
  }

 private:
  std::vector<double> sums_;
  XoshiroState random_;
};

}  // namespace quoris::server
