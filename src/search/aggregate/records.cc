#include "search/aggregate/records.h"

#include <algorithm>

#include "base/varint.h"

namespace quoris::search {
namespace {

constexpr size_t kRowBlockBytesMin = 1000;
constexpr size_t kRowBlockBytesMax = 64 << 10;

}  // namespace

char* RowArena::allocate(size_t size) {
  if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < size) {
    const size_t usual = std::clamp(charge_.bytes(), kRowBlockBytesMin, kRowBlockBytesMax);
    const size_t capacity = size > kRowBlockBytesMax / 4 ? size : std::max(size, usual);
    if (!charge_.add(capacity)) return nullptr;
    blocks_.emplace_back().reserve(capacity);
  }
  std::string& block = blocks_.back();
  block.resize(block.size() + size);
  return block.data() + block.size() - size;
}

void RowArena::clear() {
  if (blocks_.size() == 1 && charge_.bytes() <= kRowBlockBytesMax) {
    blocks_[0].clear();
    return;
  }
  blocks_.clear();
  charge_.resize(0);
}

std::span<char> add_record(RowArena& arena, std::string_view key, std::span<const Cell> cells) {
  size_t cells_size = 0;
  for (const Cell& cell : cells) cells_size += packed_cell_size(cell);
  const size_t size =
      1 + varint_size(key.size()) + varint_size(cells_size) + key.size() + cells_size;
  char* const record = arena.allocate(size);
  if (record == nullptr) return {};
  *record = 1;
  char* out = put_varint(put_varint(record + 1, key.size()), cells_size);
  out += key.copy(out, key.size());
  for (const Cell& cell : cells) out = pack_cell(out, cell);
  return {record, size};
}

bool take_record(std::string_view& bytes, RowRecord& record) {
  if (bytes.empty() || static_cast<uint8_t>(bytes[0]) > 1) return false;
  const char* at = bytes.data() + 1;
  const char* const end = bytes.data() + bytes.size();
  uint64_t key_size = 0;
  uint64_t cells_size = 0;
  if (!get_varint(at, end, key_size) || !get_varint(at, end, cells_size)) return false;
  const auto left = static_cast<uint64_t>(end - at);
  if (key_size > left || cells_size > left - key_size) return false;
  record = {.is_live = bytes[0] == 1, .key = {at, key_size}, .cells = {at + key_size, cells_size}};
  bytes = {at + key_size + cells_size, end};
  return true;
}

void unpack_row(std::string_view cells, CellRow& row) {
  row.clear();
  for (Cell cell; take_cell(cells, cell);) row.push_back(cell);
}

}  // namespace quoris::search
