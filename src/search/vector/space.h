// VectorSpace: how the vectors of one field are stored and compared.
//
// A stored vector is padded with zeros to a multiple of eight elements, and for COSINE it has the
// length 1. A distance has the same bits on every machine: the order of additions is fixed, and the
// module is compiled without fused multiply-add.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "search/schema/schema.h"

namespace quoris::search {

class VectorSpace {
 public:
  enum class Instructions : bool { best, baseline };

  explicit VectorSpace(const VectorOptions& options,
                       Instructions instructions = Instructions::best);

  [[nodiscard]] size_t stored_bytes() const { return stored_bytes_; }

  // The cost of one distance, with the cache misses of finding the vector.
  [[nodiscard]] size_t steps() const { return 8 + stored_bytes_ / 64; }

  // Returns the stored form. REQUIRES: the blob has the field's size.
  [[nodiscard]] std::string prepare(std::string_view blob) const;

  // Compares two stored vectors. Returns infinity instead of NaN, so that distances can be sorted.
  // Meanwhile it prefetches the vector `next`, because a search mostly waits for memory.
  [[nodiscard]] double distance(const char* a, const char* b, const char* next = nullptr) const {
    return kernel_(a, b, next != nullptr ? next : b, stored_bytes_);
  }

  // Returns the squared Euclidean distance, which is precise also between nearly equal vectors.
  [[nodiscard]] double gap(const char* a, const char* b) const {
    return euclidean_kernel_(a, b, b, stored_bytes_);
  }

 private:
  VectorType type_;
  bool is_normalized_;
  size_t stored_bytes_;
  double (*kernel_)(const char*, const char*, const char*, size_t);
  decltype(kernel_) euclidean_kernel_;
};

}  // namespace quoris::search
