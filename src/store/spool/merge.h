// The merge of sorted runs of spool entries. A primary merges its spools into one run, and the
// journal's owner merges the runs of all primaries. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string_view>

#include "base/field_codec.h"
#include "store/spool/spool_format.h"

namespace quoris::store {

// Reads the entries of consecutive chunks, which must outlive it.
class SpoolRun {
 public:
  explicit SpoolRun(std::string_view chunk);
  // Looks each chunk up only when it is reached.
  SpoolRun(size_t chunks, std::function<std::string_view(size_t)> chunk_at);

  [[nodiscard]] bool empty() const { return is_at_end_; }

  // Returns true if the run has ended at an empty chunk, or at a malformed or misordered entry.
  [[nodiscard]] bool is_damaged() const { return is_damaged_; }

  // Both REQUIRE: !empty().
  [[nodiscard]] const SpoolEntry& front() const { return front_; }

  void pop();

  // Pops the entries up to `stamp`. Returns the stamp of the last of them, or kNoVersion.
  Version skip_through(Version stamp);

 private:
  size_t chunks_;
  std::function<std::string_view(size_t)> chunk_at_;
  size_t next_chunk_ = 0;
  FieldReader reader_{std::string_view()};
  SpoolEntry front_;
  bool is_at_end_ = false;
  bool is_damaged_ = false;
};

// Pops the entries up to `until` in the order of their stamps. It stops early rather than exceed
// `bytes_max` of text, but takes at least one entry. Returns the stamp up to which it has taken
// all.
Version merge_runs(std::span<SpoolRun> runs, Version until, size_t bytes_max,
                   const std::function<void(const SpoolEntry&)>& take);

}  // namespace quoris::store
