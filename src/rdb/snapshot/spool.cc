#include "rdb/snapshot/spool.h"

#include <utility>

#include "base/vector_queue.h"

namespace quoris::rdb {

namespace {

constexpr size_t kSpoolBufferOverhead = 64;
// Encoding short elements takes much longer than copying their bytes.
constexpr size_t kEncodedBytesPerUnit = 32;

}  // namespace

// The content of a queue that is not empty: first the extents, then the buffers.
struct Spool::Chunks {
  struct Extent {
    uint64_t offset = 0;
    size_t size = 0;
  };

  VectorQueue<Extent> extents;
  VectorQueue<Buffers::iterator> buffers;
  Tally memory{sizeof(Chunks)};
};

void Spool::make_room() {
  // After the limit was lowered, each append writes only a part of the excess.
  constexpr int kBuffersAtOnce = 32;
  for (int i = 0; i < kBuffersAtOnce && file_status_ && buffered_ > limits_.buffered;) {
    const Buffer& oldest = buffers_.front();
    file_status_ = file_.append(oldest.bytes);
    if (!file_status_) break;
    oldest.owner->extents.push_back({.offset = file_size_, .size = oldest.bytes.size()});
    oldest.owner->memory += sizeof(Chunks::Extent);
    file_size_ += oldest.bytes.size();
    if (oldest.bytes.size() >= piece_bytes_ / 2) ++i;
    drop_oldest_buffer(*oldest.owner);
  }
  if (!file_status_ && buffered_ > limits_.buffered_without_file) status_ = file_status_;
}

void Spool::drop_oldest_buffer(Chunks& owner) {
  buffered_ -= kSpoolBufferOverhead + owner.buffers.front()->bytes.capacity();
  buffers_.erase(owner.buffers.front());
  owner.buffers.pop_front();
}

Spool::Queue::Queue(Spool& spool) : spool_(&spool) {}

Spool::Queue::~Queue() {
  while (!empty() && !chunks_->buffers.empty()) spool_->drop_oldest_buffer(*chunks_);
}

Spool::Queue::Queue(Queue&& other) noexcept = default;

Spool::Queue& Spool::Queue::operator=(Queue&& other) noexcept {
  std::swap(spool_, other.spool_);
  std::swap(chunks_, other.chunks_);
  return *this;
}

void Spool::Queue::append(std::string_view bytes) {
  Spool& spool = *spool_;
  spool.breath_.work(1 + bytes.size() / kEncodedBytesPerUnit);
  if (bytes.empty() || !spool.status_) return;
  if (empty()) {
    chunks_ = std::make_unique<Chunks>();
    spool.count(chunks_->memory);
  }
  auto& buffers = chunks_->buffers;
  if (buffers.empty() || buffers.back()->bytes.size() + bytes.size() > spool.piece_bytes_) {
    buffers.push_back(spool.buffers_.insert(spool.buffers_.end(), Buffer{.owner = chunks_.get()}));
    spool.buffered_ += kSpoolBufferOverhead + buffers.back()->bytes.capacity();
  }
  std::string& newest = buffers.back()->bytes;
  spool.buffered_ -= newest.capacity();
  newest += bytes;
  spool.buffered_ += newest.capacity();
  spool.make_room();
}

bool Spool::Queue::take(std::string& out) {
  if (empty()) return true;
  if (chunks_->extents.empty()) {
    out += chunks_->buffers.front()->bytes;
    spool_->drop_oldest_buffer(*chunks_);
  } else {
    const Chunks::Extent extent = chunks_->extents.front();
    chunks_->extents.pop_front();
    chunks_->memory -= sizeof extent;
    if (spool_->status_) spool_->status_ = spool_->file_.read(extent.offset, extent.size, out);
  }
  if (chunks_->extents.empty() && chunks_->buffers.empty()) chunks_.reset();
  return empty();
}

}  // namespace quoris::rdb
