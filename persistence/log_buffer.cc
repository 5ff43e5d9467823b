#include "persistence/log_buffer.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace quoris::persistence {

class LogBuffer::Chunk {
 public:
  // Not std::string or make_unique: they would write zeros over it first.
  explicit Chunk(size_t capacity) : data_(new char[capacity]), capacity_(capacity) {}

  // A read-only chunk, whose bytes are a part of `owner`.
  Chunk(SharedBytes owner, std::string_view part)
      : owner_(std::move(owner)), shared_(part.data()), capacity_(part.size()) {}

  [[nodiscard]] bool is_reusable() const { return capacity_ == kChunkBytes && owner_ == nullptr; }

  [[nodiscard]] char* data() { return data_.get(); }

  [[nodiscard]] char* limit() { return data_.get() + capacity_; }

  [[nodiscard]] size_t capacity() const { return capacity_; }

  void begin_at(LogPosition position) {
    begin_ = position;
    size_ = 0;
  }

  void grow(size_t bytes) { size_ += bytes; }

  [[nodiscard]] LogPosition begin() const { return begin_; }

  [[nodiscard]] LogPosition end() const { return begin_ + size_; }

  // REQUIRES: begin() <= from <= to <= end().
  [[nodiscard]] std::string_view view(LogPosition from, LogPosition to) const {
    return {(owner_ != nullptr ? shared_ : data_.get()) + distance(begin_, from),
            distance(from, to)};
  }

 private:
  std::unique_ptr<char[]> data_;
  SharedBytes owner_;
  const char* shared_ = nullptr;
  size_t capacity_;
  LogPosition begin_{0};
  size_t size_ = 0;  // sealed
};

std::string_view LogBuffer::append(std::span<const store::Mutation> batch) {
  const size_t size_max = MutationEncoder::size_max(batch);
  if (size_max > kFramePayloadMax) {
    append_shared(encode_shared(batch));
    return {};
  }
  const bool fits = frame_ != nullptr && room() >= size_max &&
                    static_cast<size_t>(write_ - frame_) + size_max <= kFrameMax;
  if (!fits) begin_frame(size_max);
  write_ = encoder_.encode(batch, write_);
  return encoder_.last_body();
}

// Each frame becomes two chunks: its header, and a view of its part of the payload.
void LogBuffer::append_shared(const SharedBytes& payload) {
  if (frame_ != nullptr) seal_open_frame();
  write_ = limit_ = nullptr;
  Chunk frame(kFrameMax);  // the checksum needs the header and the payload in one piece
  for (size_t offset = 0; offset < payload->size(); offset += kFramePayloadMax) {
    if (offset > 0) breathe_in_copy();
    const std::string_view part = std::string_view(*payload).substr(offset, kFramePayloadMax);
    part.copy(frame.data() + kFrameHeaderSize, part.size());
    seal_frame(frame.data(), part.size(),
               {.part = {.begins_earlier = offset > 0,
                         .continues = offset + part.size() < payload->size()},
                .at = sealed_,
                .synced = synced_,
                .salt = salts_.back().value});
    auto header = std::make_shared<Chunk>(kFrameHeaderSize);
    std::memcpy(header->data(), frame.data(), kFrameHeaderSize);
    add_sealed(std::move(header));
    add_sealed(std::make_shared<Chunk>(payload, part));
  }
  said_ = synced_;
  batches_end_ = sealed_;
  while (!largest_.empty() && largest_.back().bytes <= payload->size()) largest_.pop_back();
  largest_.push_back({.end = sealed_, .bytes = payload->size()});
}

void LogBuffer::add_sealed(ChunkPtr chunk) {
  chunk->begin_at(sealed_);
  chunk->grow(chunk->capacity());
  sealed_ = chunk->end();
  memory_ += chunk->capacity();
  chunks_.push_back(std::move(chunk));
}

void LogBuffer::finish_turn(LogPosition synced) {
  synced_ = synced;
  if (frame_ != nullptr) seal_open_frame();
}

void LogBuffer::mark(LogPosition synced) {
  QUORIS_ASSERT(frame_ == nullptr);
  const LogPosition batches_end = batches_end_;
  begin_frame(0);
  finish_turn(synced);
  batches_end_ = batches_end;
}

