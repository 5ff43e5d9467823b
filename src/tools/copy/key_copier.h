// KeyCopier: makes named keys of the target equal to the source's, as they are now.
//
// Each call may be repeated, and needs no order between keys. The caller removes a key's mark
// before the call, so a change during the call marks the key again.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/common/site_writer.h"
#include "tools/copy/side.h"
#include "tools/verify/comparison.h"

namespace quoris::tools::copying {

// Work that has taken some time is not repeated for this many times as long.
inline constexpr uint64_t kRestFactor = 20;

class KeyCopier {
 public:
  struct HotKey {
    std::string name;
    uint64_t cost_us = 0;
  };

  KeyCopier(Side& source, Side& target) : source_(source), target_(target) {}

  // Replaces or deletes the keys. A large key that is resting is only marked.
  [[nodiscard]] Status copy(DbIndex db, std::span<const std::string> names);

  // Compares the keys, copies those that differ, and returns those differences. Until finish(), it
  // skips keys that are marked at the source.
  [[nodiscard]] Result<std::vector<Difference>> repair(DbIndex db,
                                                       std::span<const std::string> names);

  // Removes the names of strings that have the same length on both sides.
  [[nodiscard]] Status keep_other_lengths(DbIndex db, Names& names);

  // From now on no key rests, and each written key is marked at the target, to be read back.
  void finish() { is_finishing_ = true; }

  // Returns the large keys that wait to be copied again, the costliest first.
  [[nodiscard]] std::vector<HotKey> hot_keys();

  // The names of all streams that were read. The caller may take them, and repair() them.
  [[nodiscard]] Marks& streams() { return streams_; }

  // Describes the keys whose values can't be copied. repair() doesn't report them.
  [[nodiscard]] std::vector<std::string> unsupported() const;

 private:
  struct Rest {
    uint64_t cost_us = 0;
    uint64_t until_us = 0;
  };

  static constexpr size_t kUnsupportedMax = 1'000;

  [[nodiscard]] Status copy_batch(DbIndex db, std::span<KeyRead> keys);
  [[nodiscard]] Status copy_large(DbIndex db, KeyRead& key);
  [[nodiscard]] Status write_payload(DbIndex db, const KeyRead& read);
  [[nodiscard]] Status write_pages(const KeyRead& read, store::Type type);
  [[nodiscard]] Status remove(std::span<const std::string_view> names);

  Side& source_;
  Side& target_;
  SiteWriter writer_{target_.site()};
  uint64_t next_index_ = 0;
  bool is_finishing_ = false;
  std::map<std::pair<DbIndex, std::string>, Rest> rests_;
  Marks streams_{Marks::kBytesMax / 2};
  std::map<std::pair<DbIndex, std::string>, std::string> unsupported_;
};

}  // namespace quoris::tools::copying
