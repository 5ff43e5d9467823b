// StandbyCut: the cut of a full copy or an export in a cluster that itself follows a source.
//
// The link stops storing until all stored bytes are applied and the snapshots have begun. The cut
// is exact if the journal still has the same end then, so correctness doesn't depend on the pause.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "base/env.h"
#include "base/weak_self.h"
#include "sites/jobs/copy_cut.h"

namespace quoris::server {

class JournalClient;
class Replicaof;
struct JournalAnswer;

class StandbyCut final : public CopyCut {
 public:
  // A file needs no position, so it may also be taken before the site has a stream of its source.
  enum class Use : uint8_t { full_copy, file };

  StandbyCut(Timers& timers, JournalClient& journal, Replicaof& replicaof, Use use = Use::full_copy)
      : timers_(timers), journal_(journal), replicaof_(replicaof), use_(use) {}

  ~StandbyCut() override { timers_.cancel(timer_); }

  void prepare(std::function<void(Status)> done) override;
  void finish(std::span<const CutNote> notes, std::function<void(Result<CopyPoint>)> done) override;

 private:
  void poll();
  void on_status(const JournalAnswer& answer);
  void on_final_status(const JournalAnswer& answer);
  [[nodiscard]] bool needs_no_point(const JournalAnswer& answer) const;
  [[nodiscard]] bool is_at_point(const JournalAnswer& answer) const;

  Timers& timers_;
  JournalClient& journal_;
  Replicaof& replicaof_;
  Use use_;
  std::function<void(Status)> on_prepared_;
  std::function<void(Result<CopyPoint>)> on_finished_;
  CopyPoint point_;
  uint32_t polls_ = 0;
  bool is_asking_ = false;
  TimerId timer_{0};
  WeakSelf<StandbyCut> self_{*this};
};

}  // namespace quoris::server
