// SpillQueue: a queue of byte strings. Each stays in memory if the staging area has room for it,
// and otherwise goes to a spill file.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <variant>

#include "cluster/data/staging/staging_area.h"

namespace quoris::data {

class SpillQueue {
 public:
  explicit SpillQueue(StagingArea& area) : area_(area) { area.attach(memory_); }

  // After an error the queue is unchanged.
  [[nodiscard]] Status push(std::string bytes);
  // Removes the first item, even if it can't be read. REQUIRES: size() > 0.
  [[nodiscard]] Result<std::string> pop();
  [[nodiscard]] Result<std::string> peek(size_t index) const;

  [[nodiscard]] size_t size() const { return items_.size(); }

  [[nodiscard]] uint64_t bytes() const { return bytes_; }

  [[nodiscard]] bool has_spilled() const { return has_spilled_; }

 private:
  using Stored = std::variant<std::string, StagingArea::Extent>;

  StagingArea& area_;
  std::deque<Stored> items_;
  uint64_t bytes_ = 0;
  Tally memory_;
  bool has_spilled_ = false;
};

}  // namespace quoris::data
