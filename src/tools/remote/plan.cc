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

std::vector<continuous::KeptBase> restorable_bases(const Index& index) {
  std::vector<continuous::KeptBase> bases;
  for (const Chain& chain : index.chains) {
    if (!bases.empty() && chain.newest_base() != nullptr) bases.back().ends_in_gap = true;
    for (const StoredBase& base : chain.bases) {
      if (chain.is_restorable(base)) bases.push_back({.id = base.id});
    }
  }
  return bases;
}

void apply_retention(Index& index, const continuous::Retention& retention) {
  using continuous::Fate;
  const auto daily_ids = [&index] {
    std::vector<continuous::Base> ids;
    std::ranges::transform(index.dailies, std::back_inserter(ids), &StoredBase::id);
    return ids;
  };
  const std::vector<Fate> fates = retention.fates(restorable_bases(index), daily_ids());
  auto next = fates.begin();
  for (Chain& chain : index.chains) {
    std::vector<StoredBase> kept;
    for (StoredBase& base : chain.bases) {
      const Fate fate = chain.is_restorable(base) ? *next++ : Fate::keep;
      if (fate != Fate::remove)
        (fate == Fate::daily ? index.dailies : kept).push_back(std::move(base));
    }
    chain.bases = std::move(kept);
  }
  const auto expired = static_cast<ptrdiff_t>(retention.expired_dailies(daily_ids()));
  index.dailies.erase(index.dailies.begin(), index.dailies.begin() + expired);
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
  const auto add = [&folders](const StoredBase& base) {
    for (const Run& run : base.runs) folders.insert(run.folder);
    folders.insert(base.users.folder);
  };
  for (const Chain& chain : index.chains) {
    for (const Run& run : chain.journal) folders.insert(run.folder);
    std::ranges::for_each(chain.bases, add);
  }
  std::ranges::for_each(index.dailies, add);
  return folders;
}

}  // namespace quoris::tools::remote
