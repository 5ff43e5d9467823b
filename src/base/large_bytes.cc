#include "base/large_bytes.h"

#include <utility>

namespace quoris {

namespace {

thread_local Breather* copy_breather = nullptr;

// Room for the few bytes that usually follow a value, so that they cause no second copy.
constexpr size_t kRoomBehindValue = 256;

void reserve_in_slices(std::string& out, size_t size) {
  if (size <= out.capacity()) return;
  std::string larger;
  larger.reserve(std::max(size + kRoomBehindValue, 2 * out.capacity()));
  for_each_slice(out.size(),
                 [&](size_t offset, size_t count) { larger.append(out, offset, count); });
  out = std::move(larger);
}

}  // namespace

void set_copy_breather(Breather* breather) { copy_breather = breather; }

void breathe_in_copy() {
  if (copy_breather != nullptr) copy_breather->breathe();
}

void copy_in_slices(char* to, std::string_view bytes) {
  for_each_slice(bytes.size(),
                 [&](size_t offset, size_t count) { bytes.copy(to + offset, count, offset); });
}

void append_in_slices(std::string& out, std::string_view bytes) {
  const size_t before = out.size();
  reserve_in_slices(out, before + bytes.size());
  for_each_slice(bytes.size(),
                 [&](size_t offset, size_t count) { out.append(bytes, offset, count); });
  // Many small appends add up to a slice too.
  if (before / kCopySliceBytes != out.size() / kCopySliceBytes) breathe_in_copy();
}

void grow_in_slices(std::string& out, size_t count) {
  if (out.size() + count > kCopySliceBytes) reserve_in_slices(out, out.size() + count);
  for_each_slice(count, [&out](size_t /*offset*/, size_t some) { out.append(some, '\0'); });
}

}  // namespace quoris
