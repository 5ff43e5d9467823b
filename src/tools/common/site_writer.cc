#include "tools/common/site_writer.h"

#include <algorithm>
#include <utility>

namespace quoris::tools {

namespace {

Status drop_keys_on_failure(KeyWriter& writer, Status done) {
  if (!done) writer.take_unwritten([](SourceKey&&, uint64_t) {});
  return done;
}

}  // namespace

KeyWriter& SiteWriter::writer_of(Client& node) {
  const auto [at, is_new] = writers_.try_emplace(&node, node);
  if (is_new && left_out_ != nullptr) at->second.skip_refused_keys(*left_out_);
  return at->second;
}

Status SiteWriter::put(SourceKey&& key, uint64_t index) {
  if (!site_.is_redis_cluster()) {
    KeyWriter& writer = writer_of(site_.owner_of(key.name));
    return drop_keys_on_failure(writer, writer.put(std::move(key), index));
  }
  // A large value can be read only during this call.
  const bool is_large = !key.outline.is_whole;
  if (is_large) {
    if (Status settled = settle(); !settled) return settled;
  }
  queued_bytes_ += key.name.size() + key.bytes.size();
  std::string name = key.name;
  queue_.push_back({.name = std::move(name), .index = index, .key = std::move(key)});
  const bool is_full =
      queue_.size() >= KeyWriter::kKeysMax || queued_bytes_ >= KeyWriter::kBytesMax;
  return is_large || is_full ? settle() : ok();
}

Status SiteWriter::settle() {
  if (!site_.is_redis_cluster()) {
    KeyWriter& writer = writer_of(site_.owner_of({}));
    return drop_keys_on_failure(writer, writer.settle());
  }
  std::vector<std::string_view> names;
  names.reserve(queue_.size());
  for (const Queued& queued : queue_) names.push_back(queued.name);
  Status done = site_.for_each_shard(names, [this](Client& node, std::span<const size_t> own) {
    return write_shard(writer_of(node), own);
  });
  queue_.clear();
  queued_bytes_ = 0;
  return done;
}

Status SiteWriter::write_shard(KeyWriter& writer, std::span<const size_t> positions) {
  Status done = ok();
  for (const size_t i : positions) {
    Queued& queued = queue_[i];
    if (done && queued.key) done = writer.put(*std::exchange(queued.key, {}), queued.index);
  }
  if (done) done = writer.settle();
  writer.take_unwritten([this](SourceKey&& key, uint64_t index) {
    std::ranges::lower_bound(queue_, index, {}, &Queued::index)->key = std::move(key);
  });
  return done;
}

uint64_t SiteWriter::written() const {
  uint64_t keys = 0;
  for (const auto& each : writers_) keys += each.second.written();
  return keys;
}

bool SiteWriter::has_skipped(uint64_t index) const {
  return std::ranges::any_of(writers_,
                             [index](const auto& each) { return each.second.has_skipped(index); });
}

}  // namespace quoris::tools