// A header never spans two chunks, and never lies in a shared one.
void LogBuffer::set_salt(LogPosition from, uint32_t salt) {
  QUORIS_ASSERT(released_ <= from && from <= sealed_);
  LogPosition at = from;
  size_t old = 0;
  for (const ChunkPtr& chunk : chunks_) {
    while (at < chunk->end()) {
      while (old + 1 < salts_.size() && salts_[old + 1].from <= at) ++old;
      at = at + resalt_frame(chunk->data() + distance(chunk->begin(), at), salts_[old].value, salt);
    }
  }
  QUORIS_ASSERT(at == sealed_);
  std::erase_if(salts_, [from](const Salt& each) { return each.from >= from; });
  salts_.push_back({.from = from, .value = salt});
}

void LogBuffer::begin_frame(size_t room_wanted) {
  if (frame_ != nullptr) seal_open_frame();
  const size_t wanted = kFrameHeaderSize + room_wanted;
  if (room() < wanted) add_chunk(std::max(kChunkBytes, wanted));
  frame_ = write_;
  write_ += kFrameHeaderSize;
  encoder_.restart();
}

void LogBuffer::add_chunk(size_t capacity) {
  ChunkPtr chunk;
  if (capacity == kChunkBytes && !spare_.empty()) {
    chunk = std::move(spare_.back());
    spare_.pop_back();
  } else {
    chunk = std::make_shared<Chunk>(capacity);
    memory_ += capacity;
  }
  chunk->begin_at(sealed_);
  write_ = chunk->data();
  limit_ = chunk->limit();
  chunks_.push_back(std::move(chunk));
}

void LogBuffer::seal_open_frame() {
  const auto payload = static_cast<size_t>(write_ - frame_) - kFrameHeaderSize;
  seal_frame(frame_, payload, {.at = sealed_, .synced = synced_, .salt = salts_.back().value});
  const auto size = static_cast<size_t>(write_ - frame_);
  chunks_.back()->grow(size);
  sealed_ = sealed_ + size;
  said_ = synced_;
  batches_end_ = sealed_;
  frame_ = nullptr;
}

void LogBuffer::pieces(LogPosition from, LogPosition to, Pieces& out) const {
  QUORIS_ASSERT(released_ <= from && from <= to && to <= sealed_);
  out.views.clear();
  out.chunks.clear();
  for (auto chunk = chunks_.rbegin(); chunk != chunks_.rend() && (*chunk)->end() > from; ++chunk) {
    if ((*chunk)->begin() >= std::min(to, (*chunk)->end())) continue;
    out.views.push_back(
        (*chunk)->view(std::max(from, (*chunk)->begin()), std::min(to, (*chunk)->end())));
    out.chunks.push_back(*chunk);
  }
  std::reverse(out.views.begin(), out.views.end());
}

void LogBuffer::release(LogPosition to) {
  QUORIS_ASSERT(released_ <= to && to <= sealed_);
  released_ = to;
  while (salts_.size() > 1 && salts_[1].from <= to) salts_.erase(salts_.begin());
  while (!largest_.empty() && largest_.front().end <= to) largest_.pop_front();
  while (!chunks_.empty() && chunks_.front()->end() <= to) {
    ChunkPtr& front = chunks_.front();
    const bool is_last = chunks_.size() == 1;
    if (is_last && frame_ != nullptr) return;
    if (is_last && front.use_count() == 1 && front->is_reusable()) {
      // Nobody looks at it any more: begin it again.
      front->begin_at(sealed_);
      write_ = front->data();
      return;
    }
    if (is_last) write_ = limit_ = nullptr;
    drop_first_chunk();
  }
}

void LogBuffer::drop_first_chunk() {
  ChunkPtr& front = chunks_.front();
  if (front.use_count() == 1 && front->is_reusable() && spare_.size() < kSpareMax) {
    spare_.push_back(std::move(front));
  } else {
    memory_ -= front->capacity();
  }
  chunks_.pop_front();
}

}  // namespace quoris::persistence
