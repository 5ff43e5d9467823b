// The identity of a data directory's node, and how the node that used it last ended.
//
// The version ceiling stands in a file of its own, because it is rewritten every half minute while
// the node runs: no version above it was ever issued, so a clock that begins at it never goes
// back, whatever the log lost.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "base/disk.h"
#include "base/env.h"
#include "base/hash.h"
#include "persistence/end_mark.h"
#include "persistence/log_position.h"
#include "store/data_format.h"
#include "store/version.h"

namespace quoris::persistence {

inline constexpr std::string_view kIdentityName = "quoris.identity";
inline constexpr std::string_view kCeilingName = "quoris.ceiling";
// Of a node that runs alone, as FUNCTION DUMP has them.
inline constexpr std::string_view kFunctionsName = "quoris.functions";
// The users of such a node (config/stored_users.h).
inline constexpr std::string_view kUsersName = "quoris.users";

// How durable all acknowledged writes are, at the least. Ordinals are persisted: append only.
enum class Awaited : uint8_t {
  nothing = 0,  // some changes may not be in the log at all
  written = 1,  // a killed process loses nothing, a power cut may take the log's end
  synced = 2,   // nothing that was answered can be lost
  // Not ordered with the others: the start is not fsynced yet, but no change has bypassed the log,
  // in this run or the previous one.
  starting = 3,
};

// `format` is the newest one that the stored values have needed. The file's first line names it or
// DataFormat::deleted_users, whichever is newer, so that an older release refuses the directory.
struct Identity {
  store::DataFormat format = store::DataFormat::first;
  std::string node_id;  // 40 hexadecimal digits
  HashSecret secret;
  // Boot id of the machine when the node last started. If the machine has another one now it has
  // restarted since, and what was not fsynced is gone. Empty: unknown.
  std::string boot_id;
  // The node was shut down when all was durable, and the log ended here.
  std::optional<LogPosition> clean_end;
  // The log was durable up to here when the node last started.
  LogPosition durable_end{0};
  Awaited awaited = Awaited::nothing;  // in the life that is over
  // Set from a standalone node's start without some acknowledged writes until an operator knows.
  bool has_possible_loss = false;
  MarkIdentity end_mark{};  // of the file that the last start has used
  // The files may have gone back in time, and some replica has not been in sync since.
  bool is_unconfirmed = false;

  // What it knows of how far the log is durable.
  [[nodiscard]] LogPosition synced() const {
    return std::max(clean_end.value_or(LogPosition{0}), durable_end);
  }
};

[[nodiscard]] Identity make_identity(Rng& rng);

// Errors: not_found, corrupt, unsupported, of the disk.
[[nodiscard]] Result<Identity> read_identity(Disk& disk, const std::string& directory);
// The machine has not started anew since a node last wrote it. False if the system doesn't tell.
[[nodiscard]] bool is_same_boot(const Identity& identity, Disk& disk);

[[nodiscard]] Status write_identity(Disk& disk, const std::string& directory,
                                    const Identity& identity);

// kNoVersion if there is no file.
[[nodiscard]] Result<store::Version> read_ceiling(Disk& disk, const std::string& directory);
[[nodiscard]] Status write_ceiling(Disk& disk, const std::string& directory,
                                   store::Version ceiling);

}  // namespace quoris::persistence
