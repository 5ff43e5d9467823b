#include "cluster/data/staging/staged_batches.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace quoris::data {

namespace {

// Keys arrive in hash order, in which a growing table takes some microseconds for each.
constexpr size_t kStagedMutationsMax = 2'048;

// Returns the leading mutations that have the same key and version.
std::span<const store::Mutation> first_staged_write(std::span<const store::Mutation> mutations) {
  const auto end = std::ranges::find_if(mutations, [&](const store::Mutation& one) {
    return one.version != mutations.front().version || one.key != mutations.front().key;
  });
  return {mutations.begin(), end};
}

}  // namespace

Status StagedBatches::add(StagedKind kind, std::span<const store::Mutation> mutations) {
  size_t batch_bytes = std::min(area_.parts().resyncs.bytes_at_once, area_.limit());
  // Many resyncs at once would exceed the limit with their open batches alone.
  if (area_.memory() > area_.limit()) batch_bytes /= 4;
  OpenBatch& batch = open(kind);
  while (!mutations.empty()) {
    if (batch.bytes.size() >= batch_bytes || batch.mutations >= kStagedMutationsMax) {
      if (Status closed = close(); !closed) return closed;
    }
    const std::span<const store::Mutation> write = first_staged_write(mutations);
    mutations = mutations.subspan(write.size());
    const size_t before = batch.bytes.size();
    batch.bytes.resize(before + persistence::MutationEncoder::size_max(write));
    const char* const end = batch.encoder.encode(write, batch.bytes.data() + before);
    batch.bytes.resize(static_cast<size_t>(end - batch.bytes.data()));
    batch.mutations += write.size();
    memory_ += batch.bytes.size() - before;
  }
  return batch.bytes.size() > area_.limit() / 4 ? close() : ok();
}

std::string StagedBatches::take_open(StagedKind kind) {
  memory_ -= open(kind).bytes.size();
  return std::exchange(open(kind), {}).bytes;
}

Status StagedBatches::close() {
  for (const StagedKind kind : {StagedKind::removals, StagedKind::writes}) {
    if (open(kind).bytes.empty()) continue;
    if (kind == StagedKind::removals && !writes_.bytes.empty() &&
        QUORIS_PLANTED("data: staged writes overtake removals")) {
      continue;
    }
    if (Status pushed = queue_.push(take_open(kind)); !pushed) return pushed;
    kinds_.push_back(kind);
  }
  return ok();
}

Result<StagedBatch> StagedBatches::pop() {
  if (queue_.size() == 0) {
    const StagedKind kind = removals_.bytes.empty() ? StagedKind::writes : StagedKind::removals;
    return StagedBatch{.kind = kind, .bytes = take_open(kind)};
  }
  const StagedKind kind = kinds_.front();
  kinds_.pop_front();
  Result<std::string> batch = queue_.pop();
  if (!batch) return batch.error();
  return StagedBatch{.kind = kind, .bytes = std::move(batch).value()};
}

Result<StagedBatch> StagedBatches::at(size_t index) const {
  Result<std::string> batch = queue_.peek(index);
  if (!batch) return batch.error();
  return StagedBatch{.kind = kinds_[index], .bytes = std::move(batch).value()};
}

Result<std::vector<std::string>> StagedBatches::peek(size_t bytes) const {
  std::vector<std::string> batches;
  size_t found = 0;
  for (size_t i = 0; i < queue_.size(); ++i) {
    Result<std::string> batch = queue_.peek(i);
    if (!batch) return batch.error();
    found += batches.emplace_back(std::move(batch).value()).size();
    if (found >= bytes) return batches;
  }
  for (const OpenBatch* const batch : {&removals_, &writes_}) {
    if (!batch->bytes.empty()) batches.push_back(batch->bytes);
  }
  return batches;
}

}  // namespace quoris::data
