#include "tools/continuous/reader.h"

#include <fmt/format.h>

#include <deque>
#include <utility>

namespace quoris::tools::continuous {

namespace {

// Reassembles transactions from frames.
class TransactionAssembler {
 public:
  TransactionAssembler(uint64_t offset, const std::function<bool(const StoredTransaction&)>& visit)
      : offset_(offset), visit_(visit) {}

  [[nodiscard]] uint64_t end() const { return offset_ + bytes_.size(); }

  [[nodiscard]] bool wants_more() const { return wants_more_; }

  void add(std::string_view bytes, int64_t time_ms) {
    bytes_ += bytes;
    arrivals_.emplace_back(end(), time_ms);
  }

  // An unfinished transaction is parsed again only when it has doubled, which keeps this linear.
  Status parse(bool is_last) {
    if (!is_last && bytes_.size() < 2 * unfinished_) return ok();
    StoredTransaction found{.commands = {}, .end = offset_};
    const auto parsed = importing::for_each_transaction(bytes_, [&](auto commands, size_t end) {
      while (arrivals_.front().first < offset_ + end) arrivals_.pop_front();
      found = {commands, offset_ + end, arrivals_.front().second};
      wants_more_ = wants_more_ && visit_(found);
    });
    bytes_.erase(0, found.end - offset_);
    offset_ = found.end;
    unfinished_ = bytes_.size();
    if (parsed) return ok();
    return Error{Errc::corrupt, fmt::format("the journal has no command at offset {}", offset_)};
  }

 private:
  uint64_t offset_;
  const std::function<bool(const StoredTransaction&)>& visit_;
  std::string bytes_;
  std::deque<std::pair<uint64_t, int64_t>> arrivals_;  // the frames' ends and times
  size_t unfinished_ = 0;
  bool wants_more_ = true;
};

}  // namespace

Status Reader::open() {
  if (remote != nullptr) return ok();
  if (Status loaded = catalog.load(); !loaded || !catalog.bases.empty()) return loaded;
  return Error{
      Errc::corrupt,
      catalog.directory + " has no base: the first one was interrupted, or is still running"};
}

Result<Archive> Reader::open_base(size_t base) const {
  const std::string path = catalog.path_of(catalog.bases[base]);
  const Result<FileBytes> file = remote != nullptr ? remote->base(base) : map(path);
  if (!file) return file.error();
  Result<Archive> archive = Archive::open(*file);
  if (!archive) {
    if (remote != nullptr && archive.error().code == Errc::corrupt) remote->note_damaged(base);
    return Error{archive.error().code,
                 fmt::format("{}: {}{}", path, archive.error().message,
                             base > 0 && catalog.is_continued(base - 1) && remote == nullptr &&
                                     !catalog.bases[base].is_daily
                                 ? ". Move this file away to replay from the base before it"
                                 : "")};
  }
  if (archive->manifest().stream_offset != catalog.bases[base].offset)
    return Error{Errc::corrupt, path + " was taken at another offset than its name says"};
  return archive;
}

Status Reader::load_users(size_t base, UsersLog& users) const {
  if (remote == nullptr) return users.load(catalog);
  const Result<std::string> text = remote->users_log(base);
  return text ? users.parse(*text) : Status(text.error());
}

Status Reader::scan(size_t base, const std::function<bool(const StoredTransaction&)>& visit) const {
  const Base& from = catalog.bases[base];
  persistence::JournalFiles journal = catalog.journal_of(from.history);
  Status opened = remote != nullptr ? ok() : journal.open();
  if (!opened && opened.error().code != Errc::corrupt) return opened;
  if (opened && remote == nullptr &&
      (journal.empty() || from.offset < journal.begin() || from.offset > journal.end()))
    return Error{Errc::corrupt, "the journal file after " + catalog.path_of(from) + " is missing"};
  const bool is_continued = catalog.is_continued(base);
  const uint64_t last = remote != nullptr ? remote->journal_end() : journal.end();
  const uint64_t end = is_continued ? catalog.bases[base + 1].offset : last;
  TransactionAssembler assembler(from.offset, visit);
  const auto add = [&](std::string_view bytes, int64_t time_ms) {
    assembler.add(bytes.substr(0, end - assembler.end()), time_ms);
  };
  Status read = ok();
  while (read && assembler.wants_more() && assembler.end() < end) {
    read = remote != nullptr ? remote->read_journal(base, assembler.end(), add)
                             : journal.read(assembler.end(), add);
    if (Status parsed = assembler.parse(!read || assembler.end() == end); !parsed) read = parsed;
  }
  if (!assembler.wants_more() || (read && is_continued)) return ok();
  return !opened && assembler.end() >= journal.end() ? opened : read;
}

}  // namespace quoris::tools::continuous
