// KeySetSampler: a uniform sample of which keys the requests use together.
//
// It is off unless it has a reader. Requests on one key are only counted, so they can't crowd the
// others out. Readers that overlap share one sample, which is freed when the last one leaves.
// Pure. Source: Vitter, "Random Sampling with a Reservoir" (1985), algorithm R.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/xoshiro.h"

namespace quoris::server {

// The first distinct keys of one command, script or MULTI.
struct KeySet {
  static constexpr size_t kKeysMax = 32;
  static constexpr size_t kKeyBytesMax = 128;
  // With kSetsMax, this keeps a sample within one frame between nodes.
  static constexpr size_t kBytesMax = 1'536;

  std::vector<std::string> keys{};
  bool is_splittable = false;  // a command such as MGET, whose keys need not be related
  bool is_unplaced = false;    // it needs the sequencer wherever its keys are

  // A long key is shortened. It stays distinct, and keeps its hash tag or else its beginning.
  void add(std::string_view key);

  static constexpr FieldList<&KeySet::keys, &KeySet::is_splittable, &KeySet::is_unplaced> kFields{};
};

struct TrafficSample {
  uint64_t requests = 0;
  uint64_t candidates = 0;     // the requests that may have several keys
  std::vector<KeySet> sets{};  // of some candidates

  static constexpr FieldList<&TrafficSample::requests, &TrafficSample::candidates,
                             &TrafficSample::sets>
      kFields{};
};

class KeySetSampler {
 public:
  // More sets show rarer requests. A share that is found from these is off by up to 4 points.
  static constexpr size_t kSetsMax = 512;
  static constexpr size_t kReadersMax = 64;

  [[nodiscard]] bool is_on() const { return !readers_.empty(); }

  // Samples for `reader` until close(), or until expire() sees `deadline_ms` pass. Returns false if
  // there are too many readers.
  [[nodiscard]] bool open(uint64_t reader, uint64_t deadline_ms);

  [[nodiscard]] bool is_open(uint64_t reader) const { return readers_.contains(reader); }

  [[nodiscard]] TrafficSample close(uint64_t reader);
  void expire(uint64_t now_ms);

  // Returns true if the keys of the next candidate should be passed to add().
  [[nodiscard]] bool draw();
  // These do nothing while the sampler is off.
  void count(bool is_candidate);
  void add(KeySet set);

 private:
  std::map<uint64_t, uint64_t> readers_;  // with their deadlines
  TrafficSample sample_;
  XoshiroState random_ = {0x9E3779B97F4A7C15, 0xBF58476D1CE4E5B9, 0x94D049BB133111EB, 1};
};

}  // namespace quoris::server
