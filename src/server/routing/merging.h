// Merging: one reply from those that several partitions gave to the parts of a command.
//
// Replies are RESP as the executor wrote it, so their forms are known: numbers, OK, arrays of bulk
// strings and nulls. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/routing/gathering.h"

namespace quoris::server {

using Parts = std::span<const Gathering::Part>;

// The error that stands for all of them; nothing if there is none. A write is uncertain as a whole
// if any part is uncertain, or if only some parts were done.
[[nodiscard]] std::optional<std::string> error_of(Parts parts, bool is_write);

// Of ":12\r\n"; 0 for anything else.
[[nodiscard]] int64_t number_of(std::string_view reply);
[[nodiscard]] std::string sum_of(Parts parts);

// The elements of "*2\r\n$1\r\na\r\n$-1\r\n", each as it stands there.
[[nodiscard]] std::vector<std::string_view> elements_of(std::string_view array);

// All elements of all arrays in one.
[[nodiscard]] std::string joined(Parts parts);

// As MGET wants it: places[i] says where the elements of parts[i] belong.
[[nodiscard]] std::string in_order(Parts parts, std::span<const std::vector<uint32_t>> places,
                                   size_t count);

// SCAN's reply: where it goes on, and the keys.
struct ScanReply {
  uint64_t next = 0;
  std::vector<std::string_view> keys;
};

[[nodiscard]] ScanReply scan_reply_of(std::string_view reply);

}  // namespace quoris::server
