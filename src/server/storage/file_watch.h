// FileWatch: notices that files of a running node were deleted, and has them written again.
//
// Writes to a deleted file succeed, so nothing else would fail before the next start. Small files
// are rewritten at once. A lost segment or snapshot takes a new segment, and then a snapshot that
// needs no earlier file. Nothing is rewritten in a directory that another node has taken.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quoris::server {

class Durability;
class Runtime;

class FileWatch {
 public:
  FileWatch(Runtime& runtime, Durability& durability)
      : runtime_(runtime), durability_(durability) {}

  // From now on the small file must exist. `rewrite` may block.
  void keep(std::string_view name, std::function<Status()> rewrite) {
    kept_[std::string(name)] = std::move(rewrite);
  }

  void forget(std::string_view name) { kept_.erase(std::string(name)); }

  // Called before a snapshot and before a stop. Fails if the directory is no longer this node's.
  [[nodiscard]] Status check();

  // Called once a second.
  void tick();

 private:
  [[nodiscard]] Status check_small_files();
  void check_data_files();
  [[nodiscard]] std::string find_lost_segment() const;
  [[nodiscard]] std::string find_lost_snapshot() const;
  [[nodiscard]] bool is_lost(std::string_view name, uint64_t size_min) const;
  void log_loss(std::string_view name) const;
  void report(const Status& rewritten);

  Runtime& runtime_;
  Durability& durability_;
  std::map<std::string, std::function<Status()>> kept_;
  unsigned ticks_ = 0;
  bool has_failed_ = false;  // in the last check
};

}  // namespace quoris::server
