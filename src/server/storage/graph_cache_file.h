// GraphCacheFile: keeps the cache of the vector graphs (search/vector/graph_cache.h) on disk.
//
// It is read before recovery, and written in slices after each snapshot and at a clean stop. No
// failure matters, since a start links whatever the cache lacks. It gives way on a full disk.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time_share.h"
#include "base/weak_self.h"

namespace quoris::server {

class Runtime;
class Storage;

class GraphCacheFile {
 public:
  GraphCacheFile(Runtime& runtime, Storage& storage);
  ~GraphCacheFile();

  // Reads the next block, and returns true if none is left. Blocks.
  [[nodiscard]] bool read_step();
  // Hands what was read to the indexes.
  void end_loading();

  // Begins to write the file, unless that is under way. Without graphs it removes the file.
  void save();
  // Calls `done` when no save is under way, which may be at once.
  void when_saved(std::function<void()> done);

  // Removes the file, and returns true if there was one.
  bool give_way();

 private:
  struct Input;
  struct Output;

  [[nodiscard]] std::string path() const;
  void schedule_slice(uint64_t pause_us = 0);
  void slice(const TimeShare& share);
  void conclude(const Status& status);

  Runtime& runtime_;
  Storage& storage_;
  std::unique_ptr<Input> input_;
  std::shared_ptr<Output> output_;  // shared with the disk's job
  std::vector<std::function<void()>> waiters_;
  WeakSelf<GraphCacheFile> self_{*this};
};

}  // namespace quoris::server
