// Sharing and copying of byte strings that may be as large as a value.
//
// Copying 512 MB into new memory takes longer than the cluster waits for a heartbeat. So these
// functions copy in slices, and call the thread's Breather (breath.h) in between.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>

#include "base/breath.h"

namespace quoris {

// Immutable bytes that the log and several send queues hold for different times.
using SharedBytes = std::shared_ptr<const std::string>;

// A larger request, change or reply is *large*: it is shared instead of copied, and sent in parts.
inline constexpr size_t kLargeItemBytes = size_t{256} << 10;

// About a millisecond of copying. It exceeds any frame of the cluster bus, whose own copies must
// not call the Breather.
inline constexpr size_t kCopySliceBytes = size_t{2} << 20;

// Returns true if `part` is a view into the memory of `whole`.
[[nodiscard]] inline bool is_part_of(std::string_view whole, std::string_view part) {
  const size_t offset =
      reinterpret_cast<uintptr_t>(part.data()) - reinterpret_cast<uintptr_t>(whole.data());
  return offset < whole.size() && part.size() <= whole.size() - offset;
}

// Sets the Breather of this thread's copies. May be null.
void set_copy_breather(Breather* breather);
void breathe_in_copy();

// Calls `work(offset, count)` for each slice of `size` bytes.
template <class Work>
void for_each_slice(size_t size, const Work& work) {
  for (size_t offset = 0; offset < size; offset += kCopySliceBytes) {
    if (offset > 0) breathe_in_copy();
    work(offset, std::min(kCopySliceBytes, size - offset));
  }
}

void copy_in_slices(char* to, std::string_view bytes);
void append_in_slices(std::string& out, std::string_view bytes);
// Appends `count` zeros.
void grow_in_slices(std::string& out, size_t count);

inline void copy_bytes(char* to, std::string_view bytes) {
  if (bytes.size() > kCopySliceBytes) [[unlikely]]
    return copy_in_slices(to, bytes);
  if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
}

inline void append_bytes(std::string& out, std::string_view bytes) {
  if (out.size() + bytes.size() > kCopySliceBytes) [[unlikely]]
    return append_in_slices(out, bytes);
  out += bytes;
}

// An output for append_fields() that appends to a string with append_bytes().
class SlicedAppender {
 public:
  explicit SlicedAppender(std::string& out) : out_(out) {}

  void push_back(char byte) { out_.push_back(byte); }

  void operator+=(std::string_view bytes) { append_bytes(out_, bytes); }

 private:
  std::string& out_;
};

}  // namespace quoris
