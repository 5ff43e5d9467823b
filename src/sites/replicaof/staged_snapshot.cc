#include "sites/replicaof/staged_snapshot.h"

#include <algorithm>

namespace quoris::server {

Status StagedSnapshot::add(std::string_view bytes, bool is_last) {
  if (const Status valid = verify(bytes, is_last); !valid) {
    return Error{valid.error().code, "its snapshot can't be read: " + valid.error().message};
  }
  if (!is_stored_) return ok();
  const Status stored = file_.append(bytes);
  if (stored) return ok();
  return Error{stored.error().code, "its snapshot can't be stored: " + stored.error().message};
}

Status StagedSnapshot::verify(std::string_view bytes, bool is_last) {
  using Found = loader::DumpReader::Found;
  input_.add(bytes, is_last);
  while (!is_verified_) {
    const Result<Found> found = verifier_.next();
    if (!found) return found.error();
    if (*found == Found::nothing) return ok();
    is_verified_ = *found == Found::end;
    const loader::DumpKey& key = verifier_.key();
    if (sample_ && !is_verified_ && key.library.empty()) sample_->note_offered(key.db, key.name);
  }
  const size_t trailer = input_.rest().size();
  if (is_last ? trailer == trailer_size_ : trailer <= trailer_size_) return ok();
  return Error{Errc::corrupt, "its end marker is not at its end"};
}

Status StagedSnapshot::read_block(loader::ByteInput& input) {
  const auto count = std::min<uint64_t>(file_.size() - read_, persistence::SpillFile::kBlockBytes);
  std::string block;
  if (Status done = file_.read(read_, count, block); !done) return done;
  read_ += count;
  input.add(block, is_read());
  return ok();
}

}  // namespace quoris::server
