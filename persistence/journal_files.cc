#include "persistence/journal_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"
#include "persistence/frame.h"
#include "persistence/paths.h"
#include "persistence/segment.h"

namespace quoris::persistence {

namespace {

constexpr uint64_t kJournalFileFormat = 10;
constexpr size_t kJournalNameDigits = 20;

struct JournalFileHead {
  uint64_t format = kJournalFileFormat;
  std::string_view id;
  uint64_t begin = 0;

  static constexpr FieldList<&JournalFileHead::format, &JournalFileHead::id,
                             &JournalFileHead::begin>
      kFields{};
};

struct JournalFileBlock {
  uint64_t offset = 0;
  int64_t time_ms = 0;
  std::string_view bytes;

  static constexpr FieldList<&JournalFileBlock::offset, &JournalFileBlock::time_ms,
                             &JournalFileBlock::bytes>
      kFields{};
};

// Returns the frame's size.
template <class Payload>
Result<uint64_t> write_journal_frame(File& file, const Payload& payload, const FrameSeal& seal) {
  std::string frame(kFrameHeaderSize, '\0');
  append_fields(frame, payload);
  seal_frame(frame.data(), frame.size() - kFrameHeaderSize, seal);
  const std::string_view piece = frame;
  if (Status written = file.write_at(raw(seal.at), {&piece, 1}); !written) return written.error();
  return frame.size();
}

// Walks over the frames in a part of a file.
struct JournalFileCursor {
  std::string path;
  uint64_t offset = 0;    // in the stream
  uint64_t position = 0;  // in the file
  std::string id = {};    // once the head is read
  std::string buffer = {};
  std::string_view rest = {};

  Status load(Disk& disk, uint64_t count) {
    const auto file = disk.open(path, Disk::Open::read);
    if (!file) return file.error();
    buffer.resize(count);
    const Result<size_t> size = (*file)->read_at(position, buffer);
    if (!size) return size.error();
    rest = std::string_view(buffer).substr(0, *size);
    return position == 0 ? read_head() : ok();
  }

  Status read_head() {
    Frame frame;
    JournalFileHead head;
    if (!peek(FrameType::journal_head, frame) || !FieldReader(frame.payload).get(head))
      return damage();
    if (head.format != kJournalFileFormat)
      return Error{Errc::unsupported, path + " was written by a later release"};
    if (head.begin != offset) return damage();
    id = head.id;
    skip(frame.size());
    return ok();
  }

  std::optional<JournalFileBlock> next() {
    Frame frame;
    if (!peek(FrameType::journal_bytes, frame)) return std::nullopt;
    const auto block = decode_fields<JournalFileBlock>(frame.payload);
    if (!block || block->offset != offset) return std::nullopt;
    offset += block->bytes.size();
    skip(frame.size());
    return block;
  }

  // Returns true if a later frame says that the bytes here had been fsynced. Consumes the rest.
  bool was_synced() {
    for (const uint64_t bad = position; !rest.empty(); skip(1)) {
      Frame frame;
      if (peek(FrameType::journal_bytes, frame) && raw(frame.synced) > bad) return true;
    }
    return false;
  }

  bool peek(FrameType type, Frame& frame) const {
    return may_be_frame(rest, type) &&
           read_frame(rest, LogPosition{position}, frame) == FrameState::good;
  }

  void skip(size_t count) {
    rest.remove_prefix(count);
    position += count;
  }

  [[nodiscard]] Error damage() const {
    return {Errc::corrupt, fmt::format("{} is damaged at byte {}", path, position)};
  }
};

}  // namespace

JournalFiles::JournalFiles(Disk& disk, std::string directory, std::string_view prefix)
    : disk_(disk), directory_(std::move(directory)), prefix_(prefix) {}

std::string JournalFiles::path_of(uint64_t begin) const {
  return join(directory_,
              fmt::format("{}{:0{}}{}", prefix_, begin, kJournalNameDigits, kJournalSuffix));
}

Status JournalFiles::list() {
  files_.clear();
  last_.reset();
  id_.clear();
  end_ = disk_bytes_ = 0;
  const auto names = disk_.list(directory_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!name.starts_with(prefix_)) continue;
    uint64_t begin = 0;
    std::from_chars(name.data() + prefix_.size(), name.data() + name.size(), begin);
    if (join(directory_, name) != path_of(begin)) continue;
    const auto file = disk_.open(path_of(begin), Disk::Open::read);
    if (!file && file.error().code == Errc::not_found) continue;  // a running backup has pruned it
    const Result<uint64_t> size = file ? (*file)->size() : Result<uint64_t>(file.error());
    if (!size) return size.error();
    files_.push_back({.begin = begin, .size = *size});
    disk_bytes_ += *size;
    end_ = begin;
  }
  return ok();
}

Status JournalFiles::open() {
  Status listed = list();
  return !listed || empty() ? listed : find_end();
}

Status JournalFiles::find_end() {
  Segment& last = files_.back();
  JournalFileCursor cursor{.path = path_of(last.begin), .offset = last.begin};
  if (Status loaded = cursor.load(disk_, std::min(last.size, 2 * kFileBytesMax)); !loaded)
    return loaded;
  id_ = cursor.id;
  while (cursor.next()) end_ = cursor.offset;
  disk_bytes_ -= last.size - cursor.position;
  last.size = cursor.position;
  const Error damage = cursor.damage();
  return cursor.was_synced() ? Status(damage) : ok();
}

