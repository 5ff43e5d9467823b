#include "persistence/end_mark.h"

#include <array>
#include <bit>
#include <utility>

#include "base/hash.h"
#include "base/planted.h"
#include "persistence/paths.h"

namespace quoris::persistence {

std::optional<LogRange> read_end_mark(Disk& disk, const std::string& directory) {
  const auto file = disk.open(join(directory, kEndMarkName), Disk::Open::read);
  using Words = std::array<uint64_t, MappedWords::kCount>;
  std::array<char, sizeof(Words)> bytes{};
  if (!file || !(*file)->read_at(0, bytes)) return std::nullopt;
  const auto words = std::bit_cast<Words>(bytes);
  if (words[EndMark::kOrigin] == 0) return std::nullopt;
  return LogRange{.begin = LogPosition{words[EndMark::kBegin]},
                  .end = LogPosition{words[EndMark::kEnd]}};
}

Status EndMark::open(Disk& disk, const std::string& directory) {
  words_.reset();
  Result<std::unique_ptr<MappedWords>> mapped = disk.map_words(join(directory, kEndMarkName));
  if (!mapped) return mapped.error();
  words_ = std::move(mapped).value();
  return ok();
}

MarkIdentity EndMark::identity() const {
  if (words_ == nullptr) return {};
  return {.file_id = words_->file_id(), .origin = words_->origin()};
}

uint64_t EndMark::origin_at_rest() const {
  if (words_ == nullptr) return 0;
  if (QUORIS_PLANTED("restore: files that were overwritten in place are trusted"))
    return words_->origin();
  return words_->origin() ^ mix_bits(words_->change_stamp());
}

bool EndMark::names_other_origin() const {
  return words_ != nullptr && words_->load(kOrigin) != 0 &&
         words_->load(kOrigin) != words_->origin();
}

LogTail EndMark::compare(LogRange run) const {
  if (words_ == nullptr || words_->load(kOrigin) == 0) return LogTail::unknown;
  if (words_->load(kBegin) != raw(run.begin)) return LogTail::unknown;
  if (QUORIS_PLANTED("files: a shortened log counts as complete")) return LogTail::complete;
  return is_beyond(run) ? LogTail::shortened : LogTail::complete;
}

bool EndMark::is_beyond(LogRange run) const {
  return words_ != nullptr && words_->load(kBegin) == raw(run.begin) &&
         raw(run.end) < words_->load(kEnd);
}

void EndMark::begin(LogRange run) {
  if (words_ == nullptr) return;
  words_->store(kOrigin, 0);
  words_->store(kBegin, raw(run.begin));
  words_->store(kEnd, raw(run.end));
  words_->store(kOrigin, words_->origin());
}

}  // namespace quoris::persistence
