// RequestMemory: admits requests and MULTI queues to the memory budget before they are copied.
//
// A request that is small beside the available memory is not looked at. Any other write first waits
// while memory is short and buffers are draining. It is then admitted with all its copies, or
// refused. Each node admits only its own copies. docs/internals/memory.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/units.h"
#include "server/connection/replies.h"
#include "server/exec/dispatcher.h"
#include "server/exec/request_cost.h"
#include "server/storage/storage.h"

namespace quoris::server {

class RequestMemory final : private MemoryHolders {
 public:
  using Arguments = std::span<const std::string_view>;

  // A smaller peak is never refused, so that a node without memory can be read and emptied.
  static constexpr uint64_t kAlwaysAdmitted = kMiB;
  // Neither one request nor a batch of them allocates more than this for each byte of one request.
  static constexpr uint64_t kGrowthMax = 256;

  RequestMemory(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec);
  ~RequestMemory() override;
  RequestMemory(const RequestMemory&) = delete;
  RequestMemory& operator=(const RequestMemory&) = delete;

  // Requests up to this size need neither wait nor be admitted. Above the cap, replicas have a say.
  [[nodiscard]] uint64_t unmetered_bytes() const {
    return std::min(storage_.budget().available() / kGrowthMax, kMiB);
  }

  [[nodiscard]] bool needs_admission(uint64_t request_bytes) const {
    return request_bytes > kAlwaysAdmitted / kGrowthMax && request_bytes > unmetered_bytes();
  }

  // --- at the client's node
  // Returns true if it has paused the session, whose command then comes again.
  [[nodiscard]] bool pause_if_short(const Planned& planned);
  // Admits queuing, forwarding or running the command. REQUIRES: its arity fits.
  [[nodiscard]] bool admit(const Planned& planned);

  // --- where the command runs
  [[nodiscard]] bool admit_run(Caller& caller, const command::Command& command,
                               Arguments arguments);
  // Returns the peak that was admitted for all commands together, or nothing after a refusal.
  [[nodiscard]] std::optional<uint64_t> admit_run(Caller& caller, const Transaction& transaction,
                                                  bool is_undoable);
  [[nodiscard]] RequestCost::Path path(bool is_undoable) const;
  // Returns true if `bytes` don't fit now, but the log or eviction is about to free memory.
  [[nodiscard]] bool awaits_release(uint64_t bytes);
  // Enlarges a cache's reserve before a large write runs, so that the followers' copies fit.
  void reserve_for_text(uint64_t request_bytes);
  // Returns what the journal adds to a write. That is worth a wait, but never causes a refusal.
  [[nodiscard]] uint64_t text_peak(uint64_t request_bytes) const;

  // Asks for a buffer that is worth no eviction, and reports a refusal.
  [[nodiscard]] bool take(const Caller& caller, std::string_view command, uint64_t bytes,
                          std::string_view purpose);

 private:
  struct Waiter {
    SlotId slot;  // an empty reply that keeps the session paused
    uint64_t bytes = 0;
    uint64_t since_ns = 0;
  };

  void list_holders(std::vector<MemoryHolder>& holders) override;
  [[nodiscard]] bool admit_queued(const Planned& planned);
  [[nodiscard]] uint64_t run_peak(const Planned& planned) const;
  [[nodiscard]] uint64_t forwarding_peak(const Planned& planned) const;
  [[nodiscard]] bool make_room(Caller& caller, const command::Command& command, Arguments arguments,
                               const MemoryNeed& need, const Transaction* transaction);
  [[nodiscard]] bool must_wait(uint64_t bytes);
  void poll_later();
  void resume_waiters();

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  std::vector<Waiter> waiters_;  // one for each paused session, the oldest first
  SessionId overdue_{0};         // its next command has waited long enough
  uint64_t turn_ = 0;
  uint64_t turn_input_ = 0;  // the requests that have run in `turn_`, which its end frees
};

}  // namespace quoris::server
