// StoredString: a string as it stands in Redis's formats, either plain or compressed by LZF. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace quoris::rdb {

struct StoredString {
  std::string_view bytes = {};
  uint64_t size = 0;  // of the content
  bool is_compressed = false;

  // Calls `visit` with the content in order, and never with more than `size` bytes in all.
  // Decompressing takes constant memory. Returns false if the string is damaged.
  [[nodiscard]] bool for_each_piece(const std::function<void(std::string_view)>& visit) const;
};

}  // namespace quoris::rdb
