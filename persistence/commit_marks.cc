#include "persistence/commit_marks.h"

#include <utility>

#include "base/hash.h"

namespace quoris::persistence {

namespace {

constexpr size_t kWordsPerMark = 3;

// Disk::map_words() maps a whole file, but creates only MappedWords::kCount words.
Status allocate_mark_words(Disk& disk, const std::string& path, size_t words) {
  const size_t bytes = words * sizeof(uint64_t);
  if (words <= MappedWords::kCount || !disk.is_lost(path, bytes)) return ok();
  const auto file = disk.open(path, disk.is_lost(path, 0) ? Disk::Open::create : Disk::Open::write);
  if (!file) return file.error();
  const std::string zeros(bytes, '\0');
  const std::string_view piece = zeros;
  return (*file)->write_at(0, std::span(&piece, 1));
}

}  // namespace

Status CommitMarks::open(Disk& disk, const std::string& path, size_t slots,
                         std::string_view cluster_id) {
  slots_ = 0;
  if (Status made = allocate_mark_words(disk, path, slots * kWordsPerMark); !made) return made;
  Result<std::unique_ptr<MappedWords>> mapped = disk.map_words(path);
  if (!mapped) return mapped.error();
  words_ = std::move(mapped).value();
  slots_ = slots;
  seed_ = hash_bytes(cluster_id, {});
  return ok();
}

uint64_t CommitMarks::checksum(Mark mark) const {
  return mix_bits(mix_bits(seed_ ^ mark.epoch) ^ mark.index);
}

CommitMarks::Mark CommitMarks::load(size_t slot) const {
  if (slot >= slots_) return {};
  const size_t first = slot * kWordsPerMark;
  const Mark mark{.epoch = words_->load(first), .index = words_->load(first + 1)};
  return words_->load(first + 2) == checksum(mark) ? mark : Mark();
}

void CommitMarks::store(size_t slot, Mark mark) {
  if (slot >= slots_) return;
  const size_t first = slot * kWordsPerMark;
  words_->store(first, mark.epoch);
  words_->store(first + 1, mark.index);
  words_->store(first + 2, checksum(mark));
}

}  // namespace quoris::persistence
