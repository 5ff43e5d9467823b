#include "tools/remote/audit.h"

#include <algorithm>
#include <set>

#include "base/planted.h"

namespace quoris::tools::remote {

namespace {

class PieceFinder {
 public:
  PieceFinder(ObjectStore& store, const Listing& files) : store_(store) { add(files); }

  // Returns false after an error of the store.
  bool lacks_a_piece(const Run& run) {
    for (uint64_t i = 0; i < run.count && listed_; ++i) {
      const std::string name = run.piece(i);
      if (!present_.contains(name) && folders_.insert(run.folder).second) {
        const Result<Listing> files = store_.list(run.folder + "/");
        if (!files) listed_ = files.error();
        if (files) add(*files);
      }
      if (present_.contains(name) || !listed_) continue;
      if (missing_.empty()) missing_ = name;
      return true;
    }
    return false;
  }

  // An error counts only if the index is unchanged.
  [[nodiscard]] Result<std::string> result() const {
    if (missing_.empty() && !listed_) return listed_.error();
    return missing_;
  }

 private:
  void add(const Listing& files) {
    for (const ListedFile& file : files) {
      if (!file.is_archived) present_.insert(file.name);
    }
  }

  ObjectStore& store_;
  std::set<std::string> present_;
  std::set<std::string> folders_;  // that were listed
  std::string missing_;
  Status listed_ = ok();
};

}  // namespace

Result<std::string> audit(ObjectStore& store, const Listing& files, Index& index,
                          LocalBases local) {
  const Chain* const newest = index.newest_chain();
  if (newest == nullptr || QUORIS_PLANTED("remote: a lost piece goes unnoticed"))
    return std::string();
  Chain& chain = index.chains[static_cast<size_t>(newest - index.chains.data())];
  StoredBase& base = chain.bases[static_cast<size_t>(chain.newest_base() - chain.bases.data())];
  PieceFinder finder(store, files);
  const auto lost_base =
      std::ranges::find_if(base.runs, [&](const Run& run) { return finder.lacks_a_piece(run); });
  const auto lost_journal = std::ranges::find_if(chain.journal, [&](const Run& run) {
    return run.end > base.id.offset && finder.lacks_a_piece(run);
  });
  const bool has_lost_users = finder.lacks_a_piece(base.users);
  if (!is_local(base, local)) return finder.result();
  base.runs.erase(lost_base, base.runs.end());
  if (has_lost_users) base.users = {};
  if (lost_journal != chain.journal.end()) {
    // The directory has no journal from before its oldest base.
    const auto is_kept = [local](const StoredBase& it) { return is_local(it, local); };
    const uint64_t local_begin = std::ranges::find_if(chain.bases, is_kept)->id.offset;
    if (lost_journal->begin < local_begin) {
      std::erase_if(chain.bases, [&](const StoredBase& it) { return it.id.offset < local_begin; });
    }
    chain.end = std::max(lost_journal->begin, local_begin);
    chain.is_closed = false;
    chain.journal.erase(lost_journal, chain.journal.end());
  }
  return finder.result();
}

}  // namespace quoris::tools::remote
