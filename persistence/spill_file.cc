#include "persistence/spill_file.h"

#include <fmt/format.h>

#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "persistence/paths.h"
#include "persistence/segment.h"

namespace quoris::persistence {

SpillFile::SpillFile(Disk& disk, std::string directory, size_t block_bytes)
    : disk_(disk), directory_(std::move(directory)), block_bytes_(block_bytes) {}

SpillFile::~SpillFile() {
  if (!file_) return;
  // The system frees the blocks when the file is closed, which takes long if it is large.
  static_cast<void>(disk_.remove(path_));
  disk_.submit(
      [file = std::make_shared<std::shared_ptr<File>>(std::move(file_))] {
        file->reset();
        return ok();
      },
      [](const Status&) {});
}

Status SpillFile::append(std::string_view bytes) {
  while (status_ && !bytes.empty()) {
    const std::string_view part = bytes.substr(0, block_bytes_ - tail_.size());
    tail_.append(part);
    bytes.remove_prefix(part.size());
    if (tail_.size() == block_bytes_) status_ = write_tail();
  }
  return status_;
}

Status SpillFile::read(uint64_t offset, size_t count, std::string& out) {
  QUORIS_ASSERT(offset + count <= size());
  while (count > 0) {
    const Result<std::string_view> bytes = block(offset / block_bytes_);
    if (!bytes) return bytes.error();
    const std::string_view part = bytes->substr(offset % block_bytes_, count);
    out.append(part);
    offset += part.size();
    count -= part.size();
  }
  return ok();
}

size_t SpillFile::memory() const {
  return tail_.capacity() + cached_.capacity() + checksums_.capacity() * sizeof(uint64_t);
}

Status SpillFile::create() {
  for (uint64_t number = 1;; ++number) {
    path_ = join(directory_, fmt::format("{}{}{}", kSpillPrefix, number, kTemporarySuffix));
    auto file = disk_.open(path_, Disk::Open::create);
    if (file) {
      file_ = std::move(file).value();
      return ok();
    }
    if (file.error().code != Errc::already_exists) return file.error();
  }
}

Status SpillFile::write_tail() {
  constexpr size_t kBlocksPerSpaceCheck = 16;
  if (checksums_.size() % kBlocksPerSpaceCheck == 0) {
    const Result<uint64_t> free = disk_.free_bytes(directory_);
    if (free && *free < kDiskReserveBytes) {
      return Error{Errc::no_space, "no disk space for a temporary file in " + directory_};
    }
  }
  if (!file_) {
    if (Status created = create(); !created) return created;
  }
  const std::string_view piece = tail_;
  Status written = file_->write_at(checksums_.size() * block_bytes_, {&piece, 1});
  if (!written) return written;
  checksums_.push_back(hash_bytes(tail_, {}));
  tail_.clear();
  return ok();
}

Result<std::string_view> SpillFile::block(size_t index) {
  if (index == checksums_.size()) return std::string_view(tail_);
  if (index == cached_index_) return std::string_view(cached_);
  cached_index_ = SIZE_MAX;
  cached_.resize(block_bytes_);
  const uint64_t offset = index * block_bytes_;
  const Result<size_t> count = file_->read_at(offset, cached_);
  if (!count) return count.error();
  if (*count != block_bytes_ || hash_bytes(cached_, {}) != checksums_[index]) {
    return Error{Errc::corrupt, fmt::format("{} is damaged at offset {}", path_, offset)};
  }
  cached_index_ = index;
  return std::string_view(cached_);
}

}  // namespace quoris::persistence
