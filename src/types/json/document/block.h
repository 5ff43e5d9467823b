// Block: packed bytes in one allocation. Shared: a counted reference to a block or a container.
//
// A frozen view of a document shares all its memory. Whatever has several references is never
// changed, but copied first. The counts are not atomic: only the reactor thread uses documents.
#pragma once

#include <cstdint>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

#include "base/relocator.h"
#include "store/keyspace/allocation.h"

namespace quoris::types::json {

// T has a member `references`, and a static function destroy(T*).
template <class T>
class Shared {
 public:
  Shared() = default;

  explicit Shared(T* target) : target_(target) {
    if (target_ != nullptr) ++target_->references;
  }

  Shared(const Shared& other) : Shared(other.target_) {}

  Shared(Shared&& other) noexcept : target_(other.release()) {}

  Shared& operator=(Shared other) noexcept {
    std::swap(target_, other.target_);
    return *this;
  }

  ~Shared() {
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDelete): it does not follow reference counts
    if (target_ != nullptr && --target_->references == 0) T::destroy(target_);
  }

  explicit operator bool() const { return target_ != nullptr; }

  T* operator->() const { return target_; }

  T& operator*() const { return *target_; }

  [[nodiscard]] bool is_unique() const { return target_ != nullptr && target_->references == 1; }

  // Moves the target's `bytes` if the relocator wants that, and returns true if so.
  // REQUIRES: is_unique(), and T can be copied as bytes.
  bool relocate(size_t bytes, Relocator& relocator) {
    void* const place = relocator.new_place(target_, bytes);
    if (place == nullptr) return false;
    std::memcpy(place, target_, bytes);
    relocator.release(std::exchange(target_, static_cast<T*>(place)), bytes);
    return true;
  }

 private:
  T* release() noexcept { return std::exchange(target_, nullptr); }

  T* target_ = nullptr;
};

struct Block {
  uint32_t references = 0;
  uint32_t size = 0;  // of the bytes, which follow this header

  [[nodiscard]] static size_t memory_for(size_t bytes) {
    return store::size_class(sizeof(Block) + bytes);
  }

  // Makes `block` hold the bytes, in place if it can. REQUIRES: they are not in that block.
  static void assign(Shared<Block>& block, std::string_view bytes) {
    size_t memory = memory_for(bytes.size());
    if (!block.is_unique() || block->memory() != memory) {
      block = Shared(new (store::allocate_class(memory)) Block);
    }
    block->size = static_cast<uint32_t>(bytes.size());
    block->overwrite(block->bytes().data(), bytes);
  }

  // REQUIRES: the block has one reference, and holds the range that starts at `at`.
  void overwrite(const char* at, std::string_view with) {
    char* const start = reinterpret_cast<char*>(this);
    std::memcpy(start + (at - start), with.data(), with.size());
  }

  static void destroy(Block* block) { store::free_class(block, block->memory()); }

  [[nodiscard]] size_t memory() const { return memory_for(size); }

  [[nodiscard]] std::string_view bytes() const {
    return {reinterpret_cast<const char*>(this) + sizeof(Block), size};
  }
};

}  // namespace quoris::types::json
