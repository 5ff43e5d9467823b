// HangUpWatch: cancels a blocking command's attempt at the sequencer if its client hangs up.
//
// The attempt may wait for longer than the client does, for example while a large queue moves to
// the sequencer's node. An element that it popped afterwards would be lost. An attempt that is not
// delayed still runs, as it would on a single node.
#pragma once

#include <cstdint>
#include <memory>

#include "cluster/member/contract/timing.h"
#include "cluster/member/replication.h"
#include "server/connection/clients.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

struct HangUpWatch {
  // The watch ends with the last copy of this pointer, which copyable callbacks have to hold.
  using Handle = std::shared_ptr<const HangUpWatch>;

  Runtime& runtime;
  Clients& clients;
  SessionId id;

  [[nodiscard]] static uint64_t delay_us() { return member::timing().pending_notice_interval_us; }

  // Returns false while the connection has earlier commands, which must still run.
  [[nodiscard]] static bool has_hung_up(const Session* session) {
    return session == nullptr || (session->is_leaving() && session->open_slots() <= 1);
  }

  [[nodiscard]] Handle start() const {
    Handle watch = std::make_shared<const HangUpWatch>(*this);
    check_after(watch, delay_us());
    return watch;
  }

 private:
  static void check_after(const Handle& started, uint64_t us) {
    static_cast<void>(started->runtime.env().timers.schedule(us, [weak = std::weak_ptr(started)] {
      const Handle watch = weak.lock();
      if (watch == nullptr) return;
      if (has_hung_up(watch->clients.find(watch->id))) {
        watch->runtime.replication()->requests().abandon_reads(raw(watch->id));
      }
      check_after(watch, member::timing().tick_us);
    }));
  }
};

}  // namespace quoris::server
