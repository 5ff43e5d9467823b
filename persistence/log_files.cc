#include "persistence/log_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "base/planted.h"
#include "persistence/log_cursor.h"
#include "persistence/paths.h"

namespace quoris::persistence {

namespace {

constexpr size_t kCopyBytes = size_t{4} << 20;
constexpr uint64_t kZeroSearchBytes = uint64_t{64} << 10;

// Returns the offset behind the last byte before `size` that is not zero.
Result<uint64_t> size_without_zeros(Disk& disk, const std::string& path, uint64_t size) {
  const auto file = disk.open(path, Disk::Open::read);
  if (!file) return file.error();
  const std::string zeros(std::min(size, kZeroSearchBytes), '\0');
  std::string buffer = zeros;
  while (size > 0) {
    const uint64_t wanted = std::min<uint64_t>(size, buffer.size());
    size -= wanted;
    const Result<size_t> read = (*file)->read_at(size, {buffer.data(), wanted});
    if (!read) return read.error();
    const std::string_view bytes(buffer.data(), *read);
    if (!zeros.starts_with(bytes)) return size + bytes.find_last_not_of('\0') + 1;
  }
  return uint64_t{0};
}

// Moves `file.end` before the trailing zeros, except those that belong to a good frame. Zeros with
// other bytes behind them are a hole, and stay. Replaces kAnySalt with the first good frame's salt.
Status drop_trailing_zeros(Disk& disk, const std::string& directory, LogFile& file) {
  const LogPosition begin = file.head.begin;
  const Result<uint64_t> size =
      size_without_zeros(disk, join(directory, file.name), segment_offset(begin, file.end));
  if (!size) return size.error();
  const LogPosition used = begin + (*size - std::min<uint64_t>(*size, kSegmentHeadSize));
  if (used == file.end && file.head.salt != kAnySalt) return ok();
  LogFiles alone;
  alone.directory = directory;
  alone.chain.push_back(file);
  alone.chain.back().end = std::min(file.end, used + kFrameMax);
  file.end = used;
  LogCursor cursor(disk, alone);
  cursor.seek(begin);
  for (LogCursor::Step step{}; step != LogCursor::Step::end && cursor.at() < used;) {
    Frame frame;
    step = cursor.next(frame);
    if (step == LogCursor::Step::frame) {
      file.end = std::max(used, cursor.at());
      if (file.head.salt == kAnySalt) file.head.salt = frame.salt;
    } else if (step == LogCursor::Step::fault) {
      if (QUORIS_PLANTED("log: the first zeros are taken for the end")) {
        file.end = cursor.at();
        break;
      }
      step = cursor.find_good(cursor.at() + 1);
    }
    if (step == LogCursor::Step::failed) return cursor.error();
  }
  return ok();
}

// An unreadable block fails only those who need its file, which may just be retained.
Status drop_trailing_zeros(Disk& disk, LogFiles& files) {
  for (size_t i = 0; i < files.chain.size(); ++i) {
    LogFile& file = files.chain[i];
    const bool is_full =
        i + 1 < files.chain.size() &&
        file.size == segment_offset(file.head.begin, files.chain[i + 1].head.begin);
    if (is_full) continue;
    const LogPosition end = file.end;
    Status dropped = drop_trailing_zeros(disk, files.directory, file);
    if (dropped) continue;
    if (dropped.error().code != Errc::corrupt || i + 1 == files.chain.size()) return dropped;
    file.end = end;
  }
  for (HeadlessFile& file : files.headless) {
    if (file.size <= kSegmentHeadSize) continue;
    LogFile frames = file.as_log_file();
    if (Status dropped = drop_trailing_zeros(disk, files.directory, frames); !dropped) {
      if (dropped.error().code == Errc::corrupt) continue;
      return dropped;
    }
    file.size = segment_offset(file.begin, frames.end);
    if (frames.head.salt != kAnySalt) file.salt = frames.head.salt;
  }
  return ok();
}

// Writes the frames that `to` is to hold to its file `out`, with its salt.
Status copy_frames(Disk& disk, const LogFiles& files, const LogFile& to, File& out) {
  if (to.head.begin == to.end) return ok();
  LogCursor cursor(disk, files);
  cursor.seek(to.head.begin);
  std::string bytes;
  while (cursor.at() < to.end) {
    const LogPosition at = cursor.at();
    Frame frame;
    const LogCursor::Step step = cursor.next(frame);
    if (step == LogCursor::Step::failed) return cursor.error();
    if (step != LogCursor::Step::frame) {
      return Error{Errc::io, join(files.directory, cursor.place(at, {}).file) +
                                 ": the file changed while it was being read"};
    }
    bytes.append(kFrameHeaderSize, '\0').append(frame.payload);
    seal_frame(bytes.data() + bytes.size() - frame.size(), frame.payload.size(),
               {.type = frame.type,
                .part = frame.part,
                .at = at,
                .synced = frame.synced,
                .salt = to.head.salt});
    if (bytes.size() < kCopyBytes && cursor.at() < to.end) continue;
    const std::string_view piece = bytes;
    const uint64_t offset = segment_offset(to.head.begin, cursor.at()) - piece.size();
    if (Status written = out.write_at(offset, {&piece, 1}); !written) return written;
    bytes.clear();
  }
  return ok();
}

// In the order of their sequence: each takes the place of what stands at or past its beginning.
void chain_up(std::vector<LogFile> found, LogFiles& files) {
  std::ranges::sort(found, {}, [](const LogFile& file) { return file.head.sequence; });
  for (LogFile& file : found) {
    while (!files.chain.empty() && files.chain.back().head.begin >= file.head.begin) {
      files.replaced.push_back(std::move(files.chain.back().name));
      files.chain.pop_back();
    }
    if (!files.chain.empty()) {
      LogPosition& end = files.chain.back().end;
      end = std::min(end, file.head.begin);
    }
    files.chain.push_back(std::move(file));
  }
}

// To a file that begins at `from` and takes the place of all that stands there.
Status copy_tail(Disk& disk, LogFiles& files, LogPosition from, LogPosition end) {
  uint64_t sequence = 0;
  for (const LogFile& file : files.chain) sequence = std::max(sequence, file.head.sequence);
  const uint32_t salt = make_salt(mix_bits((sequence << 32) + files.chain.back().head.salt));
  LogFile copy{.head = {.begin = from, .synced = from, .sequence = sequence + 1, .salt = salt},
               .name = segment_name(from),
               .end = end,
               .size = segment_offset(from, end)};
  const std::string path = join(files.directory, kRewrittenSegmentName);
  if (Status removed = disk.remove(path); !removed) return removed;
  const auto out = disk.open(path, Disk::Open::create);
  if (!out) return out.error();
  if (Status begun = write_segment_head(**out, copy.head); !begun) return begun;
  if (Status copied = copy_frames(disk, files, copy, **out); !copied) return copied;
  if (Status durable = (*out)->sync(); !durable) return durable;
  if (Status named = disk.rename(path, join(files.directory, copy.name)); !named) return named;
  // It has taken the place of a file of the same name, if there was one.
  std::erase(files.replaced, copy.name);
  std::erase_if(files.headless, [&](const HeadlessFile& file) { return file.name == copy.name; });
  std::vector<LogFile> found = std::exchange(files.chain, {});
  std::erase_if(found, [from](const LogFile& file) { return file.head.begin == from; });
  found.push_back(std::move(copy));
  chain_up(std::move(found), files);
  return ok();
}

Status cut_off_rest(Disk& disk, const std::string& directory, LogFile& file) {
  const uint64_t size = segment_offset(file.head.begin, file.end);
  if (file.size <= size) return ok();
  const auto opened = disk.open(join(directory, file.name), Disk::Open::write);
  if (!opened) return opened.error();
  file.size = size;
  return (*opened)->truncate(size);
}

}  // namespace

size_t LogFiles::index_of(LogPosition position) const {
  const auto after = std::ranges::upper_bound(chain, position, {},
                                              [](const LogFile& file) { return file.head.begin; });
  QUORIS_ASSERT(after != chain.begin());
  return static_cast<size_t>(after - chain.begin()) - 1;
}

std::vector<LogRange> LogFiles::ranges() const {
  std::vector<LogRange> all;
  all.reserve(chain.size());
  for (const LogFile& file : chain) all.push_back({.begin = file.head.begin, .end = file.end});
  return all;
}

size_t LogFiles::count_before(LogPosition position) const {
  return chain.empty() || position < chain.front().head.begin ? 0 : index_of(position);
}

Result<LogFiles> find_log_files(Disk& disk, const std::string& directory) {
  const Result<std::vector<std::string>> names = disk.list(directory);
  if (!names) return names.error();
  LogFiles files;
  files.directory = directory;
  std::vector<LogFile> found;
  for (const std::string& name : *names) {
    const std::optional<LogPosition> begin = parse_segment_name(name);
    if (!begin) continue;
    const Result<std::unique_ptr<File>> file = disk.open(join(directory, name), Disk::Open::read);
    if (!file) return file.error();
    const Result<uint64_t> size = (*file)->size();
    if (!size) return size.error();
    std::array<char, kSegmentHeadSize> bytes{};
    const Result<size_t> read = (*file)->read_at(0, bytes);
    if (!read && read.error().code != Errc::corrupt) return read.error();
    if (!read) {
      files.headless.push_back(
          {.name = name, .begin = *begin, .size = *size, .problem = read.error().message});
      continue;
    }
    const Result<SegmentHead> head = decode_segment_head({bytes.data(), *read});
    if (!head && head.error().code != Errc::corrupt) {
      return Error{head.error().code, join(directory, name) + ": " + head.error().message};
    }
    if (!head || head->begin != *begin) {
      files.headless.push_back(
          {.name = name,
           .begin = *begin,
           .size = *size,
           .problem = head ? "its header has the wrong position" : head.error().message,
           .is_unfinished = !head && is_unfinished_head({bytes.data(), *read}, *begin)});
    } else {
      found.push_back(
          {.head = *head, .name = name, .end = *begin + (*size - kSegmentHeadSize), .size = *size});
    }
  }
  chain_up(std::move(found), files);
  if (const Status dropped = drop_trailing_zeros(disk, files); !dropped) return dropped.error();
  return files;
}

Status remove_log(Disk& disk, const std::string& directory) {
  const Result<std::vector<std::string>> names = disk.list(directory);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!parse_segment_name(name)) continue;
    if (Status removed = disk.remove(join(directory, name)); !removed) return removed;
  }
  return disk.sync_directory(directory);
}

