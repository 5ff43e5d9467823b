#include "server/interop/replicaof/staged_snapshot.h"

#include <algorithm>

namespace quoris::server {

Status StagedSnapshot::add(std::string_view bytes, bool is_last) {
  if (const Status valid = verify(bytes, is_last); !valid) {
    return Error{valid.error().code, "its snapshot can't be read: " + valid.error().message};
  }
  const Status stored = file_.append(bytes);
  if (stored) return ok();
  return Error{stored.error().code, "its snapshot can't be stored: " + stored.error().message};
}

Status StagedSnapshot::verify(std::string_view bytes, bool is_last) {
  if (verifier_) {
    verifier_->add(bytes);
  } else {
    trailer_seen_ += bytes.size();
  }
  while (verifier_) {
    rdb::FileKey key;
    const auto found = verifier_->next(key, is_last);
    if (!found) return found.error();
    if (*found == rdb::FileStream::Found::nothing) return ok();
    if (*found == rdb::FileStream::Found::key) continue;
    trailer_seen_ = verifier_->rest().size();
    verifier_.reset();
  }
  if (is_last ? trailer_seen_ == trailer_size_ : trailer_seen_ <= trailer_size_) return ok();
  return Error{Errc::corrupt, "its end marker is not at its end"};
}

Status StagedSnapshot::read_block(rdb::FileStream& loader) {
  const auto count = std::min<uint64_t>(file_.size() - read_, persistence::SpillFile::kBlockBytes);
  std::string block;
  if (Status done = file_.read(read_, count, block); !done) return done;
  read_ += count;
  loader.add(block);
  return ok();
}

}  // namespace quoris::server
