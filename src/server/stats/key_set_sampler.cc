#include "server/stats/key_set_sampler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "base/key_slot.h"

namespace quoris::server {

namespace {

// Returns at most `bytes_max` bytes. They end with a hash of the text if it is longer.
std::string abridged_name(std::string_view text, size_t bytes_max) {
  constexpr size_t kHashDigits = 16;
  if (text.size() <= bytes_max) return std::string(text);
  return fmt::format("{}{:016x}", text.substr(0, bytes_max - kHashDigits),
                     hash_bytes(text, HashSecret{}));
}

std::string sampled_name(std::string_view key) {
  const std::string_view tag = key_slot::hash_tag(key);
  if (tag.size() == key.size()) return abridged_name(key, KeySet::kKeyBytesMax);
  constexpr size_t kTagBytesMax = KeySet::kKeyBytesMax / 2;
  if (key.size() <= KeySet::kKeyBytesMax && tag.size() <= kTagBytesMax) return std::string(key);
  return "{" + abridged_name(tag, kTagBytesMax) + "}";
}

}  // namespace

void KeySet::add(std::string_view key) {
  if (keys.size() == kKeysMax) return;
  std::string name = sampled_name(key);
  size_t bytes = name.size();
  for (const std::string& known : keys) {
    if (known == name) return;
    bytes += known.size();
  }
  if (bytes <= kBytesMax) keys.push_back(std::move(name));
}

bool KeySetSampler::open(uint64_t reader, uint64_t deadline_ms) {
  if (readers_.size() == kReadersMax) return false;
  readers_[reader] = deadline_ms;
  return true;
}

TrafficSample KeySetSampler::close(uint64_t reader) {
  readers_.erase(reader);
  return is_on() ? sample_ : std::exchange(sample_, {});
}

void KeySetSampler::expire(uint64_t now_ms) {
  std::erase_if(readers_, [now_ms](const auto& reader) { return reader.second < now_ms; });
  if (!is_on()) sample_ = {};
}

bool KeySetSampler::draw() { return next_xoshiro(random_) % (sample_.candidates + 1) < kSetsMax; }

void KeySetSampler::count(bool is_candidate) {
  if (!is_on()) return;
  ++sample_.requests;
  if (is_candidate) ++sample_.candidates;
}

void KeySetSampler::add(KeySet set) {
  if (!is_on()) return;
  if (sample_.sets.size() < kSetsMax) return sample_.sets.push_back(std::move(set));
  sample_.sets[next_xoshiro(random_) % kSetsMax] = std::move(set);
}

}  // namespace quoris::server
