// KeyExpiry: removes keys whose time is up though nobody asks for them, and frees the memory of
// what was removed lazily.
//
// It takes up to a quarter of the time, in slices of a millisecond. Between long turns the slices
// are longer (base/time_share.h).
#pragma once

#include <cstdint>
#include <functional>

#include "base/env.h"
#include "base/ids.h"
#include "base/time_share.h"
#include "server/stats/stats.h"
#include "store/store.h"
#include "store/write/outbox.h"
#include "store/write/writer.h"

namespace quoris::server {

class KeyExpiry {
 public:
  struct Parts {
    Env env;
    store::Store& store;
    NodeStats& stats;
    store::Outbox& outbox;
    std::function<bool(DbIndex)> owns;  // only keys of such databases are removed
    std::function<bool(DbIndex, std::string_view)> is_locked = {};  // such keys stay for now
  };

  // All of `parts` outlive this.
  explicit KeyExpiry(const Parts& parts) : parts_(parts) {}

  struct Slice {
    bool finished = false;  // nothing that was due is left
    uint64_t next_us = 0;   // the next slice is due after this time
  };

  // Runs a slice. Without `may_expire` the data stays as it is, and only memory is freed.
  Slice run(int64_t now_ms, const store::Writer::Listeners& listeners, bool may_expire,
            const TimeShare& share);

 private:
  [[nodiscard]] bool is_out_of_time(const TimeShare& share) const;
  [[nodiscard]] bool expire(int64_t now_ms, const store::Writer::Listeners& listeners,
                            const TimeShare& share);
  [[nodiscard]] bool expire_in(DbIndex db, int64_t now_ms,
                               const store::Writer::Listeners& listeners, const TimeShare& share);

  Parts parts_;
  uint64_t started_ns_ = 0;  // of the slice
  size_t next_db_ = 0;       // where in Store::created() the next slice goes on
};

}  // namespace quoris::server
