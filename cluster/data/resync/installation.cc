#include "cluster/data/resync/installation.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"

namespace quoris::data {

namespace {

constexpr uint64_t kPromise = 0;

}  // namespace

// Splits the mutations into batches, because a large value may exceed the 4 GB limit of a record.
void StagedBatches::add(std::span<const store::Mutation> mutations) {
  while (!mutations.empty()) {
    if (batches_.empty() || batches_.back().size() >= batch_bytes_) {
      batches_.emplace_back();
      encoder_.restart();
    }
    std::string& batch = batches_.back();
    const size_t before = batch.size();
    size_t count = 0;
    size_t room = 0;
    while (count < mutations.size() && before + room < batch_bytes_) {
      room += persistence::MutationEncoder::size_max(mutations.subspan(count++, 1));
    }
    batch.resize(before + room);
    const char* const end = encoder_.encode(mutations.first(count), batch.data() + before);
    batch.resize(static_cast<size_t>(end - batch.data()));
    bytes_ += batch.size() - before;
    mutations = mutations.subspan(count);
  }
}

Installation::Installation(ReplicaStore& replica_store, PartitionIndex index, ReplicaState target,
                           std::vector<std::string> batches)
    : replica_store_(replica_store),
      index_(index),
      promise_({.target = std::move(target), .notes = batches.size()}),
      batches_(std::move(batches)) {
  for (const std::string& batch : batches_) bytes_ += batch.size();
}

Installation::State Installation::step(ReplicaState& state, int64_t now_ms) {
  replica_store_.begin();
  State progress = State::going_on;
  if (is_promised_) {
    progress = install_note(state, now_ms);
  } else {
    progress = write_note(state, now_ms);
  }
  replica_store_.end();
  return progress;
}

Installation::State Installation::write_note(ReplicaState& state, int64_t now_ms) {
  const std::string batch = std::exchange(batches_[written_], {});
  if (!replica_store_.keep_note(index_, written_ + 1, batch, now_ms)) {
    drop_notes(1, written_);
    return State::failed;
  }
  if (++written_ < promise_.notes) return State::going_on;
  keep_promise(now_ms);
  state.lose(Completeness::partial, state.position);
  replica_store_.keep(index_, state, now_ms);
  is_promised_ = true;
  return State::going_on;
}

void Installation::keep_promise(int64_t now_ms) {
  const bool is_kept = replica_store_.keep_note(index_, kPromise, encode_fields(promise_), now_ms);
  QUORIS_ASSERT(is_kept);
}

Installation::State Installation::install_note(ReplicaState& state, int64_t now_ms) {
  const std::optional<std::string> batch = replica_store_.note(index_, installed_ + 1);
  const bool is_good = batch && replica_store_.apply(index_, *batch);
  if (!is_good) {
    drop_notes(installed_ + 1, promise_.notes);
    replica_store_.drop_note(index_, kPromise);
    replica_store_.keep(index_, state, now_ms);
    return State::failed;
  }
  replica_store_.drop_note(index_, ++installed_);
  bytes_ -= std::min(bytes_, batch->size());
  const bool is_through = installed_ == promise_.notes;
  if (is_through) {
    replica_store_.drop_note(index_, kPromise);
    state = promise_.target;
  }
  replica_store_.keep(index_, state, now_ms);
  return is_through ? State::through : State::going_on;
}

void Installation::drop_notes(uint64_t from, uint64_t until) {
  for (uint64_t number = from; number <= until; ++number) replica_store_.drop_note(index_, number);
}

void Installation::promise(const ReplicaState& target, int64_t now_ms) {
  promise_.target = target;
  replica_store_.begin();
  keep_promise(now_ms);
  replica_store_.end();
}

void Installation::abandon() {
  replica_store_.begin();
  drop_notes(installed_ + 1, is_promised_ ? promise_.notes : written_);
  if (is_promised_) replica_store_.drop_note(index_, kPromise);
  replica_store_.end();
}

std::unique_ptr<Installation> Installation::find(ReplicaStore& replica_store,
                                                 PartitionIndex index) {
  const std::optional<std::string> note = replica_store.note(index, kPromise);
  const auto promise = note ? decode_fields<Promise>(*note) : std::nullopt;
  auto found = std::make_unique<Installation>(replica_store, index, ReplicaState(),
                                              std::vector<std::string>());
  found->is_promised_ = note.has_value();
  if (promise && is_valid(promise->target)) {
    found->promise_ = *promise;
    while (found->installed_ < promise->notes &&
           !replica_store.note(index, found->installed_ + 1)) {
      ++found->installed_;
    }
    return found;
  }
  while (replica_store.note(index, found->written_ + 1)) ++found->written_;
  found->promise_.notes = found->written_;
  if (note || found->written_ > 0) found->abandon();
  return nullptr;
}

}  // namespace quoris::data
