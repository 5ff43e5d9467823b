#include "tools/continuous/pruner.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/planted.h"
#include "persistence/paths.h"
#include "tools/restore/moment.h"

namespace quoris::tools::continuous {

Status Pruner::prune(int64_t now_ms, const InUse& in_use) {
  for (const std::vector<Base>& bases = catalog_.bases;;) {
    Status done = catalog_.load();
    if (done) done = remove_unneeded(in_use);
    if (!done || bases.empty()) return done;
    newest_base_bytes_ = size_of(bases.back().name());
    for (const Base& base : bases)
      largest_base_bytes_ = std::max(largest_base_bytes_, size_of(base.name()));
    size_t base = 0;
    while (is_held(bases, base, options_.release_ms)) ++base;
    if (base + 1 == bases.size()) return ok();
    const std::string_view reason = reason_to_prune(base, now_ms, in_use);
    if (reason.empty()) return ok();
    trimmed_.erase(bases[base].name());
    done = catalog_.disk.remove(catalog_.path_of(bases[base]));
    if (done) done = catalog_.disk.sync_directory(catalog_.directory);
    if (!done) return done;
    log_(fmt::format("{}removing the files from {} to {}: {}",
                     is_uploaded(base, in_use) ? "" : "WARNING: before their upload, ",
                     restore::format_time(bases[base].time_ms),
                     restore::format_time(bases[base + 1].time_ms), reason));
  }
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

std::string_view Pruner::reason_to_prune(size_t base, int64_t now_ms, const InUse& in_use) const {
  if (catalog_.bases[base + 1].time_ms + options_.retention_ms <= now_ms &&
      is_uploaded(base, in_use))
    return "they are older than --retention";
  if (in_use.base.empty() && exceeds_size_limit(base)) return "the backup exceeds --max-size-mb";
  const uint64_t for_next_base = in_use.base.empty() ? newest_base_bytes_ : 0;
  return has_free(for_next_base + kFreeBytesMin) ? "" : "the disk is almost full";
}

bool Pruner::exceeds_size_limit(size_t base) const {
  uint64_t bytes = 0;
  if (const auto names = catalog_.disk.list(catalog_.directory)) {
    for (const std::string& name : *names) bytes += size_of(name);
  }
  if (bytes <= size_limit()) return false;
  // After a flush or a loss at the source, a tiny base must not displace the only copy of the data.
  const persistence::JournalFiles journal = opened_journal(base);
  uint64_t oldest_bytes = size_of(catalog_.bases[base].name()) + journal.disk_bytes();
  if (catalog_.is_continued(base))
    oldest_bytes -= journal.disk_bytes_from(catalog_.bases[base + 1].offset);
  return bytes > oldest_bytes + size_limit() / 4;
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