Status remove_files(Disk& disk, const std::string& directory,
                    std::span<const std::string> snapshots, std::span<const LogRange> segments) {
  std::vector<std::string> names(snapshots.begin(), snapshots.end());
  for (const LogRange& segment : segments) names.push_back(segment_name(segment.begin));
  for (const std::string& name : names) {
    if (Status removed = disk.remove(join(directory, name)); !removed) return removed;
  }
  return disk.sync_directory(directory);
}

uint64_t bytes_past(const LogFiles& files, LogPosition position) {
  uint64_t bytes = 0;
  for (const LogFile& file : files.chain) {
    if (file.end <= position) continue;
    bytes += distance(std::max(position, file.head.begin), file.end);
  }
  for (const HeadlessFile& file : files.headless) {
    if (file.begin >= position) bytes += file.size;
  }
  return bytes;
}

Status settle_log(Disk& disk, LogFiles& files, LogPosition synced, LogPosition end,
                  bool ended_cleanly) {
  const bool may_continue =
      ended_cleanly || QUORIS_PLANTED("log: a segment is continued after an unclean end");
  const bool is_settled =
      files.chain.empty() ||
      (may_continue && files.chain.back().head.salt != 0 && files.chain.back().end <= synced);
  if (!is_settled) {
    if (Status copied = copy_tail(disk, files, synced, end); !copied) {
      static_cast<void>(disk.remove(join(files.directory, kRewrittenSegmentName)));
      if (copied.error().code != Errc::no_space) return copied;
      return Error{
          Errc::no_space,
          fmt::format("{}; rewriting the end of the log at startup needs {} bytes of free space",
                      copied.error().message, segment_offset(synced, end))};
    }
  }
  std::vector<std::string> unneeded = std::exchange(files.replaced, {});
  for (HeadlessFile& file : std::exchange(files.headless, {})) {
    unneeded.push_back(std::move(file.name));
  }
  // Names that the last life could not make durable any more count, too.
  if (Status named = disk.sync_directory(files.directory); !named) return named;
  for (const std::string& name : unneeded) {
    if (Status removed = disk.remove(join(files.directory, name)); !removed) return removed;
  }
  // So that they can't be taken for the log's should a later file get lost.
  for (LogFile& file : files.chain) {
    if (Status cut = cut_off_rest(disk, files.directory, file); !cut) return cut;
  }
  return unneeded.empty() ? ok() : disk.sync_directory(files.directory);
}

}  // namespace quoris::persistence
