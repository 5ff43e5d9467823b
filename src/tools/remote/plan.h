// The changes of an index that need no upload: what is to be uploaded, and what is given up. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/continuous/retention.h"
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

[[nodiscard]] std::vector<continuous::KeptBase> restorable_bases(const Index& index);

// Drops the bases and the journal that the retention gives up, or keeps them as daily states.
void apply_retention(Index& index, const continuous::Retention& retention);

// Keeps the index small. A restore finds a base's first piece only at the start of a run, so the
// runs around a base stay apart, and so do the newest ones, in which a base may yet begin.
void merge_runs(Chain& chain);

// Returns the local bases that may be removed, because the remote has all that they stand for.
[[nodiscard]] std::set<std::string> uploaded_bases(const Index& index, LocalBases local);

[[nodiscard]] std::set<std::string> folders_of(const Index& index);

}  // namespace quoris::tools::remote
