// CompactBytes: a string in 16 bytes. Up to 12 bytes are inline; more take exactly their size
// class, so the memory is a function of the size.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <utility>

#include "search/index/footprint.h"

namespace quoris::search {

class CompactBytes {
 public:
  CompactBytes() = default;

  CompactBytes(CompactBytes&& other) noexcept
      : storage_(other.storage_), size_(std::exchange(other.size_, 0)) {}

  CompactBytes& operator=(CompactBytes&& other) noexcept {
    std::swap(storage_, other.storage_);
    std::swap(size_, other.size_);
    return *this;
  }

  ~CompactBytes() {
    if (size_ > kInlineMax) ::operator delete(heap());
  }

  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] std::string_view view() const {
    return {size_ > kInlineMax ? heap() : storage_.data(), size_};
  }

  // These keep `memory` up to date. REQUIRES: `bytes` lies outside this string.
  void replace(size_t offset, size_t count, std::string_view bytes, size_t& memory);

  void append(std::string_view bytes, size_t& memory) { replace(size_, 0, bytes, memory); }

  void clear(size_t& memory) { replace(0, size_, "", memory); }

 private:
  static constexpr size_t kInlineMax = 12;

  [[nodiscard]] static size_t memory_for(size_t size) {
    return size > kInlineMax ? footprint::of_bytes(size) : 0;
  }

  [[nodiscard]] char* heap() const {
    char* bytes = nullptr;
    std::memcpy(&bytes, storage_.data(), sizeof bytes);
    return bytes;
  }

  [[nodiscard]] char* data() { return size_ > kInlineMax ? heap() : storage_.data(); }

  std::array<char, kInlineMax> storage_{};
  uint32_t size_ = 0;
};

}  // namespace quoris::search
