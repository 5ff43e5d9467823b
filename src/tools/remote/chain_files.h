// ChainFiles: a chain of a remote, as the files of a continuous backup.
//
// Pieces are downloaded when they are first read, a batch at a time, into temporary files. Only
// one base and its journal are kept.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tools/continuous/reader.h"
#include "tools/remote/index.h"
#include "tools/remote/piece.h"

namespace quoris::tools::remote {

struct DownloadEnvironment {
  Disk& disk;
  ObjectStore& store;
  Spooler spool;
  LineSink print;
};

class ChainFiles final : public continuous::RemoteFiles {
 public:
  // Journal pieces after `until_ms` are not downloaded ahead.
  ChainFiles(const DownloadEnvironment& environment, Chain chain, int64_t until_ms);

  // Has the restorable bases up to that time. It refers to this object.
  [[nodiscard]] continuous::Reader reader();

  // If the last download of a base has found damage, gives that base up for the one before it.
  [[nodiscard]] bool skip_damaged_base();

  [[nodiscard]] Result<FileBytes> base(size_t base) override;

  void note_damaged(size_t base) override { damaged_base_ = base; }

  [[nodiscard]] uint64_t journal_end() const override { return chain_.end; }

  [[nodiscard]] Status read_journal(size_t base, uint64_t offset,
                                    const persistence::JournalFiles::Visitor& visit) override;
  [[nodiscard]] Result<std::string> users_log(size_t base) override;

 private:
  // Its size and time are estimates within its run.
  struct Pending {
    std::string name;
    uint64_t bytes = 0;
    int64_t end_ms = 0;
  };

  void start_journal(size_t base);
  [[nodiscard]] Status download_journal();

  const DownloadEnvironment& env_;
  Chain chain_;  // with those bases only
  int64_t until_ms_;
  size_t downloaded_base_ = SIZE_MAX;
  size_t damaged_base_ = SIZE_MAX;
  TemporaryFile base_file_;
  size_t journal_base_ = SIZE_MAX;
  std::deque<Pending> pending_;
  uint64_t downloaded_pieces_ = 0;
  Status damage_ = ok();  // of the piece after the last block
  std::vector<TemporaryFile> journal_files_;
  std::map<std::string, std::string> users_logs_;  // by the piece's name
  std::map<uint64_t, JournalBlock> blocks_;        // by their end
};

}  // namespace quoris::tools::remote
