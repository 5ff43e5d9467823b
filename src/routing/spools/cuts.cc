#include "routing/spools/cuts.h"

#include <memory>
#include <utility>

#include "base/units.h"
#include "cluster/member/replication.h"
#include "command/export_errors.h"
#include "routing/spools/protocol.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

constexpr uint64_t kCutPollUs = 10'000;
// The merge may have to wait for a failover. Snapshots are dropped after kExportIdleUs.
constexpr uint64_t kCutMergeNs = 10 * kNsPerSecond;

// The callbacks of its requests and timers own it.
class CutTaker : public std::enable_shared_from_this<CutTaker> {
 public:
  CutTaker(Runtime& runtime, const std::optional<ExportRequest>& begin,
           std::function<void(Result<Cut>)> done)
      : runtime_(runtime),
        order_{.id = runtime.env().rng.next() | 1, .begin = begin},
        done_(std::move(done)) {}

  void start() {
    submit(member::sequencer_of(runtime_.partitions()),
           spool_request(RemoteRequestKind::cut, order_), [this](const std::string& reply) {
             if (reply != kCutOrdered) return fail(command::errors::kExportUnavailable);
             deadline_ns_ = runtime_.env().clock.monotonic_ns() + kCutMergeNs;
             later(0, &CutTaker::ask_owner);
           });
  }

 private:
  void ask_owner() {
    submit(PartitionIndex{0},
           spool_request(RemoteRequestKind::spool_read, SpoolRead(CutQuery{.id = order_.id})),
           [this](const std::string& reply) {
             const auto merged = decode_fields<store::MergedCut>(reply);
             if (!merged && runtime_.env().clock.monotonic_ns() < deadline_ns_) {
               return later(kCutPollUs, &CutTaker::ask_owner);
             }
             if (!merged || merged->id.empty()) return fail(command::errors::kExportUnavailable);
             cut_ = {.id = merged->id, .offset = merged->offset, .database = merged->database};
             later(0, order_.begin ? &CutTaker::ask_primaries : &CutTaker::finish);
           });
  }

  void ask_primaries() {
    cut_.partitions.resize(open_ = runtime_.partitions());
    const std::string content = spool_request(RemoteRequestKind::cut, order_);
    for (uint16_t i = 0; i < runtime_.partitions(); ++i) {
      submit(PartitionIndex{i}, content, [this, i](const std::string& reply) {
        cut_.partitions[i] = decode_fields<ExportAnswer>(reply).value_or(
            ExportAnswer{.error = std::string(command::errors::kExportUnavailable)});
        if (error_.empty()) error_ = cut_.partitions[i].error;
        if (--open_ == 0) later(0, &CutTaker::finish);
      });
    }
  }

  void fail(std::string_view error) {
    error_ = error;
    later(0, &CutTaker::finish);
  }

  void finish() {
    if (!error_.empty()) return done_(Error{Errc::io, error_});
    done_(std::move(cut_));
  }

  // `ended` gets an empty reply if the request fails.
  void submit(PartitionIndex partition, std::string content,
              std::function<void(const std::string&)> ended) {
    runtime_.replication()->requests().submit(
        {.connection = kSpoolConnections + static_cast<uint32_t>(order_.id),
         .partition = partition,
         .is_read = raw(partition) < runtime_.partitions(),
         .content = std::move(content)},
        [self = shared_from_this(), ended = std::move(ended)](member::Outcome outcome,
                                                              std::string&& reply) {
          if (outcome != member::Outcome::done) reply.clear();
          ended(reply);
        });
  }

  void later(uint64_t delay_us, void (CutTaker::*step)()) {
    static_cast<void>(runtime_.env().timers.schedule(
        delay_us, [self = shared_from_this(), step] { (*self.*step)(); }));
  }

  Runtime& runtime_;
  CutOrder order_;
  std::function<void(Result<Cut>)> done_;
  uint64_t deadline_ns_ = 0;
  size_t open_ = 0;
  Cut cut_;
  std::string error_;
};

}  // namespace

void take_cut(Runtime& runtime, const std::optional<ExportRequest>& begin,
              std::function<void(Result<Cut>)> done) {
  std::make_shared<CutTaker>(runtime, begin, std::move(done))->start();
}

}  // namespace quoris::server
