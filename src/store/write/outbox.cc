#include "store/write/outbox.h"

#include "base/assert.h"
#include "base/planted.h"

namespace quoris::store {

namespace {

size_t bytes_of(const Mutation& mutation) {
  constexpr size_t kUsualOverhead = 16;
  return kUsualOverhead + mutation.key.size() + mutation.value.size();
}

// A million mutations take 100 MB, which must not stay allocated.
void free_if_large(std::vector<Mutation>& batch) {
  constexpr size_t kKeptMutationsMax = 16'384;
  if (batch.capacity() > kKeptMutationsMax) batch.shrink_to_fit();
}

}  // namespace

void Outbox::set_text_listener(TextListener* listener, std::optional<PartitionLayout> layout) {
  text_listener_ = listener;
  text_.set_layout(layout);
  set_text(listener == nullptr ? nullptr : &text_);
}

void Outbox::hand_on_text() {
  const size_t units = text_.join_units();
  for (size_t i = 0; i < units && text_listener_ != nullptr; ++i) {
    text_listener_->on_text(text_.unit(i));
  }
  if (!keeps_text()) text_.clear();
}

void Outbox::begin() { ++depth_; }

void Outbox::end() {
  QUORIS_ASSERT(depth_ > 0);
  const bool has_text = text_.bytes() > 0 && depth_ == 1;
  if (has_text) hand_on_text();
  const bool is_inner = --depth_ > 0 && !QUORIS_PLANTED("store: a transaction is many batches");
  if (!is_inner && !batch_.empty()) hand_on_batch();
  if (has_text) text_.clear();
}

void Outbox::hand_on_batch() {
  ++batches_;
  breath_.copied(batch_bytes_);
  for (BatchListener* listener : listeners_) {
    listener->on_batch(batch_);
    breath_.copied(batch_bytes_);
  }
  batch_.clear();
  if (batch_bytes_ > kLargeItemBytes) [[unlikely]]
    free_if_large(batch_);
  batch_bytes_ = 0;
  encoding_.reset();
  encoded_body_ = {};
  bytes_.clear();
}

void Outbox::truncate(size_t size) {
  QUORIS_ASSERT(size <= batch_.size());
  for (const Mutation& mutation : open_batch().subspan(size)) batch_bytes_ -= bytes_of(mutation);
  batch_.resize(size);
  if (!batch_.empty()) return;
  bytes_.clear();
  free_if_large(batch_);
}

void Outbox::copy_values_of(DbIndex db) {
  for (Mutation& mutation : batch_) {
    if (mutation.db == db) mutation.value = bytes_.copy(mutation.value);
  }
}

void Outbox::end_turn() {
  QUORIS_ASSERT(depth_ == 0);
  for (BatchListener* listener : listeners_) listener->on_turn_end();
}

void Outbox::emit_borrowed(const Mutation& mutation) {
  QUORIS_ASSERT(depth_ > 0);
  batch_.push_back(mutation);
  batch_bytes_ += bytes_of(mutation);
}

void Outbox::emit_all_borrowed(std::vector<Mutation> mutations) {
  QUORIS_ASSERT(depth_ > 0);
  for (const Mutation& mutation : mutations) batch_bytes_ += bytes_of(mutation);
  if (batch_.empty()) return batch_.swap(mutations);
  batch_.insert(batch_.end(), mutations.begin(), mutations.end());
}

void Outbox::emit(const Mutation& mutation) {
  emit_borrowed(mutation);
  Mutation& kept = batch_.back();
  // The caller's bytes live as long as its call only, the batch until its end.
  kept.key = bytes_.copy(mutation.key);
  if (!is_part_of(lent_, mutation.value)) kept.value = bytes_.copy(mutation.value);
}

}  // namespace quoris::store
