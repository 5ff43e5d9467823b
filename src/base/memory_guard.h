// MemoryGuard: code that can turn a small request into much memory asks it before allocating.
//
// A failed allocation ends the process, and a cluster would then retry the request on the next
// primary. A null guard allows everything. Implemented by: server::CommandMemory.
#pragma once

#include <algorithm>
#include <cstdint>

namespace quoris {

inline constexpr const char* kNoMemoryForCommand =
    "OOM the command needs more memory than this node has available";

// The bytes that the next step of a command takes.
struct MemoryNeed {
  // A need up to this size is always granted. It is about the size of the request itself.
  static constexpr uint64_t kUncheckedMax = 4096;

  uint64_t kept = 0;       // the growth of the stored data, which counts against `maxmemory`
  uint64_t allocated = 0;  // all new allocations, whether they are kept or temporary
  uint64_t logged = 0;     // the mutations, which the log and replication copy
  uint64_t replied = 0;    // the reply, which a write is then sure to keep
};

// Writes that Redis runs on a full node, such as EXPIRE or XREADGROUP, may still add data. They
// share a margin above the data limit. The end of that margin is kept for the consumers of queues.
enum class Growth : uint8_t { ordinary, consumer };

class MemoryGuard {
 public:
  virtual ~MemoryGuard() = default;

  // Returns false if the need does not fit. It may evict keys that the command does not name.
  [[nodiscard]] virtual bool make_room(const MemoryNeed& need) = 0;

  // Returns true if so much working memory is free. For a faster method that is worth no eviction.
  [[nodiscard]] virtual bool has_room(uint64_t bytes) const = 0;

  // Returns true if the reply has outgrown the memory, so that the client will get an error.
  [[nodiscard]] virtual bool has_dropped_reply() const = 0;

  // Returns how many of so many bytes such a write may add to the data.
  [[nodiscard]] virtual uint64_t granted_growth(uint64_t bytes, Growth /*kind*/) { return bytes; }

  // Returns true if it may add all of them. Otherwise the command counts as refused.
  [[nodiscard]] virtual bool allows_growth(uint64_t /*bytes*/, Growth /*kind*/) { return true; }
};

[[nodiscard]] inline bool make_room(MemoryGuard* guard, const MemoryNeed& need) {
  return need.kept + need.allocated + need.logged + need.replied <= MemoryNeed::kUncheckedMax ||
         guard == nullptr || guard->make_room(need);
}

// Returns MemoryNeed::kept for a value that replaces another.
[[nodiscard]] inline uint64_t net_growth(uint64_t new_bytes, uint64_t old_bytes) {
  return new_bytes - std::min(new_bytes, old_bytes);
}

// Guards working memory whose final size is not known in advance. It asks whenever the size has
// grown by a quarter, for twice that size, which is what a growing vector allocates next.
// After one refusal, all methods return false.
class MemoryClaim {
 public:
  // `replaced_bytes` is the memory of the value that the result will replace.
  explicit MemoryClaim(MemoryGuard* guard = nullptr, uint64_t replaced_bytes = 0)
      : guard_(guard), replaced_bytes_(replaced_bytes) {}

  bool grow_to(uint64_t bytes) {
    bytes_ = bytes;
    if (bytes <= granted_bytes_) [[likely]]
      return !is_refused_;
    granted_bytes_ = bytes + bytes / 4;
    return ask(2 * bytes);
  }

  bool add(uint64_t bytes) { return grow_to(bytes_ + bytes); }

  // Claims an allocation that is never moved, such as a reserved vector or an item of a deque. It
  // asks only for these bytes, and for an eighth of the earlier ones in advance.
  bool add_fixed(uint64_t bytes) {
    fixed_bytes_ += bytes;
    if (fixed_bytes_ <= granted_fixed_bytes_) [[likely]]
      return !is_refused_;
    const uint64_t advance = std::max((fixed_bytes_ - bytes) / 8, kUncheckedBytesMax);
    granted_fixed_bytes_ = fixed_bytes_ + advance;
    // The allocator may round a size up by a quarter.
    return ask(bytes + advance + advance / 4);
  }

  // Claims bytes that will become stored data. Making them allocates `allocated` bytes.
  bool keep(uint64_t bytes, uint64_t allocated) {
    kept_bytes_ += bytes;
    return ask(allocated);
  }

  [[nodiscard]] bool is_refused() const { return is_refused_; }

  [[nodiscard]] MemoryGuard* guard() const { return guard_; }

 private:
  static constexpr uint64_t kUncheckedBytesMax = 64 << 10;

  bool ask(uint64_t allocated) {
    const MemoryNeed need{.kept = net_growth(kept_bytes_, replaced_bytes_), .allocated = allocated};
    is_refused_ = is_refused_ || !make_room(guard_, need);
    return !is_refused_;
  }

  MemoryGuard* guard_;
  uint64_t replaced_bytes_;
  uint64_t bytes_ = 0;
  uint64_t kept_bytes_ = 0;
  uint64_t granted_bytes_ = kUncheckedBytesMax;
  uint64_t fixed_bytes_ = 0;
  uint64_t granted_fixed_bytes_ = kUncheckedBytesMax;
  bool is_refused_ = false;
};

}  // namespace quoris
