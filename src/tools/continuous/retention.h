// Retention: which states of a continuous backup stay, in its directory and in its remote. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "tools/backup/backup.h"
#include "tools/continuous/catalog.h"

namespace quoris::tools::continuous {

// No reading of a wall clock lets this many newest states expire.
inline constexpr size_t kLastGoodStates = 3;

struct RetentionTime {
  int64_t now_ms = 0;    // the earlier of the source's clock and this machine's
  int64_t quiet_ms = 0;  // how long this process has seen no new base, by its monotonic clock
};

enum class Fate : uint8_t {
  hold,    // it may be the only copy of lost data, so it stays even without room
  keep,    // with its journal
  daily,   // it stays without its journal
  remove,  // with its journal, unless an earlier base needs that
};

struct Retention {
  const BackupOptions& options;
  const Marks& marks;
  RetentionTime time = {};

  // Returns one for each base. Both lists begin with the oldest.
  [[nodiscard]] std::vector<Fate> fates(std::span<const KeptBase> bases,
                                        std::span<const Base> dailies) const;

  // Returns how many of the oldest go.
  [[nodiscard]] size_t expired_dailies(std::span<const Base> dailies) const;

  // Returns true if the last state of a lost site may go. It was continued at `continued_ms`.
  [[nodiscard]] bool has_lost_site_expired(int64_t continued_ms, size_t later_bases) const;

  // Returns the --release for all bases that wait for one, or 0 if there is none.
  [[nodiscard]] int64_t newest_held_ms(std::span<const KeptBase> bases) const;
};

}  // namespace quoris::tools::continuous
