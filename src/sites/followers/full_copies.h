// FullCopies: the full copies of a node. It shares them among followers, and limits their number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "rdb/dialect.h"

namespace quoris::server {

class CopyCut;
class Exports;
class FullCopy;
class JournalClient;
class Replicaof;
class Runtime;
class Storage;

class FullCopies {
 public:
  // Two let a follower sync while a frozen one holds an outdated copy.
  static constexpr size_t kCopiesMax = 2;

  struct Parts {
    Runtime& runtime;
    Storage& storage;
    Exports& exports;
    JournalClient& journal;
    Replicaof& replicaof;
  };

  FullCopies(const Parts& parts, std::function<void()> on_progress)
      : parts_(parts), on_progress_(std::move(on_progress)) {}

  // Returns a copy of the journal `id`, which is kept while any follower holds it. Returns null if
  // the follower must ask again later.
  [[nodiscard]] std::shared_ptr<FullCopy> acquire(SessionId client, std::string_view id,
                                                  rdb::Dialect dialect);

  // Removes the copies that no follower holds.
  void tick();

  [[nodiscard]] size_t count() const { return copies_.size(); }

  [[nodiscard]] uint64_t file_bytes() const;

 private:
  [[nodiscard]] std::unique_ptr<CopyCut> make_copy_cut() const;
  void drop_stalled();
  void note_end(const FullCopy& copy);

  Parts parts_;
  std::function<void()> on_progress_;
  std::vector<std::shared_ptr<FullCopy>> copies_;
  uint64_t tail_factor_ = 1;
  uint64_t wasted_ = 0;  // consecutive copies that no follower has loaded
  uint64_t next_copy_ns_ = 0;
};

}  // namespace quoris::server