uint64_t JournalFiles::disk_bytes_from(uint64_t offset) const {
  uint64_t bytes = 0;
  for (auto file = files_.rbegin(); file != files_.rend() && file->begin >= offset; ++file)
    bytes += file->size;
  return bytes;
}

void JournalFiles::size_files_for(uint64_t total_bytes) {
  constexpr uint64_t kFiles = 16;
  constexpr uint64_t kFileBytesMin = 4096;
  file_bytes_ = std::clamp(total_bytes / kFiles, kFileBytesMin, kFileBytesMax);
}

// The cut is made durable, so that no frame of a torn tail can reappear behind new ones.
Status JournalFiles::open_last() {
  if (last_) return ok();
  auto file = disk_.open(path_of(files_.back().begin), Disk::Open::write);
  if (!file) return file.error();
  Status done = (*file)->truncate(files_.back().size);
  if (done) done = (*file)->sync();
  if (!done) return done;
  last_ = std::move(file).value();
  synced_ = files_.back().size;
  return ok();
}

Status JournalFiles::sync() {
  if (empty()) return ok();
  Status done = open_last();
  if (done && synced_ < files_.back().size) done = last_->sync();
  if (done) synced_ = files_.back().size;
  return done;
}

Status JournalFiles::start(std::string id, uint64_t offset) {
  if (!empty()) QUORIS_ASSERT(offset == end_);
  const std::string temporary = join(directory_, fmt::format("{}new{}", prefix_, kTemporarySuffix));
  Status done = sync();
  if (done) done = disk_.remove(temporary);
  if (!done) return done;
  auto file = disk_.open(temporary, Disk::Open::create);
  if (!file) return file.error();
  const Result<uint64_t> size = write_journal_frame(
      **file, JournalFileHead{.id = id, .begin = offset}, {.type = FrameType::journal_head});
  if (!size) return size.error();
  done = (*file)->sync();
  if (done) done = disk_.rename(temporary, path_of(offset));
  if (!done) return done;
  if (!empty() && files_.back().begin == offset) {  // it held no bytes, and was replaced
    disk_bytes_ -= files_.back().size;
    files_.pop_back();
  }
  files_.push_back({.begin = offset, .size = *size});
  disk_bytes_ += *size;
  last_.reset();
  id_ = std::move(id);
  end_ = offset;
  return disk_.sync_directory(directory_);
}

Status JournalFiles::append(std::string_view bytes, int64_t time_ms) {
  QUORIS_ASSERT(!empty());
  while (!bytes.empty()) {
    Status ready = files_.back().size >= file_bytes_ ? start(id_, end_) : ok();
    if (ready) ready = open_last();
    if (!ready) return ready;
    const std::string_view part = bytes.substr(0, std::min<uint64_t>(kReadBytes, file_bytes_));
    const Result<uint64_t> size = write_journal_frame(
        *last_, JournalFileBlock{.offset = end_, .time_ms = time_ms, .bytes = part},
        {.type = FrameType::journal_bytes,
         .at = LogPosition{files_.back().size},
         .synced = LogPosition{synced_}});
    if (!size) {
      last_.reset();
      return size.error();
    }
    files_.back().size += *size;
    disk_bytes_ += *size;
    end_ += part.size();
    bytes.remove_prefix(part.size());
  }
  return ok();
}

Status JournalFiles::remove_oldest() {
  if (files_.size() == 1) last_.reset();
  if (Status removed = disk_.remove(path_of(begin())); !removed) return removed;
  disk_bytes_ -= files_.front().size;
  files_.pop_front();
  if (!empty()) return ok();
  // After a power failure, these files must not pass for the history of another id.
  id_.clear();
  return disk_.sync_directory(directory_);
}

Status JournalFiles::shrink_to(uint64_t bytes_max) {
  Status done = ok();
  while (done && disk_bytes_ > bytes_max) done = remove_oldest();
  return done;
}

Status JournalFiles::remove_before(uint64_t offset) {
  Status done = ok();
  while (done && files_.size() > 1 && files_[1].begin <= offset) done = remove_oldest();
  return done;
}

Status JournalFiles::clear() {
  Status done = list();
  while (done && !empty()) done = remove_oldest();
  return done;
}

Status JournalFiles::read(uint64_t offset, const Visitor& visit) {
  constexpr size_t kOverheadMax = 1024;  // of the head and one frame
  if (offset < begin() || offset >= end_) {
    return Error{Errc::not_found,
                 fmt::format("{} has no journal file for offset {}", directory_, offset)};
  }
  Segment& file = *std::prev(std::ranges::upper_bound(files_, offset, {}, &Segment::begin));
  file.positions.emplace(file.begin, 0);
  const auto known = std::prev(file.positions.upper_bound(offset));
  JournalFileCursor cursor{
      .path = path_of(file.begin), .offset = known->first, .position = known->second};
  while (cursor.offset <= offset) {
    const uint64_t before = cursor.position;
    const uint64_t count = std::min<uint64_t>(file.size - before, kReadBytes + kOverheadMax);
    if (count == 0) {
      return Error{Errc::corrupt, cursor.path + " is truncated, or the file after it is missing"};
    }
    if (Status loaded = cursor.load(disk_, count); !loaded) return loaded;
    while (const std::optional<JournalFileBlock> block = cursor.next()) {
      if (cursor.offset <= offset) continue;
      visit(block->bytes.substr(offset - std::min(offset, block->offset)), block->time_ms);
    }
    if (cursor.position == before) return cursor.damage();
    if (cursor.position < file.size) file.positions.emplace(cursor.offset, cursor.position);
  }
  return ok();
}

}  // namespace quoris::persistence
