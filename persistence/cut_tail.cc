#include "persistence/cut_tail.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "persistence/paths.h"

namespace quoris::persistence {

namespace {

constexpr std::string_view kCutPrefix = "cut-";
constexpr std::string_view kCutSuffix = ".qlog";
constexpr size_t kCutDigits = 20;
constexpr uint64_t kCutCopyBytes = uint64_t{4} << 20;

std::optional<uint64_t> parse_padded(std::string_view digits) {
  if (digits.empty()) return std::nullopt;
  digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size() - 1));
  return parse_uint64(digits);
}

// What holds bytes at or past `end`, as if all heads were good.
std::vector<LogFile> files_past(const LogFiles& files, LogPosition end) {
  std::vector<LogFile> past;
  for (const LogFile& file : files.chain) {
    if (file.end > end) past.push_back(file);
  }
  for (const HeadlessFile& file : files.headless) {
    if (file.begin < end || file.size <= kSegmentHeadSize) continue;
    past.push_back(file.as_log_file());
  }
  return past;
}

// Writes what `from` holds between the beginning and the end of `to` to its place in `out`.
Status copy_log_bytes(Disk& disk, const std::string& directory, const LogFile& from,
                      const LogFile& to, File& out) {
  LogPosition at = std::max(from.head.begin, to.head.begin);
  const LogPosition end = std::min(from.end, to.end);
  if (at >= end) return ok();
  const std::string path = join(directory, from.name);
  const auto in = disk.open(path, Disk::Open::read);
  if (!in) return in.error();
  std::vector<char> buffer(std::min(kCutCopyBytes, distance(at, end)));
  while (at < end) {
    const uint64_t wanted = std::min<uint64_t>(buffer.size(), distance(at, end));
    const Result<size_t> read =
        (*in)->read_at(segment_offset(from.head.begin, at), {buffer.data(), wanted});
    if (!read) return read.error();
    if (*read != wanted)
      return Error{Errc::io, path + ": the file was truncated while it was being read"};
    const std::string_view piece(buffer.data(), wanted);
    Status written = out.write_at(segment_offset(to.head.begin, at), {&piece, 1});
    if (!written) return written;
    at = at + wanted;
  }
  return ok();
}

Status copy_cut(Disk& disk, const std::string& directory, const std::vector<LogFile>& from,
                const LogFile& to, const std::string& path) {
  if (Status removed = disk.remove(path); !removed) return removed;
  const auto out = disk.open(path, Disk::Open::create);
  if (!out) return out.error();
  if (Status begun = write_segment_head(**out, to.head); !begun) return begun;
  for (const LogFile& file : from) {
    if (Status copied = copy_log_bytes(disk, directory, file, to, **out); !copied) return copied;
  }
  return (*out)->sync();
}

}  // namespace

std::string cut_name(const CutFile& file) {
  return fmt::format("{}{:0{}}-{}{}", kCutPrefix, raw(file.begin), kCutDigits, file.number,
                     kCutSuffix);
}

std::optional<CutFile> parse_cut_name(std::string_view name) {
  if (!name.starts_with(kCutPrefix) || !name.ends_with(kCutSuffix)) return std::nullopt;
  const size_t size = name.size() - kCutPrefix.size();
  if (size <= kCutDigits + 1 + kCutSuffix.size()) return std::nullopt;
  name = name.substr(kCutPrefix.size(), size - kCutSuffix.size());
  if (name[kCutDigits] != '-') return std::nullopt;
  const std::optional<uint64_t> begin = parse_padded(name.substr(0, kCutDigits));
  const std::optional<uint64_t> number = parse_uint64(name.substr(kCutDigits + 1));
  if (!begin || !number) return std::nullopt;
  return CutFile{.begin = LogPosition{*begin}, .number = *number};
}

Result<std::vector<CutFile>> find_cut_files(Disk& disk, const std::string& directory) {
  const Result<std::vector<std::string>> names = disk.list(directory);
  if (!names) return names.error();
  std::vector<CutFile> found;
  for (const std::string& name : *names) {
    if (const std::optional<CutFile> file = parse_cut_name(name)) found.push_back(*file);
  }
  std::ranges::sort(found);
  return found;
}

Result<std::string> keep_cut(Disk& disk, const LogFiles& files, LogPosition end) {
  const std::vector<LogFile> past = files_past(files, end);
  if (past.empty()) return std::string();
  const Result<std::vector<CutFile>> there = find_cut_files(disk, files.directory);
  if (!there) return there.error();
  CutFile cut{.begin = end, .number = 1};
  for (const CutFile& each : *there) {
    if (each.begin == end) cut.number = each.number + 1;
  }
  LogFile to{.head = {.begin = end, .synced = end, .sequence = 1, .salt = kAnySalt},
             .name = cut_name(cut)};
  for (const LogFile& file : past) to.end = std::max(to.end, file.end);
  // A reader finds damage, and what follows, not a torn tail again.
  to.head.synced = to.end;
  const std::string path = join(files.directory, kCutSegmentName);
  Status kept = copy_cut(disk, files.directory, past, to, path);
  if (kept) kept = disk.rename(path, join(files.directory, to.name));
  if (!kept) {
    static_cast<void>(disk.remove(path));
    return kept.error();
  }
  for (size_t i = 0; i + kCutFilesMax <= there->size(); ++i) {
    const std::string oldest = join(files.directory, cut_name((*there)[i]));
    if (const Status removed = disk.remove(oldest); !removed) return removed.error();
  }
  if (const Status named = disk.sync_directory(files.directory); !named) return named.error();
  return to.name;
}

}  // namespace quoris::persistence
