#include "tools/continuous/pruner.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/planted.h"
#include "persistence/paths.h"
#include "tools/restore/moment.h"

namespace quoris::tools::continuous {

Status Pruner::prune(const RetentionTime& time, const InUse& in_use) {
  for (const std::vector<Base>& bases = catalog_.bases;;) {
    Status done = catalog_.load();
    if (done) done = remove_unneeded(in_use);
    if (!done || bases.empty()) return done;
    newest_base_bytes_ = size_of(bases.back().name());
    for (const std::vector<Base>* const list : {&catalog_.bases, &catalog_.dailies}) {
      for (const Base& base : *list)
        largest_base_bytes_ = std::max(largest_base_bytes_, size_of(base.name()));
    }
    const Result<bool> has_pruned =
        prune_one({.options = options_, .marks = catalog_.marks, .time = time}, in_use);
    if (!has_pruned || !*has_pruned) return has_pruned ? ok() : Status(has_pruned.error());
    if (Status synced = catalog_.disk.sync_directory(catalog_.directory); !synced) return synced;
  }
}

Result<bool> Pruner::prune_one(const Retention& retention, const InUse& in_use) {
  using restore::format_time;
  const std::vector<Base>& bases = catalog_.bases;
  const std::vector<Base>& dailies = catalog_.dailies;
  const std::vector<Fate> fates = retention.fates(catalog_.kept_bases(), dailies);
  const auto expired = static_cast<size_t>(
      std::ranges::find_if(fates, [](Fate fate) { return fate >= Fate::daily; }) - fates.begin());
  if (expired < bases.size() && is_uploaded(expired, in_use)) {
    const Base& base = bases[expired];
    if (fates[expired] == Fate::remove)
      return remove(base, fmt::format("removing the base of {}: it is older than --retention",
                                      format_time(base.time_ms)));
    Base daily = base;
    daily.is_daily = true;
    const Status renamed = catalog_.disk.rename(catalog_.path_of(base), catalog_.path_of(daily));
    if (!renamed) return renamed.error();
    log_("keeping a daily state of " + format_time(base.time_ms) + ", without its journal");
    return true;
  }
  if (!dailies.empty()) {
    const std::string_view reason =
        retention.expired_dailies(dailies) > 0 ? "it has expired" : lack_of_room(0, in_use);
    if (!reason.empty()) {
      return remove(dailies.front(), fmt::format("removing the daily state of {}: {}",
                                                 format_time(dailies.front().time_ms), reason));
    }
  }
  size_t base = 0;
  while (fates[base] == Fate::hold) ++base;
  if (base + 1 == bases.size() || lack_of_room(0, in_use).empty()) return false;
  // After a flush or a loss at the source, a tiny base must not displace the only copy of the data.
  const std::string_view reason = lack_of_room(bytes_of(base) + size_limit() / 4, in_use);
  if (reason.empty()) return false;
  return remove(
      bases[base],
      fmt::format("{}removing the files from {} to {}: {}",
                  is_uploaded(base, in_use) ? "" : "WARNING: before their upload, ",
                  format_time(bases[base].time_ms), format_time(bases[base + 1].time_ms), reason));
}

Result<bool> Pruner::remove(const Base& base, const std::string& log_line) {
  trimmed_.erase(base.name());
  if (const Status removed = catalog_.disk.remove(catalog_.path_of(base)); !removed)
    return removed.error();
  log_(log_line);
  return true;
}

uint64_t Pruner::size_limit() const {
  constexpr uint64_t kDefaultBytes = uint64_t{10} << 30;
  constexpr uint64_t kDefaultBases = 10;
  if (options_.bytes_max > 0) return options_.bytes_max;
  return std::max(kDefaultBytes, kDefaultBases * largest_base_bytes_);
}

bool Pruner::has_free(uint64_t bytes) const {
  const Result<uint64_t> free = catalog_.disk.free_bytes(catalog_.directory);
  return !free || *free >= bytes;
}

Status Pruner::remove_unneeded(const InUse& in_use) {
  for (const std::string& name : catalog_.leftovers) {
    if (name == in_use.base) continue;
    Status removed = catalog_.disk.remove(persistence::join(catalog_.directory, name));
    if (!removed) return removed;
  }
  for (size_t base = 0; base < catalog_.bases.size(); ++base) {
    const Base& oldest = catalog_.bases[base];
    const bool is_current = oldest.history == catalog_.bases.back().history;
    if (base > 0 && catalog_.is_continued(base - 1)) continue;
    // To open a journal reads its last file, so that of an ended history is opened only once.
    if (!is_current && !trimmed_.insert(oldest.name()).second) continue;
    Status removed = in_use.journal != nullptr && is_current
                         ? in_use.journal->remove_before(oldest.offset)
                         : opened_journal(base).remove_before(oldest.offset);
    if (!removed) return removed;
  }
  return ok();
}

bool Pruner::is_uploaded(size_t base, const InUse& in_use) const {
  return in_use.uploaded_bases == nullptr ||
         in_use.uploaded_bases->contains(catalog_.bases[base].name()) ||
         QUORIS_PLANTED("remote: local files expire before their upload");
}

std::string_view Pruner::lack_of_room(uint64_t spared_bytes, const InUse& in_use) const {
  uint64_t bytes = 0;
  if (const auto names = catalog_.disk.list(catalog_.directory); names && in_use.base.empty()) {
    for (const std::string& name : *names) bytes += size_of(name);
  }
  if (bytes > std::max(size_limit(), spared_bytes)) return "the backup exceeds --max-size-mb";
  const uint64_t for_next_base = in_use.base.empty() ? newest_base_bytes_ : 0;
  return has_free(for_next_base + kFreeBytesMin) ? "" : "the disk is almost full";
}

uint64_t Pruner::bytes_of(size_t base) const {
  const persistence::JournalFiles journal = opened_journal(base);
  const uint64_t bytes = size_of(catalog_.bases[base].name()) + journal.disk_bytes();
  if (!catalog_.is_continued(base)) return bytes;
  return bytes - journal.disk_bytes_from(catalog_.bases[base + 1].offset);
}

persistence::JournalFiles Pruner::opened_journal(size_t base) const {
  persistence::JournalFiles journal = catalog_.journal_of(catalog_.bases[base].history);
  static_cast<void>(journal.open());  // damaged files are listed too
  return journal;
}

uint64_t Pruner::size_of(const std::string& name) const {
  const auto file =
      catalog_.disk.open(persistence::join(catalog_.directory, name), Disk::Open::read);
  if (!file) return 0;
  const Result<uint64_t> size = (*file)->size();
  return size ? *size : 0;
}

}  // namespace quoris::tools::continuous
