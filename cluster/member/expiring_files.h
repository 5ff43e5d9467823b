// ExpiringFiles: deletes `discarded-*.aof`, `cut-*.qlog` and the files in `set-aside`, which hold
// values that clients may have deleted since.
//
// A file's age is the time for which this process has seen it unchanged, by the monotonic clock. So
// no clock jump shortens or extends it, but a restart resets it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/disk.h"
#include "base/log.h"
#include "base/weak_self.h"

namespace quoris::member {

class ExpiringFiles {
 public:
  struct Situation {
    uint64_t now_ns = 0;
    uint64_t retention_ns = 0;
    bool is_disk_short = false;  // `set-aside` then goes at any age
    // Returns true if no file is needed to recover a write. Called only when some are due.
    std::function<bool()> is_data_safe{};
  };

  ExpiringFiles(Disk& disk, Log& log, std::string directory, uint64_t now_ns)
      : disk_(disk),
        log_(log),
        directory_(std::move(directory)),
        started_ns_(now_ns),
        listed_ns_(now_ns) {}

  // Called once a second.
  void tick(const Situation& situation);

 private:
  using Sizes = std::map<std::string, uint64_t>;

  struct Sighting {
    uint64_t bytes = 0;
    uint64_t since_ns = 0;
  };

  void expire_set_aside(const Situation& situation);
  void note_listing(uint64_t now_ns);
  void list_discarded();
  void remove_discarded(std::vector<std::string> names);

  Disk& disk_;
  Log& log_;
  std::string directory_;
  uint64_t started_ns_;  // `set-aside` is filled only before a start
  uint64_t listed_ns_;
  bool is_set_aside_gone_ = false;
  bool has_job_ = false;
  Sizes listing_;  // the result of the last listing
  std::map<std::string, Sighting> discarded_;
  WeakSelf<ExpiringFiles> self_{*this};
};

}  // namespace quoris::member
