// DivergedTail: saves the end of the journal that the new source lacks, before a full sync discards
// it. The file, diverged-<id>-<offset>.aof in the data directory, holds plain Redis commands.
//
// The source's INFO says where the histories part. If it doesn't, or that offset is no longer
// retained, the file has what the journal holds in memory, and its name ends in -inexact.aof.
// If the tail must be exact, the full sync is refused instead.
// A disk error delays the full sync. Memory: one read of the journal.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "base/weak_self.h"
#include "server/runtime/source_setting.h"
#include "server/storage/journal_protocol.h"
#include "sites/replicaof/history_check.h"
#include "store/journal/command_scanner.h"
#include "switchover/peer_probe.h"

namespace quoris::server {

struct SwitchoverParts;

inline constexpr std::string_view kDivergedTailPrefix = "diverged-";

class DivergedTail {
 public:
  DivergedTail(SwitchoverParts& node, SourceSetting source, HistoryQuestion question);

  [[nodiscard]] const SourceSetting& source() const { return source_; }

  // The caller polls this. Returns `discard` when the file is durable, or there is nothing to save.
  [[nodiscard]] HistoryVerdict advance();

 private:
  enum class Stage : uint8_t { status, probe, database, copy, done, refused };

  using Handler = void (DivergedTail::*)(const JournalAnswer&);

  void ask(JournalRequest request, Handler handler);
  void read(uint64_t from, uint64_t to, Handler handler);
  void on_status(const JournalAnswer& answer);
  void locate();
  void look_back();
  void on_earlier_bytes(const JournalAnswer& answer);
  void copy_retained();
  void on_bytes(const JournalAnswer& answer);
  void commit();
  void run_job(std::function<Status()> job, std::function<void()> then);
  [[nodiscard]] std::string path_of(std::string_view name) const;

  SwitchoverParts& node_;
  SourceSetting source_;
  HistoryQuestion question_;
  Stage stage_ = Stage::status;
  bool is_busy_ = false;
  uint64_t retry_ns_ = 0;
  std::optional<PeerProbe> probe_;
  int probes_ = 0;
  store::JournalStatus status_;
  uint64_t start_ = 0;
  bool is_exact_ = true;
  uint64_t position_ = 0;  // of the next read
  uint64_t window_ = 0;    // while looking back: where the scan up to `start_` began
  store::CommandScanner scanner_;
  bool knows_database_ = false;
  std::string pending_;
  std::string select_;  // the command that selects the database at `start_`
  std::string temporary_;
  uint64_t written_ = 0;
  WeakSelf<DivergedTail> self_{*this};
};

}  // namespace quoris::server
