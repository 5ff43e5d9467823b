#include "rdb/file_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace quoris::rdb {

void FileStream::add(std::string_view bytes) {
  // What is used goes when it is most of what there is: so each byte is moved about once.
  if (begin_ > bytes_.size() / 2) bytes_.erase(0, std::exchange(begin_, 0));
  bytes_ += bytes;
}

Result<FileStream::Found> FileStream::next(FileKey& key, bool all_there) {
  const std::string_view there = rest();
  if (there.size() < wanted_ && !all_there) return Found::nothing;
  if (!reader_) {
    if (there.size() < kFileHeaderBytes) return want(kFileHeaderBytes, all_there);
    if (!is_file(there)) return Error{Errc::corrupt, "it has no RDB header"};
    reader_.emplace(there);
  } else {
    reader_->go_on(there);
  }
  const Result<bool> found = reader_->next(key);
  begin_ += reader_->done();
  if (found) {
    wanted_ = 0;
    return *found ? Found::key : Found::end;
  }
  if (reader_->missing() == 0 || all_there) return found.error();
  // A large collection says how many elements it has, not how many bytes: to look at it again for
  // each few that come would take for ever.
  const uint64_t size = rest().size();
  return want(std::max(size + reader_->missing(), size + size / 4), all_there);
}

Result<FileStream::Found> FileStream::want(uint64_t size, bool all_there) {
  if (all_there) return Error{Errc::corrupt, "it is truncated"};
  if (size > key_max_) {
    return Error{Errc::limit_exceeded, fmt::format("a key and its value take {} bytes or more, and "
                                                   "client-query-buffer-limit allows {}",
                                                   size, key_max_)};
  }
  wanted_ = size;
  return Found::nothing;
}

}  // namespace quoris::rdb
