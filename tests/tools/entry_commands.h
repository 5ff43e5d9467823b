// The commands with which `quoris restore` writes an entry to a server that refuses RESTORE.
#pragma once

#include "base/assert.h"
#include "tools/common/key_commands.h"

namespace quoris::tools::testing {

// Returns their number.
inline size_t write_entry(const store::Entry& entry, ByteChain& out) {
  size_t count = 0;
  const Status read = read_entry(DbIndex{0}, entry, [&](SourceKey&& key) {
    count = write_commands(key, out).value();
    return ok();
  });
  QUORIS_ASSERT(read.has_value());
  return count;
}

}  // namespace quoris::tools::testing
