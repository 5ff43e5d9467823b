#include "cluster/data/staging/spill_queue.h"

#include <utility>

#include "persistence/spill_file.h"

namespace quoris::data {

Status SpillQueue::push(std::string bytes) {
  const size_t size = bytes.size();
  if (area_.fits(size)) {
    bytes.shrink_to_fit();
    items_.emplace_back(std::move(bytes));
    memory_ += size;
  } else {
    Result<StagingArea::Extent> extent = area_.spill(bytes);
    if (!extent) return extent.error();
    items_.emplace_back(std::move(extent).value());
    has_spilled_ = true;
  }
  memory_ += sizeof(Stored);
  bytes_ += size;
  return ok();
}

Result<std::string> SpillQueue::peek(size_t index) const {
  const auto* const extent = std::get_if<StagingArea::Extent>(&items_[index]);
  if (extent == nullptr) return std::get<std::string>(items_[index]);
  std::string bytes;
  bytes.reserve(extent->size);
  const Status read = extent->file->read(extent->offset, extent->size, bytes);
  if (!read) return read.error();
  return bytes;
}

Result<std::string> SpillQueue::pop() {
  Result<std::string> bytes = peek(0);
  const auto* const extent = std::get_if<StagingArea::Extent>(&items_.front());
  bytes_ -= extent != nullptr ? extent->size : bytes->size();
  memory_ -= sizeof(Stored) + (extent != nullptr ? 0 : bytes->size());
  items_.pop_front();
  return bytes;
}

}  // namespace quoris::data
