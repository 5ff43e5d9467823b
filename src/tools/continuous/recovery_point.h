// Chooses the state of a continuous backup that a restore asks for.
//
// A *mark* is an offset with a time before which all earlier commands had run. Quoris supplies one
// each second, as `PING <ms>`. Other sources don't, so there the times of arrival are the marks.
#pragma once

#include <cstdint>

#include "tools/continuous/reader.h"
#include "tools/restore/restore.h"

namespace quoris::tools::continuous {

struct RecoveryPoint {
  size_t base = 0;      // in the catalog
  uint64_t offset = 0;  // between two transactions
  int64_t time_ms = 0;
};

// Returns the last point that is reached from this base without passing the next.
[[nodiscard]] Result<RecoveryPoint> last_point(const Reader& reader, size_t base);

// Prints its choice.
[[nodiscard]] Result<RecoveryPoint> choose_point(const Reader& reader,
                                                 const restore::Options& options, int64_t now_ms);

}  // namespace quoris::tools::continuous
