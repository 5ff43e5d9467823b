// The changes of an index that need no upload: what is to be uploaded, and what is given up. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/remote/index.h"

namespace quoris::tools::remote {

using LocalBases = std::span<const continuous::Base>;

[[nodiscard]] bool is_local(const StoredBase& base, LocalBases local);

// Returns the position of the first local base that is newer than all in the index.
[[nodiscard]] size_t first_new_base(const Index& index, LocalBases local);

// Returns the chain that takes a new base. It is new itself if the base follows a gap.
Chain& chain_for(Index& index, const continuous::Base& base);

// Ends a chain whose journal can't be continued. Its later bases begin a new one.
void break_chain(Index& index, size_t chain, LocalBases local);

// Drops the bases that can't become restorable anymore, and the chains that have no other.
void drop_hopeless(Index& index, LocalBases local);

// Returns the restorable bases, with the chain's position as their history.
[[nodiscard]] std::vector<continuous::Base> restorable_bases(const Index& index);

// Drops the bases that no state of the last `retention_ms` needs, unless they are held, and their
// journal. That time ends with the newest state, so nothing expires while the source is away.
void apply_retention(Index& index, int64_t retention_ms, int64_t release_ms);

// Keeps the index small. A restore finds a base's first piece only at the start of a run, so the
// runs around a base stay apart, and so do the newest ones, in which a base may yet begin.
void merge_runs(Chain& chain);

// Returns the local bases that may be removed, because the remote has all that they stand for.
[[nodiscard]] std::set<std::string> uploaded_bases(const Index& index, LocalBases local);

[[nodiscard]] std::set<std::string> folders_of(const Index& index);

}  // namespace quoris::tools::remote
