#include "persistence/commit_mark.h"

#include <utility>

#include "base/hash.h"

namespace quoris::persistence {

Status CommitMark::open(Disk& disk, const std::string& path, std::string_view cluster_id) {
  words_.reset();
  Result<std::unique_ptr<MappedWords>> mapped = disk.map_words(path);
  if (!mapped) return mapped.error();
  words_ = std::move(mapped).value();
  seed_ = hash_bytes(cluster_id, {});
  return ok();
}

uint64_t CommitMark::checksum(Entry entry) const {
  return mix_bits(mix_bits(seed_ ^ entry.term) ^ entry.index);
}

CommitMark::Entry CommitMark::load() const {
  if (words_ == nullptr) return {};
  const Entry entry{.term = words_->load(0), .index = words_->load(1)};
  return words_->load(2) == checksum(entry) ? entry : Entry();
}

void CommitMark::store(Entry entry) {
  if (words_ == nullptr) return;
  words_->store(0, entry.term);
  words_->store(1, entry.index);
  words_->store(2, checksum(entry));
}

}  // namespace quoris::persistence
