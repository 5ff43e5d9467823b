// FinalSync: a stopping node's wait until the followers have acknowledged all earlier writes.
//
// A node without peers holds back writes until this object is destroyed. A member of a larger
// cluster doesn't, because a lagging follower would then stall clients in each rolling restart.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "base/weak_self.h"
#include "sites/followers/followers.h"

namespace quoris::server {

class FinalSync {
 public:
  struct Parts {
    Runtime& runtime;
    Storage& storage;
    Connections& connections;
    JournalClient& journal;
    const Followers& followers;
  };

  [[nodiscard]] static bool is_needed(const Parts& parts);

  // `done` is called once, by tick() or give_up(). It may destroy this object.
  FinalSync(const Parts& parts, std::function<void()> done);
  ~FinalSync();
  FinalSync(const FinalSync&) = delete;
  FinalSync& operator=(const FinalSync&) = delete;

  [[nodiscard]] bool is_waiting() const { return done_ != nullptr; }

  void tick();
  void give_up(std::string_view why);

 private:
  void ask_for_end();
  void on_status(const JournalAnswer& answer);

  Parts parts_;
  std::function<void()> done_;
  uint64_t deadline_ns_;
  std::optional<uint64_t> end_;  // of the journal
  bool is_asking_ = false;
  WeakSelf<FinalSync> self_{*this};
};

}  // namespace quoris::server
