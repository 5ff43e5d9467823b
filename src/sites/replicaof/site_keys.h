// Whether a site has keys, which a full sync would replace, and whether a snapshot has them too.
#pragma once

#include <cstdint>
#include <string_view>
#include <unordered_set>

#include "base/ids.h"

namespace quoris::server {

class Runtime;
class Storage;

// Returns true if this node stores a key of a client.
[[nodiscard]] bool holds_keys(Storage& storage);

// Returns true if another member that is up has last reported keys. The reports lag by seconds.
[[nodiscard]] bool do_peers_report_keys(Runtime& runtime);

// Some of the site's keys that have not expired, to be looked for in a snapshot. A node that stores
// no keys compares the snapshot's number of keys with the other members' reports instead.
class KeySample {
 public:
  KeySample(Runtime& runtime, Storage& storage);

  [[nodiscard]] bool is_empty() const { return sampled_ == 0 && reported_ == 0; }

  // Called for each key of the snapshot.
  void note_offered(DbIndex db, std::string_view key);

  // Returns true if the snapshot lacks more than half of the site's keys.
  [[nodiscard]] bool are_most_missing() const;

 private:
  std::unordered_set<uint64_t> missing_;  // hashes of the sampled keys that were not offered
  uint64_t sampled_ = 0;
  uint64_t reported_ = 0;
  uint64_t offered_ = 0;
};

}  // namespace quoris::server
