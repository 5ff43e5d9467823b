// Commands that carry any number of a collection's elements. Used by the journal and the tools.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/command_sink.h"
#include "store/entry.h"

namespace quoris::store {

// A command ends with the element that takes it beyond this size.
inline constexpr size_t kElementCommandBytes = size_t{128} << 10;

// Returns the command that adds elements to a built-in collection.
[[nodiscard]] constexpr std::string_view add_command_of(Type type) {
  if (type == Type::list) return "RPUSH";
  if (type == Type::set) return "SADD";
  return type == Type::zset ? "ZADD" : "HSET";
}

// Writes `name key element...` as often as the elements from position `at` to `end` need.
// `read(position, put)` passes each word of one element to `put`, and returns the next position.
template <class Position, class Read>
void write_element_commands(std::string_view name, std::string_view key, Position at, Position end,
                            const Read& read, CommandSink& out) {
  constexpr size_t kWordOverhead = 8;
  while (at != end) {
    size_t words = 0;
    size_t bytes = 0;
    Position stop = at;
    // A long key must not multiply the size.
    while (stop != end && bytes < kElementCommandBytes + key.size()) {
      stop = read(stop, [&](std::string_view word) {
        ++words;
        bytes += word.size() + kWordOverhead;
      });
    }
    out.begin(name, 1 + words);
    out.word(key);
    while (at != stop) at = read(at, [&out](std::string_view word) { out.word(word); });
  }
}

}  // namespace quoris::store
