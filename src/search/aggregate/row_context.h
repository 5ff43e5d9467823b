// RowContext: the scratch memory, the count of work and the first error of code that computes
// cells.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "search/aggregate/errors.h"
#include "search/aggregate/records.h"

namespace quoris::search {

// After an error all results are meaningless, but safe to use.
struct RowContext {
  static constexpr size_t kBytesPerStep = 8;

  explicit RowContext(MemoryAccount* shared) : memory(shared), scratch(shared) {}

  Cell fail(Error reason) {
    if (!error) error = std::move(reason);
    return {};
  }

  // Fails unless memory was granted, and returns its argument.
  bool check_memory(bool is_granted) {
    if (!is_granted) fail(pipeline_errors::no_memory());
    return is_granted;
  }

  void touch(size_t bytes) { steps += 1 + bytes / kBytesPerStep; }

  // Returns null after a failure.
  [[nodiscard]] char* allocate(RowArena& arena, size_t size) {
    touch(size);
    char* const bytes = arena.allocate(size);
    check_memory(bytes != nullptr);
    return bytes;
  }

  [[nodiscard]] std::string_view copy(RowArena& arena, std::string_view bytes) {
    char* const out = allocate(arena, bytes.size());
    return out == nullptr ? std::string_view()
                          : std::string_view(out, bytes.copy(out, bytes.size()));
  }

  [[nodiscard]] Cell string(std::string_view text) { return Cell::of(copy(scratch, text)); }

  // Builds a list. `produce(add)` is called twice, and calls add() with the same cells both times.
  template <class Produce>
  [[nodiscard]] Cell list(const Produce& produce) {
    size_t size = 0;
    produce([&](const Cell& item) {
      size += packed_cell_size(item);
      steps += 2;
    });
    char* const bytes = allocate(scratch, size);
    if (bytes == nullptr) return {};
    char* out = bytes;
    produce([&](const Cell& item) { out = pack_cell(out, item); });
    return Cell::list({bytes, size});
  }

  MemoryAccount* memory;
  RowArena scratch;  // cleared before each row
  size_t steps = 0;  // not yet charged to a Work
  std::optional<Error> error;
};

}  // namespace quoris::search
