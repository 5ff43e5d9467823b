#include "tools/continuous/pruner.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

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
    const std::string_view reason = reason_to_prune(now_ms, in_use);
    if (reason.empty()) return ok();
    done = catalog_.disk.remove(catalog_.path_of(bases.front()));
    if (done) done = catalog_.disk.sync_directory(catalog_.directory);
    if (!done) return done;
    log_(fmt::format("removing the files before {}: {}", restore::format_time(bases[1].time_ms),
                     reason));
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
  if (catalog_.bases.empty()) return ok();
  const Base& oldest = catalog_.bases.front();
  if (in_use.journal != nullptr && oldest.history == catalog_.bases.back().history)
    return in_use.journal->remove_before(oldest.offset);
  return oldest_journal().remove_before(oldest.offset);
}

std::string_view Pruner::reason_to_prune(int64_t now_ms, const InUse& in_use) const {
  if (catalog_.bases.size() < 2) return {};
  if (catalog_.bases[1].time_ms + options_.retention_ms <= now_ms)
    return "they are older than --retention";
  if (in_use.base.empty() && exceeds_size_limit()) return "the backup exceeds --max-size-mb";
  const uint64_t for_next_base = in_use.base.empty() ? newest_base_bytes_ : 0;
  return has_free(for_next_base + kFreeBytesMin) ? "" : "the disk is almost full";
}

bool Pruner::exceeds_size_limit() const {
  uint64_t bytes = 0;
  if (const auto names = catalog_.disk.list(catalog_.directory)) {
    for (const std::string& name : *names) bytes += size_of(name);
  }
  if (bytes <= size_limit()) return false;
  // After a flush or a loss at the source, a tiny base must not displace the only copy of the data.
  const persistence::JournalFiles journal = oldest_journal();
  uint64_t oldest_bytes = size_of(catalog_.bases.front().name()) + journal.disk_bytes();
  if (catalog_.is_continued(0)) oldest_bytes -= journal.disk_bytes_from(catalog_.bases[1].offset);
  return bytes > oldest_bytes + size_limit() / 4;
}

persistence::JournalFiles Pruner::oldest_journal() const {
  persistence::JournalFiles journal = catalog_.journal_of(catalog_.bases.front().history);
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
