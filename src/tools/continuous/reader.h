// Reader: the bases and transactions of a continuous backup, which may still be running.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "tools/backup/archive.h"
#include "tools/continuous/catalog.h"
#include "tools/continuous/users_log.h"
#include "tools/import/command_log.h"

namespace quoris::tools::continuous {

// A single command, or those between MULTI and EXEC.
struct StoredTransaction {
  std::span<const importing::CommandLog::Words> commands;
  uint64_t end = 0;  // the offset behind it
  int64_t arrived_ms = 0;
};

// The files of one history that are not in a directory. `base` is a position in the catalog.
class RemoteFiles {
 public:
  virtual ~RemoteFiles() = default;

  // The bytes stay valid until another base is asked for.
  [[nodiscard]] virtual Result<FileBytes> base(size_t base) = 0;
  // Says that these bytes are no intact archive.
  virtual void note_damaged(size_t base) = 0;
  [[nodiscard]] virtual uint64_t journal_end() const = 0;
  // As JournalFiles::read(), for an offset between this base and the next.
  [[nodiscard]] virtual Status read_journal(size_t base, uint64_t offset,
                                            const persistence::JournalFiles::Visitor& visit) = 0;
  [[nodiscard]] virtual Result<std::string> users_log(size_t base) = 0;

 protected:
  RemoteFiles() = default;
  RemoteFiles(const RemoteFiles&) = delete;
  RemoteFiles& operator=(const RemoteFiles&) = delete;
};

struct Reader {
  Catalog catalog;
  // The bytes stay valid while the reader is used.
  std::function<Result<FileBytes>(const std::string& path)> map;
  LineSink print;
  RemoteFiles* remote = nullptr;  // if set, it replaces the directory, and the catalog is given
  int64_t upload_delay_ms = 0;    // by which the remote of a running backup may be behind

  // Fails unless there is a base.
  [[nodiscard]] Status open();

  [[nodiscard]] Result<Archive> open_base(size_t base) const;
  [[nodiscard]] Status load_users(size_t base, UsersLog& users) const;

  // Visits the whole transactions from a base up to the next base, or to the end of its history,
  // until `visit` returns false. Ignores a torn tail. On an error, all before it were visited.
  [[nodiscard]] Status scan(size_t base,
                            const std::function<bool(const StoredTransaction&)>& visit) const;
};

}  // namespace quoris::tools::continuous
