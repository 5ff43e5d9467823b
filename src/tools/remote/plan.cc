#include "tools/remote/plan.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quoris::tools::remote {

namespace {

bool has_base(const Chain& chain, const continuous::Base& base) {
  return std::ranges::count(chain.bases, base, &StoredBase::id) > 0;
}

void drop_empty_chains(Index& index) {
  std::erase_if(index.chains, [](const Chain& chain) { return chain.bases.empty(); });
  for (Chain& chain : index.chains) {
    const uint64_t begin = chain.bases.front().id.offset;
    // The last run tells the time of the chain's end.
    const auto is_needed = [&](const Run& run) { return run.end > begin || run.end == chain.end; };
    chain.journal.erase(chain.journal.begin(), std::ranges::find_if(chain.journal, is_needed));
  }
}

}  // namespace

bool is_local(const StoredBase& base, LocalBases local) {
  return std::ranges::count(local, base.id) > 0;
}

size_t first_new_base(const Index& index, LocalBases local) {
  size_t first = local.size();
  const auto knows = [&](const Chain& chain) { return has_base(chain, local[first - 1]); };
  while (first > 0 && std::ranges::none_of(index.chains, knows)) --first;
  return first;
}

Chain& chain_for(Index& index, const continuous::Base& base) {
  std::vector<Chain>& chains = index.chains;
  if (chains.empty() || chains.back().is_closed ||
      chains.back().bases.back().id.history != base.history) {
    chains.push_back({.end = base.offset});
  }
  return chains.back();
}

void break_chain(Index& index, size_t chain, LocalBases local) {
  Chain& broken = index.chains[chain];
  broken.is_closed = true;
  const auto is_beyond = [&](const StoredBase& base) { return base.id.offset > broken.end; };
  Chain rest;
  std::ranges::copy_if(broken.bases, std::back_inserter(rest.bases), [&](const StoredBase& base) {
    return is_beyond(base) && is_local(base, local);
  });
  std::erase_if(broken.bases, is_beyond);
  if (rest.bases.empty()) return;
  rest.end = rest.bases.front().id.offset;
  index.chains.insert(index.chains.begin() + static_cast<ptrdiff_t>(chain) + 1, std::move(rest));
}

void drop_hopeless(Index& index, LocalBases local) {
  for (Chain& chain : index.chains) {
    std::erase_if(chain.bases, [local](const StoredBase& base) {
      return base.uploaded() < base.size && !is_local(base, local);
    });
  }
  drop_empty_chains(index);
}

std::vector<continuous::Base> restorable_bases(const Index& index) {
  std::vector<continuous::Base> bases;
  for (size_t chain = 0; chain < index.chains.size(); ++chain) {
    for (const StoredBase& base : index.chains[chain].bases) {
      if (!index.chains[chain].is_restorable(base)) continue;
      bases.push_back({.history = chain, .offset = base.id.offset, .time_ms = base.id.time_ms});
    }
  }
  return bases;
}

void apply_retention(Index& index, int64_t retention_ms, int64_t release_ms) {
  const std::vector<continuous::Base> bases = restorable_bases(index);
  const int64_t now_ms = index.end_ms().value_or(0);
  for (size_t i = 0; i + 1 < bases.size(); ++i) {
    if (bases[i + 1].time_ms + retention_ms > now_ms) break;
    if (continuous::is_held(bases, i, release_ms)) continue;
    std::erase_if(index.chains[bases[i].history].bases, [&](const StoredBase& base) {
      return base.id.offset == bases[i].offset && base.id.time_ms == bases[i].time_ms;
    });
  }
  drop_empty_chains(index);
}

void merge_runs(Chain& chain) {
  constexpr size_t kNewestRuns = 32;
  std::vector<Run> merged;
  for (size_t i = 0; i < chain.journal.size(); ++i) {
    const Run& run = chain.journal[i];
    const auto begins_here = [&run](const StoredBase& base) {
      return run.begin <= base.id.offset && base.id.offset <= run.end;
    };
    const bool stays_apart = merged.empty() || i + kNewestRuns >= chain.journal.size() ||
                             std::ranges::any_of(chain.bases, begins_here);
    if (stays_apart || !merged.back().absorb(run)) merged.push_back(run);
  }
  chain.journal = std::move(merged);
}

std::set<std::string> uploaded_bases(const Index& index, LocalBases local) {
  std::set<std::string> names;
  for (size_t i = 0; i + 1 < first_new_base(index, local); ++i) {
    const auto lacks_it = [&](const Chain& chain) {
      const auto base = std::ranges::find(chain.bases, local[i], &StoredBase::id);
      if (base == chain.bases.end()) return false;
      const bool has_journal = chain.is_closed || (local[i + 1].history == local[i].history &&
                                                   local[i + 1].offset <= chain.end);
      return !has_journal || !chain.is_restorable(*base);
    };
    // A base that is in no chain has expired at the remote.
    if (std::ranges::none_of(index.chains, lacks_it)) names.insert(local[i].name());
  }
  return names;
}

std::set<std::string> folders_of(const Index& index) {
  std::set<std::string> folders;
  for (const Chain& chain : index.chains) {
    for (const Run& run : chain.journal) folders.insert(run.folder);
    for (const StoredBase& base : chain.bases) {
      for (const Run& run : base.runs) folders.insert(run.folder);
      folders.insert(base.users.folder);
    }
  }
  return folders;
}

}  // namespace quoris::tools::remote
