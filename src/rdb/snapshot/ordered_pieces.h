// OrderedPieces: the unread part of a value whose elements must be written in order.
//
// Each piece is a range of the live value until it is saved, and its encoded bytes from then on.
// A Range has empty(), and encode() shortens it from the front.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include "base/tally.h"
#include "base/vector_queue.h"
#include "rdb/snapshot/spool.h"
#include "store/entry.h"

namespace quoris::rdb {

// Returns how many of a value's `units`, which take `bytes` together, belong into one piece. A
// change may visit all pieces, so a very large value gets larger pieces instead of more.
[[nodiscard]] inline size_t units_per_piece(size_t units, size_t bytes, const Spool& spool) {
  constexpr size_t kPiecesMax = 1024;
  const size_t pieces = std::min(bytes / spool.piece_bytes() + 1, kPiecesMax);
  return std::max<size_t>((units + pieces - 1) / pieces, 1);
}

template <class Range>
class OrderedPieces {
 public:
  struct Piece {
    Range range;
    Spool::Queue saved;
  };

  // Appends about Spool::piece_bytes() from the front of a range that is not empty.
  using Encode = std::function<void(const store::Entry&, Range&, std::string&)>;

  OrderedPieces(Spool& spool, Encode encode) : spool_(spool), encode_(std::move(encode)) {
    spool.count(memory_);
  }

  [[nodiscard]] Piece* begin() { return pieces_.begin(); }

  [[nodiscard]] Piece* end() { return pieces_.end(); }

  [[nodiscard]] bool empty() const { return pieces_.empty(); }

  // Returns the new piece. All pieces may move.
  Piece* insert(const Piece* before, const Range& range) {
    const auto index = before - begin();
    pieces_.insert(before, {.range = range, .saved = Spool::Queue(spool_)});
    memory_ += sizeof(Piece);
    return begin() + index;
  }

  void add(const Range& range) { insert(end(), range); }

  void save(const store::Entry& entry, Piece& piece) {
    for (std::string bytes; !piece.range.empty(); bytes.clear()) {
      encode_(entry, piece.range, bytes);
      piece.saved.append(bytes);
    }
  }

  // As ValueEncoder::read().
  bool read(const store::Entry& entry, std::string& out) {
    if (empty()) return true;
    Piece& piece = pieces_.front();
    if (!piece.range.empty()) encode_(entry, piece.range, out);
    if (piece.range.empty() && piece.saved.take(out)) {
      pieces_.pop_front();
      memory_ -= sizeof(Piece);
    }
    return empty();
  }

 private:
  Spool& spool_;
  Encode encode_;
  VectorQueue<Piece> pieces_;
  Tally memory_;
};

}  // namespace quoris::rdb
