#include "server/connection/awaiting_replies.h"

#include <algorithm>
#include <cstdint>

#include "base/assert.h"

namespace quoris::server {

namespace {

// Reads a chain from its front to its end.
class ChainReader {
 public:
  explicit ChainReader(const ByteChain& bytes) { bytes.pieces(pieces_, SIZE_MAX); }

  // Goes on by `count` bytes; they are appended to `out` if it isn't null.
  void take(size_t count, ByteChain* out) {
    while (count > 0) {
      QUORIS_ASSERT(next_ < pieces_.size());
      std::string_view& piece = pieces_[next_];
      const size_t taken = std::min(count, piece.size());
      if (out != nullptr) out->append(piece.substr(0, taken));
      piece.remove_prefix(taken);
      count -= taken;
      if (piece.empty()) ++next_;
    }
  }

 private:
  std::vector<std::string_view> pieces_;
  size_t next_ = 0;
};

}  // namespace

void AwaitingReplies::note(size_t begin, size_t end) {
  if (!empty() && last_.end == begin) {
    last_.end = end;
    ++last_.replies;
    return;
  }
  if (!empty()) earlier_.push_back(last_);
  last_ = {.begin = begin, .end = end, .replies = 1};
}

size_t AwaitingReplies::size() const {
  size_t replies = last_.replies;
  for (const Run& run : earlier_) replies += run.replies;
  return replies;
}

void AwaitingReplies::clear() {
  last_ = {};
  if (!earlier_.empty()) earlier_ = {};  // with its memory
}

ByteChain AwaitingReplies::replaced(const ByteChain& output, std::string_view error) const {
  ByteChain out;
  // Errors look the same in both protocols.
  resp::ReplyWriter writer(out, resp::Protocol::resp2);
  ChainReader reader(output);
  size_t at = 0;
  const auto replace = [&](const Run& run) {
    reader.take(run.begin - at, &out);
    reader.take(run.end - run.begin, nullptr);
    for (size_t i = 0; i < run.replies; ++i) writer.error(error);
    at = run.end;
  };
  for (const Run& run : earlier_) replace(run);
  if (!empty()) replace(last_);
  reader.take(output.size() - at, &out);
  return out;
}

}  // namespace quoris::server
