// TrackedKeys: which connections have read which keys, and may keep their values.
//
// There is no index by connection, so closed connections are removed by an incremental sweep.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/env.h"
#include "base/hash.h"
#include "base/ids.h"

namespace quoris::server {

class TrackedKeys {
 public:
  explicit TrackedKeys(HashSecret secret) : keys_(0, Hash{secret}) {}

  void add(std::string_view key, SessionId reader);

  // Forgets the key. Returns who has read it, in the order of their numbers.
  [[nodiscard]] std::vector<SessionId> take(std::string_view key);

  // Some key. REQUIRES: there is one.
  [[nodiscard]] std::string_view any(Rng& rng) const;

  [[nodiscard]] size_t keys() const { return keys_.size(); }

  // Pairs of a key and a connection.
  [[nodiscard]] size_t items() const { return items_; }

  [[nodiscard]] size_t memory() const {
    return entry_bytes_ + (keys_.bucket_count() + places_.capacity()) * sizeof(void*);
  }

  // Makes sweep() pass over all keys once more.
  void note_closed() { needs_sweep_ = true; }

  // Removes closed connections. It checks about `items` items, plus two for each that was added
  // since the last call, so that it keeps up with any load.
  void sweep(size_t items, const std::function<bool(SessionId)>& is_closed);

  void clear();

 private:
  struct Hash {
    using is_transparent = void;

    size_t operator()(std::string_view key) const { return hash_bytes(key, secret); }

    HashSecret secret;
  };

  struct Readers {
    std::vector<SessionId> sessions;  // ascending
    size_t place = 0;                 // in places_
  };

  using Keys = std::unordered_map<std::string, Readers, Hash, std::equal_to<>>;

  [[nodiscard]] static size_t memory_of(const Keys::value_type& entry);

  Keys keys_;
  std::vector<Keys::value_type*> places_;  // so that one can be drawn
  size_t items_ = 0;
  size_t entry_bytes_ = 0;
  size_t added_ = 0;  // items since the last sweep()
  int64_t sweep_credit_ = 0;
  size_t unswept_ = 0;        // the current pass has yet to check the places below this one
  bool needs_sweep_ = false;  // a connection has closed since that pass began
};

}  // namespace quoris::server
